//! The `pkl` commands: evaluate, analyse and format modules.
//!
//! **Architecture invariant:** they need neither an engine nor a ledger, and never connect to one.

mod download;
mod eval;
mod evaluator;
mod example_secrets;
mod files;
mod format;
mod imports;
mod module;
mod output;
mod package;
mod project;
mod reader;
mod run;
mod test;
mod timings;

pub(crate) use format::is_module;
pub(crate) use project::{dependencies, lock};

use crate::args::{Pkl, PklAnalyze, PklProjects};
use crate::error::CommandError;
use crate::exit::Exit;

/// Runs a `pkl` command.
///
/// # Errors
/// The command fails.
pub(crate) fn run(command: &Pkl) -> Result<Exit, CommandError> {
    match command {
        Pkl::Eval(arguments) => eval::run(arguments)?,
        Pkl::Analyze(PklAnalyze::Imports(arguments)) => imports::run(arguments)?,
        Pkl::Test(arguments) => return Ok(test::run(arguments)?),
        Pkl::Project(PklProjects::Resolve(arguments)) => project::resolve(arguments)?,
        Pkl::Project(PklProjects::Package(arguments)) => package::run(arguments)?,
        Pkl::DownloadPackage(arguments) => download::run(arguments)?,
        Pkl::Run(arguments) => return Ok(run::run(arguments)?),
        Pkl::Reader => reader::run()?,
        Pkl::Format(arguments) => return Ok(format::run(arguments)?),
    }
    Ok(Exit::Done)
}
