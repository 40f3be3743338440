//! `--review-source`, on every command that submits a review.

use super::command_paths::flag_value;
use clap::{Arg, ArgMatches, Command};

const FLAG: &str = "review-source";
const SUBMIT: &str = "submit";

/// Adds the flag to the commands that have `--submit`, and to `review lift`.
pub(super) fn add_flag(command: Command) -> Command {
    let flag = Arg::new(FLAG)
        .long(FLAG)
        .value_name("KEY")
        .help("Outdate only your earlier reviews with this key, such as a branch [default: empty]");
    if command.get_arguments().any(|argument| argument.get_id() == SUBMIT) {
        command.arg(flag.requires(SUBMIT))
    } else if command.get_name() == "lift" {
        command.arg(flag)
    } else {
        command.mut_subcommands(add_flag)
    }
}

/// The flag's value on a parsed command line, unless that is empty.
pub(super) fn parsed(matches: &ArgMatches) -> Option<String> {
    flag_value::<String>(matches, FLAG).filter(|source| !source.is_empty())
}

#[cfg(test)]
mod tests {
    fn source(line: &str) -> Result<Option<String>, clap::Error> {
        let words = std::iter::once("formwork").chain(line.split(' ')).map(Into::into);
        Ok(crate::args::parse(words, |_| Vec::new())?.global.review_source)
    }

    #[test]
    fn the_flag_goes_with_every_submission_and_nothing_else() {
        for command in [
            "plan a.pkl",
            "apply a.pkl",
            "destroy --stack site",
            "rollback --to op_1",
            "state mv a b",
            "state rm a",
        ] {
            let given = source(&format!("{command} --submit --review-source main"));
            assert_eq!(given.expect(command).as_deref(), Some("main"));
            assert!(source(&format!("{command} --review-source main")).is_err(), "{command}");
        }
        assert_eq!(
            source("review lift --stack site --review-source main").expect("valid").as_deref(),
            Some("main")
        );
        assert_eq!(source("plan a.pkl --submit --review-source=").expect("valid"), None);
    }
}
