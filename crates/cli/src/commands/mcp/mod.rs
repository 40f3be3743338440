//! `mcp`: the Model Context Protocol server for coding assistants. A job is the work of one tool call.
//!
//! The server runs each job in a process of its own, which is this command with `--worker`. A job is thereby a command
//! like any other: it reads the current configuration, holds the data directory only while it runs, and can be ended by
//! the limits of an evaluation. Nothing that it prints can reach the client.

mod jobs;
mod project;
mod worker;
mod workers;

use crate::args::{Global, Mcp};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::interrupt::{StopRequest, StopSignal};
use formwork_mcp::{Backend as _, Get, Job, Options, Reach};
use std::sync::Arc;
use workers::Workers;

/// Runs the server, or with `--worker` a single job.
pub(super) fn run(global: &Global, arguments: &Mcp) -> Result<Exit, CommandError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.map_err(CommandError::Runtime)?;
    let outcome = if arguments.worker {
        runtime.block_on(worker::run(global, arguments)).map(|()| Exit::Done)
    } else {
        let root = project::root(arguments.directory.as_deref())?;
        let workers = Arc::new(Workers::new(root.clone()));
        arguments.trusted.iter().try_for_each(|name| check_trusted_namespace(&workers, name))?;
        let options = Options { root, allow_apply: arguments.allow_apply, stacks: arguments.stacks.clone() };
        runtime.block_on(serve(workers, options))
    };
    runtime.shutdown_background();
    outcome
}

/// Serves until the client has left and every job has ended. A signal cancels the jobs' operations first.
async fn serve(workers: Arc<Workers>, options: Options) -> Result<Exit, CommandError> {
    let mut stop = StopRequest::listen();
    let serving = async {
        let served = formwork_mcp::serve(workers.clone(), options, std::io::stdin(), std::io::stdout()).await;
        workers.wait().await;
        served
    };
    tokio::select! {
        served = serving => return served.map(|()| Exit::Done).map_err(CommandError::Output),
        () = stop.wait() => workers.cancel(),
    }
    // Only Ctrl-C cuts this short, since a terminal and `timeout` may send their signal twice.
    let pressed_again = async { while stop.next().await != StopSignal::Interrupt {} };
    tokio::select! {
        () = workers.wait() => {}
        () = pressed_again => {}
    }
    Ok(Exit::Interrupted)
}

/// Fails if `--trust` names no plugin that is built in, installed or declared by the project. If the plugins cannot be
/// listed, the check passes, so that the server starts and its tools can report the reason.
fn check_trusted_namespace(workers: &Workers, name: &str) -> Result<(), CommandError> {
    if Reach::limits(name) || crate::built_in::has_name_or_namespace(name) {
        return Ok(());
    }
    let request = Get {
        path: "/plugins".to_owned(),
        query: Vec::new(),
        is_in_project: false,
        is_optional: false,
        stack: None,
    };
    let reply = |job| workers.run("", job).ok().map(|reply| reply.body);
    let is_named = |namespace: &str| namespace.eq_ignore_ascii_case(name);
    let is_installed = reply(Job::Read(vec![request])).is_none_or(|body| {
        body[0]
            .as_array()
            .is_none_or(|all| all.iter().filter_map(|plugin| plugin["Namespace"].as_str()).any(is_named))
    });
    let is_declared = || {
        reply(Job::Schemas).is_none_or(|body| {
            body["packages"].as_object().is_none_or(|all| all.keys().any(|namespace| is_named(namespace)))
        })
    };
    if is_installed || is_declared() {
        return Ok(());
    }
    Err(CommandError::Argument(format!(
        "`--trust {name}` names no plugin. `formwork plugin list` shows their namespaces"
    )))
}
