//! The client library's context for this process, which runs one command.

use crate::error::CommandError;
use crate::rollback_policy::RollbackPolicy;
use crate::{args, built_in, log, ui};
use formwork_client::context::{Context, Notice, Observer, RollbackChoice};
use formwork_client::error::Overrun;
use formwork_client::project::Project;
use formwork_config::{Environment, EvalLimits, LogLevel, name};
use parking_lot::Mutex;
use std::path::Path;
use std::sync::{Arc, LazyLock};

static CONTEXT: LazyLock<Mutex<Context>> = LazyLock::new(|| {
    let mut context = Context::new(Arc::new(TerminalObserver(RollbackPolicy::UNCONFIRMED)));
    context.built_in = built_in::plugins;
    context.console = Some(|path| {
        formwork_console::file(Environment::from_process().path(name::CONSOLE_DIR).as_deref(), path)
    });
    #[cfg(feature = "kubernetes")]
    context.sources.replace(crate::sources::expander);
    #[cfg(feature = "terraform")]
    context
        .exporter
        .replace(|stack| formwork_plugin_terraform::export::export(stack, &built_in::installations()?));
    #[cfg(feature = "terraform")]
    {
        context.plan_exporter =
            Some(|plan| formwork_plugin_terraform::export::export_plan(plan, &built_in::installations()?));
        context.check_package = Some(formwork_module_install::check_packed);
        context.install_edited = Some(crate::modules::install_edited);
    }
    Mutex::new(context)
});

/// Records the function that packages Terraform root modules.
#[cfg(feature = "terraform")]
pub(crate) fn describe_roots_with(describe: formwork_client::roots::DescribeRoot) {
    CONTEXT.lock().describe_root = Some(describe);
}

/// Records the global flags. The limits are needed first for parsing, which evaluates a forma to find its flags.
pub(crate) fn configure(profile: Option<String>, eval_limits: EvalLimits) {
    let mut context = CONTEXT.lock();
    ui::hint::set_profile(profile.as_deref());
    context.profile = profile;
    context.eval_limits = eval_limits;
}

/// Records the project of a path or of the working directory, with the environment of the flag or else of the variable.
pub(crate) fn select_project(path: Option<&Path>, flag: Option<&str>) {
    set_project(path, named_environment(flag).as_deref());
}

/// The environment that the flag or else the variable names.
pub(crate) fn named_environment(flag: Option<&str>) -> Option<String> {
    let variable = Environment::from_process().path(name::ENVIRONMENT);
    flag.map(str::to_owned).or_else(|| Some(variable?.to_string_lossy().into_owned()))
}

/// Records the project of a path or of the working directory, with this environment or else its default one.
pub(crate) fn set_project(path: Option<&Path>, environment: Option<&str>) {
    let project = Project::select(path, environment);
    let mut context = CONTEXT.lock();
    context.project = project.map(|found| found.map(Arc::new));
    context.subject = path.map(Path::to_owned);
}

/// Makes later sessions use these versions of providers, by the names of their plugins, whatever is locked.
#[cfg(feature = "terraform")]
pub(crate) fn use_providers(versions: std::collections::BTreeMap<String, String>) {
    CONTEXT.lock().provider_overrides = versions;
}

/// Records how the command decides about an interrupted rollback.
pub(crate) fn set_rollback_policy(policy: RollbackPolicy) {
    let mut context = CONTEXT.lock();
    *context = context.clone().with_observer(Arc::new(TerminalObserver(policy)));
}

/// Confines all later evaluations, and sends their events to another observer.
#[cfg(feature = "mcp")]
pub(crate) fn confine(confinement: formwork_client::pkl::Confinement, observer: Arc<dyn Observer>) {
    let mut context = CONTEXT.lock();
    *context = context.clone().with_observer(observer);
    context.confinement = Some(confinement);
}

/// The context for a call of the library.
pub(crate) fn context() -> Context {
    CONTEXT.lock().clone()
}

/// The observer that writes to standard error.
struct TerminalObserver(RollbackPolicy);

impl Observer for TerminalObserver {
    fn notice(&self, notice: Notice<'_>) {
        ui::notice::print(notice);
    }

    fn start_logging(&self, level: LogLevel) {
        log::install(level);
    }

    /// Decides, by the command's policy or a prompt, whether an interrupted rollback or restore goes on.
    fn decide_rollback(&self) -> RollbackChoice {
        self.0.decide()
    }

    fn confirms_restore(&self) -> bool {
        self.0.restores
    }

    /// Reports the error and ends the process, since nothing else can stop the evaluation.
    fn overrun(&self, overrun: Overrun) {
        let error = CommandError::from(overrun);
        ui::machine::print_error(&error);
        ui::error::print(&error);
        ui::activity::finish();
        std::process::exit(error.exit().number(args::called_as_soat()).into())
    }
}
