//! `mcp`: the server for coding assistants.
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
use formwork_mcp::Options;
use std::sync::Arc;
use workers::Workers;

pub(super) fn run(global: &Global, arguments: &Mcp) -> Result<Exit, CommandError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.map_err(CommandError::Runtime)?;
    let outcome = if arguments.worker {
        runtime.block_on(worker::run(global, arguments))
    } else {
        let root = project::root(arguments.directory.as_deref())?;
        let workers = Arc::new(Workers::new(root.clone()));
        let options = Options { root, allow_apply: arguments.allow_apply, stacks: arguments.stacks.clone() };
        let served = runtime.block_on(formwork_mcp::serve(
            workers.clone(),
            options,
            std::io::stdin(),
            std::io::stdout(),
        ));
        workers.wait();
        served.map_err(CommandError::Output)
    };
    runtime.shutdown_background();
    outcome.map(|()| Exit::Done)
}
