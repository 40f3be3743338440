//! `pkl run`: runs a module as a command-line tool.

mod line;

use super::evaluator;
use super::module::Module;
use super::output::{write_file, write_stdout};
use crate::args::PklRun;
use crate::error::PklError;
use crate::exit::Exit;
use crate::ui::{say, text};
use formwork_client::files::normal;
use line::EarlyExit;
use pkl_core::reader::file_uri;

/// Runs the module with the rest of the command line.
///
/// # Errors
/// The module is not a command, or it fails.
pub(super) fn run(arguments: &PklRun) -> Result<Exit, PklError> {
    let host = evaluator::in_project(&arguments.host, &arguments.project, arguments.format.as_deref())?;
    let module = Module::all(&arguments.line[..1], &host)?.remove(0);
    let unreadable = |source| PklError::Read { name: "the working directory".to_owned(), source };
    let directory = format!("{}/", file_uri(&host.directory).map_err(unreadable)?.trim_end_matches('/'));
    let ran = host.evaluator.session(&module.source, |session| {
        let command = session.command()?;
        match line::read(&command, &arguments.line) {
            Ok(line) => session.run_command(&line, &directory).map(Ok),
            Err(early_exit) => Ok(Err(early_exit)),
        }
    });
    // Cache the syntax trees of schemas and packages for later commands.
    host.keep_trees();
    match ran.map_err(|error| host.linked(error))? {
        Ok(output) => {
            write_stdout("", &output.bytes)?;
            for (path, bytes) in &output.files {
                let path = normal(&host.directory.join(path));
                write_file(&path, bytes)?;
                let shown = path.strip_prefix(&host.directory).unwrap_or(&path).display().to_string();
                say(format_args!("{}", text::lines(&shown)));
            }
            Ok(Exit::Done)
        }
        Err(EarlyExit::Help(help)) => {
            write_stdout("", format!("{}\n", text::lines(help.trim_end())).as_bytes())?;
            Ok(Exit::Done)
        }
        Err(EarlyExit::UsageError(message)) => {
            say(format_args!("{}", text::lines(message.trim_end())));
            Ok(Exit::Failed)
        }
        Err(EarlyExit::InvalidOptions(why)) => Err(PklError::Command(why)),
    }
}
