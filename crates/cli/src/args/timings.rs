//! `--timings`, on every command that plans or reads resources.

use super::command_paths::{edit_commands, flag_value, parsed_path};
use clap::{Arg, ArgAction, ArgMatches, Command};

const FLAG: &str = "timings";

/// The commands that have the flag, each by its path. The caller of [`parsed`] also gives exactly these a status line.
const COMMANDS: [&[&str]; 17] = [
    &["apply"],
    &["plan"],
    &["destroy"],
    &["rollback"],
    &["rotate"],
    &["drift"],
    &["sync"],
    &["discover"],
    &["review", "apply"],
    &["state", "mv"],
    &["state", "rm"],
    &["import", "terraform"],
    &["plan-formation"],
    &["create-formation"],
    &["update-formation"],
    &["delete-formation"],
    &["apply-plan"],
];

/// Adds the flag to its commands.
pub(super) fn add_flag(tree: Command) -> Command {
    edit_commands(tree, &COMMANDS, |command, _| {
        let flag = Arg::new(FLAG).long(FLAG).action(ArgAction::SetTrue);
        command.arg(flag.help("Print where the command's time went, on stderr"))
    })
}

/// Whether a parsed command line has the flag; `None` if its command has no such flag.
pub(super) fn parsed(matches: &ArgMatches) -> Option<bool> {
    if !COMMANDS.contains(&parsed_path(matches).as_slice()) {
        return None;
    }
    flag_value(matches, FLAG)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::Global;

    fn global(line: &str) -> Global {
        let words = std::iter::once("formwork").chain(line.split(' ')).map(Into::into);
        crate::args::parse(words, |_| Vec::new()).expect(line).global
    }

    #[test]
    fn every_command_of_the_list_has_the_flag() {
        let tree = crate::args::command_tree();
        for path in COMMANDS {
            let command = path.iter().fold(&tree, |command, name| command.find_subcommand(name).expect(name));
            assert!(command.get_arguments().any(|flag| flag.get_long() == Some(FLAG)), "{path:?}");
        }
        for (line, expected) in
            [("state rm a --timings", (true, true)), ("sync", (true, false)), ("state list", (false, false))]
        {
            let global = global(line);
            assert_eq!((global.plans, global.timings), expected, "{line}");
        }
    }
}
