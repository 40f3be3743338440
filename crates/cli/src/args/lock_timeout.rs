//! `--lock-timeout` and `--message`, on every command that starts an operation or previews one.

use super::command_paths::{edit_commands, flag_value, parsed_path};
use clap::{Arg, ArgMatches, Command};
use std::time::Duration;

const FLAG: &str = "lock-timeout";
const MESSAGE: &str = "message";

/// The commands, each by its path.
const COMMANDS: [&[&str]; 13] = [
    &["apply"],
    &["plan"],
    &["destroy"],
    &["rollback"],
    &["rotate"],
    &["review", "apply"],
    &["state", "mv"],
    &["state", "rm"],
    &["import", "terraform"],
    &["create-formation"],
    &["update-formation"],
    &["delete-formation"],
    &["apply-plan"],
];

/// Adds `--lock-timeout` and `--message` to their commands, and `--parallelism` and `--emergency` where those apply.
pub(super) fn add_flag(tree: Command) -> Command {
    edit_commands(tree, &COMMANDS, |command, path| {
        let flag = Arg::new(FLAG)
            .long(FLAG)
            .value_name("DURATION")
            .value_parser(parse)
            .help("Wait this long for other operations to release their locks [default: 0s]");
        let message = Arg::new(MESSAGE)
            .long(MESSAGE)
            .short('m')
            .value_name("TEXT")
            .value_parser(parse_message)
            .help("Describe the change, for the history and for reviewers");
        let emergency = super::emergency::flag(&command, path);
        command.arg(flag).arg(message).args(super::parallelism::flag(path)).args(emergency)
    })
}

fn parse(text: &str) -> Result<Duration, &'static str> {
    let zero = (text == "0").then_some(Duration::ZERO);
    zero.or_else(|| formwork_core_model::parse_duration(text))
        .ok_or("expected a duration such as `90s`, `10m` or `2h`")
}

/// Checks that a `--message` is within the API's length limit.
pub(super) fn parse_message(text: &str) -> Result<String, String> {
    let limit = formwork_api::MAX_SOURCE_TEXT;
    if text.chars().count() > limit {
        Err(format!("it is longer than {limit} characters"))
    } else {
        Ok(text.to_owned())
    }
}

/// The value of `--message` on a parsed command line.
pub(super) fn message(matches: &ArgMatches) -> Option<String> {
    let path = parsed_path(matches);
    let has_flag = COMMANDS.contains(&path.as_slice()) || path == ["review", "lift"];
    if !has_flag {
        return None;
    }
    flag_value(matches, MESSAGE)
}

/// The flag's value on a parsed command line; zero without it.
pub(super) fn parsed(matches: &ArgMatches) -> Duration {
    flag_value(matches, FLAG).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn timeout(line: &str) -> Result<Duration, clap::Error> {
        let words = std::iter::once("formwork").chain(line.split(' ')).map(Into::into);
        Ok(crate::args::parse(words, |_| Vec::new())?.global.lock_timeout)
    }

    #[test]
    fn every_command_of_the_list_has_the_flag() {
        let tree = crate::args::command_tree();
        for path in COMMANDS {
            let command = path.iter().fold(&tree, |command, name| command.find_subcommand(name).expect(name));
            assert!(command.get_arguments().any(|flag| flag.get_long() == Some(FLAG)), "{path:?}");
        }
        assert_eq!(timeout("state rm a --lock-timeout 2m").expect("valid").as_secs(), 120);
        assert_eq!(timeout("state rm a --lock-timeout 1h30m").expect("valid").as_secs(), 5_400);
        assert_eq!(timeout("state rm a --lock-timeout 500ms").expect("valid").as_millis(), 500);
        assert_eq!(timeout("state rm a").expect("valid"), Duration::ZERO);
        assert!(timeout("state rm a --lock-timeout soon").is_err());
    }
}
