//! Edits the subcommands at given paths, such as `["state", "rm"]`, in a tree of clap commands, and reads
//! the flags of the subcommand that a parsed line names.

use clap::{ArgMatches, Command};

/// Takes a command and its path, and returns the changed command.
type Edit = fn(Command, &[&str]) -> Command;

/// Applies `edit` to the command at each of `paths`.
pub(super) fn edit_commands(tree: Command, paths: &[&[&str]], edit: Edit) -> Command {
    edit_below(tree, &[], paths, edit)
}

/// Edits the command at `path` if it is listed, and otherwise descends towards those that are.
fn edit_below(command: Command, path: &[&str], paths: &[&[&str]], edit: Edit) -> Command {
    if paths.contains(&path) {
        return edit(command, path);
    }
    if !paths.iter().any(|known| known.starts_with(path)) {
        return command;
    }
    command.mut_subcommands(|below| {
        let name = below.get_name().to_owned();
        edit_below(below, &[path, &[name.as_str()]].concat(), paths, edit)
    })
}

/// The path of the subcommand that a parsed command line names.
pub(super) fn parsed_path(matches: &ArgMatches) -> Vec<&str> {
    levels(matches).filter_map(ArgMatches::subcommand_name).collect()
}

/// The value of a flag of that subcommand; `None` also if it has no such flag.
pub(super) fn flag_value<T: Clone + Send + Sync + 'static>(matches: &ArgMatches, flag: &str) -> Option<T> {
    levels(matches).last()?.try_get_one(flag).ok()?.cloned()
}

fn levels(matches: &ArgMatches) -> impl Iterator<Item = &ArgMatches> {
    std::iter::successors(Some(matches), |matches| Some(matches.subcommand()?.1))
}
