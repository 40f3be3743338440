//! Logging to stderr, controlled by `FORMWORK_LOG`.

use formwork_config::{Environment, LogLevel, Settings, name};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

/// Starts logging, unless it has started already. Only Formwork's own events are logged: those of libraries have not
/// been audited, and could reveal the content of requests.
pub(crate) fn install(level: LogLevel) {
    let level = match level {
        LogLevel::Off => return,
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Trace => LevelFilter::TRACE,
    };
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(crate::ui::activity::clear_stderr)
        .with_ansi(false)
        .log_internal_errors(false);
    let ours = Targets::new().with_target("formwork", level);
    // A second call keeps the first subscriber.
    let _ = tracing_subscriber::registry().with(lines).with(ours).try_init();
}

/// Starts a debug log before any session does: a client infers too, when it renders a chart or imports code. An invalid
/// setting is left for the command to report.
pub(crate) fn install_if_debugging() {
    let environment = Environment::from_process();
    if environment.is_set(name::LOG)
        && let Ok(settings) = Settings::from_environment(&environment)
        && matches!(settings.log, LogLevel::Debug | LogLevel::Trace)
    {
        install(settings.log);
    }
}

/// In a built-in plugin's process, also logs its inferences, programs and retries if the host has asked for that.
/// The host redacts each line.
pub(crate) fn install_in_plugin() {
    if !matches!(Environment::from_process().text(name::LOG), Ok(Some("debug"))) {
        return;
    }
    let lines = tracing_subscriber::fmt::layer()
        .without_time()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .log_internal_errors(false);
    let wanted = Targets::new()
        .with_default(LevelFilter::INFO)
        .with_target("formwork::call", LevelFilter::DEBUG)
        .with_target("formwork::wait", LevelFilter::DEBUG)
        .with_target("formwork::inference", LevelFilter::DEBUG)
        .with_target("formwork::process", LevelFilter::DEBUG);
    let _ = tracing_subscriber::registry().with(lines).with(wanted).try_init();
}
