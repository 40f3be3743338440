//! Completion scripts, and the list of commands.

use crate::args::{Completions, command_tree, visible_tree};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::json;

/// Prints the completion script for a shell.
pub(crate) fn run(arguments: &Completions) -> Result<Exit, CommandError> {
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut visible_tree(), "formwork", &mut script);
    json::print_text(&String::from_utf8_lossy(&script))?;
    Ok(Exit::Done)
}

/// Prints the names of the visible commands, one on each line.
pub(crate) fn list() -> Result<Exit, CommandError> {
    let tree = command_tree();
    let shown = tree.get_subcommands().filter(|command| !command.is_hide_set());
    let names: Vec<_> = shown.map(clap::Command::get_name).collect();
    json::print_text(&format!("{}\n", names.join("\n")))?;
    Ok(Exit::Done)
}

/// Prints the same line as `--version`.
pub(crate) fn version() -> Result<Exit, CommandError> {
    json::print_text(&format!("{} {}\n", crate::args::program(), env!("CARGO_PKG_VERSION")))?;
    Ok(Exit::Done)
}
