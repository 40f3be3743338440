//! `server start`, `server status` and `server stop`.
//!
//! The code calls the server the *agent*: the process that serves a data directory until it is stopped.

use crate::args::{Agent, AgentStart, FormaOutput, Global};
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::interrupt::StopRequest;
use crate::ui::server_name::SERVER;
use crate::ui::{machine, say};
use formwork_client::error::SessionError;
use formwork_client::session::sandbox::ConfinementStatus;
use formwork_client::session::{
    Holder, Host, Role, current, destination, open_console, restored, running_command,
};
use formwork_config::Settings;
use formwork_server::Tls;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use std::net::SocketAddr;
use std::time::Duration;

/// How long an agent may take to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) async fn run(_: &Global, command: Agent) -> Result<Exit, CommandError> {
    let settings = destination::agent_settings(&context())?;
    match command {
        Agent::Start(arguments) => start(settings, &arguments).await,
        Agent::Status(output) => status(&settings, &output).await,
        Agent::Stop => stop(&settings).await,
    }
}

/// The TCP address and its certificate. Each flag overrides its variable.
fn listener(
    settings: &Settings,
    arguments: &AgentStart,
) -> Result<Option<(SocketAddr, Option<Tls>)>, CommandError> {
    let address = arguments.listen.as_deref().map(Settings::parse_listen).transpose()?.or(settings.listen);
    let certificate = arguments.tls_cert.as_ref().or(settings.tls_cert.as_ref());
    let key = arguments.tls_key.as_ref().or(settings.tls_key.as_ref());
    let missing = match (address, certificate, key) {
        (address, None, None) => return Ok(address.map(|address| (address, None))),
        (Some(address), Some(certificate), Some(key)) => {
            return Ok(Some((address, Some(Tls::open(certificate, key).map_err(SessionError::Tls)?))));
        }
        (_, Some(_), None) => "a key: pass `--tls-key` or set `FORMWORK_TLS_KEY`",
        (_, None, Some(_)) => "a certificate: pass `--tls-cert` or set `FORMWORK_TLS_CERT`",
        (None, Some(_), Some(_)) => "a TCP address: pass `--listen` or set `FORMWORK_LISTEN`",
    };
    Err(CommandError::Argument(format!("TLS needs {missing}")))
}

/// `server start`: serves the data directory until a signal arrives.
async fn start(mut settings: Settings, arguments: &AgentStart) -> Result<Exit, CommandError> {
    // Plugins are denied access to the TLS key in the settings, so the flag's key must be recorded there too.
    settings.tls_key = arguments.tls_key.clone().or(settings.tls_key);
    settings.tls_cert = arguments.tls_cert.clone().or(settings.tls_cert);
    let listen = listener(&settings, arguments)?;
    let mut stop = StopRequest::listen();
    let host = match occupy(&settings, listen.as_ref(), Role::Server, &mut stop).await? {
        Started::Here(host) => host,
        Started::Already(pid) => {
            return Err(CommandError::Server(format!("the server is already running (pid {pid})")));
        }
        Started::Interrupted => return Ok(Exit::Interrupted),
    };
    say(format_args!("{SERVER}: listening on {}", settings.data_dir.agent_socket().display()));
    if let Some(url) = host.url() {
        say(format_args!("{SERVER}: listening on {url}"));
    }
    let is_exposed = matches!(listen, Some((address, None)) if !address.ip().to_canonical().is_loopback());
    if is_exposed && settings.trusted_proxies.is_empty() {
        say(format_args!("warning: tokens cross the network unencrypted: pass `--tls-cert` and `--tls-key`"));
    }
    if let Some(confinement) = ConfinementStatus::of_server(&settings, std::process::id()) {
        announce(&confinement);
    }
    host.serve_until(&settings, Box::pin(stop.wait())).await;
    say(format_args!("{SERVER}: stopped"));
    Ok(Exit::Done)
}

/// Says how far providers and modules are confined.
fn announce(confinement: &ConfinementStatus) {
    if confinement.active {
        say(format_args!(
            "{SERVER}: providers and modules are confined, but {}",
            confinement.not_enforced.join("; ")
        ));
    }
    if confinement.sent_code {
        say(format_args!("{SERVER}: permitted callers can send the code of modules"));
    }
    for warning in &confinement.warnings {
        say(format_args!("warning: {warning}"));
    }
}

/// The outcome of trying to become the agent.
pub(super) enum Started {
    /// This process has become the agent.
    Here(Box<Host>),
    /// The process with this id is the agent.
    Already(u32),
    Interrupted,
}

/// Makes this process serve the data directory, as the server or the console. If other commands are using the
/// directory, it waits for them to end.
pub(super) async fn occupy(
    settings: &Settings,
    listen: Option<&(SocketAddr, Option<Tls>)>,
    role: Role,
    stop: &mut StopRequest,
) -> Result<Started, CommandError> {
    let mut has_announced_wait = false;
    loop {
        if let Some(host) = Host::resident(&context(), settings, listen.cloned(), role).await? {
            return Ok(Started::Here(Box::new(host)));
        }
        let command = match holder(settings)? {
            Some(holder) if holder.resident => return Ok(Started::Already(holder.pid)),
            Some(holder) => Some(holder.pid),
            None => running_command(settings.data_dir.path()),
        };
        if !has_announced_wait && let Some(pid) = command {
            has_announced_wait = true;
            say(format_args!("{SERVER}: waiting for a command (pid {pid}) to end"));
        }
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            () = stop.wait() => return Ok(Started::Interrupted),
        }
    }
}

/// The process that `server status` and `server stop` act on: an open console, or else the holder of the agent's lock.
fn holder(settings: &Settings) -> Result<Option<Holder>, CommandError> {
    if let Some(console) = open_console(settings)? {
        return Ok(Some(console));
    }
    let path = settings.data_dir.agent_lock();
    current(&path).map_err(|source| SessionError::Lock { path, source }.into())
}

/// `server status`: prints the process that serves the data directory. The exit code is 1 if there is none.
async fn status(settings: &Settings, output: &FormaOutput) -> Result<Exit, CommandError> {
    // Human and machine output are the same document.
    let print = |document| machine::print(&document, output.output_schema);
    let Some(holder) = holder(settings)? else {
        print(json!({ "running": false }))?;
        return Ok(Exit::Failed);
    };
    let mut status = json!({
        "running": true,
        "resident": holder.resident,
        "pid": holder.pid,
        "since_ms": holder.since,
        "version": holder.version,
        "socket": settings.data_dir.agent_socket(),
    });
    if let Some(count) = restored::count_of_agent(settings).await {
        status["paused_since_restore"] = count.into();
    }
    if let Some(confinement) = ConfinementStatus::of_server(settings, holder.pid) {
        status["confinement"] = json!(confinement);
    }
    print(status)?;
    Ok(Exit::Done)
}

/// `server stop`: sends SIGTERM to that process, and waits until it has released the data directory.
async fn stop(settings: &Settings) -> Result<Exit, CommandError> {
    let Some(running) = holder(settings)? else {
        say(format_args!("{SERVER}: not running"));
        return Ok(Exit::Done);
    };
    let pid = i32::try_from(running.pid).ok().and_then(Pid::from_raw);
    let pid = pid.ok_or_else(|| {
        CommandError::Server("cannot stop the server: its lock file has no process id".to_owned())
    })?;
    kill_process(pid, Signal::TERM)
        .map_err(|error| CommandError::Server(format!("cannot signal process {}: {error}", running.pid)))?;
    let gone = async {
        while holder(settings)?.is_some_and(|holder| holder.pid == running.pid) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok::<_, CommandError>(())
    };
    match tokio::time::timeout(STOP_TIMEOUT, gone).await {
        Ok(stopped) => stopped?,
        Err(_) => return Err(CommandError::Server(format!("process {} did not stop in time", running.pid))),
    }
    say(format_args!("{SERVER}: stopped"));
    Ok(Exit::Done)
}
