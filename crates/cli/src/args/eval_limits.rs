//! `--eval-timeout` and `--eval-memory`, on every command that evaluates a forma.

use clap::{Arg, ArgMatches, Command};
use formwork_config::EvalLimits;
use std::ffi::OsString;

const COMMANDS: [&str; 7] = ["apply", "destroy", "eval", "plan", "validate", "graph", "drift"];
const TIMEOUT: &str = "eval-timeout";
const MEMORY: &str = "eval-memory";

/// Adds the flags to their commands.
pub(super) fn add_flags(tree: Command) -> Command {
    tree.mut_subcommands(|command| {
        if !COMMANDS.contains(&command.get_name()) {
            return command;
        }
        let timeout = Arg::new(TIMEOUT)
            .long(TIMEOUT)
            .value_name("DURATION")
            .value_parser(|text: &str| {
                EvalLimits::parse_time(text).map_err(|form| format!("expected {form}"))
            })
            .help("Time limit for evaluating the forma [default: 10m]");
        let memory = Arg::new(MEMORY)
            .long(MEMORY)
            .value_name("SIZE")
            .value_parser(|text: &str| {
                EvalLimits::parse_memory(text).map_err(|form| format!("expected {form}"))
            })
            .help("Memory limit for evaluating the forma [default: 4GiB]");
        command.args([timeout, memory])
    })
}

/// The flags' values on a parsed command line.
pub(super) fn parsed(matches: &ArgMatches) -> EvalLimits {
    let Some((_, matches)) = matches.subcommand() else { return EvalLimits::default() };
    EvalLimits {
        time: matches.try_get_one(TIMEOUT).ok().flatten().copied(),
        memory: matches.try_get_one(MEMORY).ok().flatten().copied(),
    }
}

/// The flags' values on a command line that is not parsed yet.
pub(crate) fn scan_eval_limits(line: impl Iterator<Item = OsString>) -> EvalLimits {
    let line: Vec<OsString> = line.collect();
    let value = |long: &str| super::scan_flag(line.iter().cloned(), long);
    EvalLimits {
        time: value(TIMEOUT).and_then(|text| EvalLimits::parse_time(&text).ok()),
        memory: value(MEMORY).and_then(|text| EvalLimits::parse_memory(&text).ok()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn scanning_and_parsing_find_the_same_limits() {
        let line = || "f eval a.pkl --eval-timeout 5s --eval-memory=1GiB".split(' ').map(OsString::from);
        let expected = EvalLimits { time: Some(Duration::from_secs(5)), memory: Some(1 << 30) };
        assert_eq!(scan_eval_limits(line()), expected);
        assert_eq!(crate::args::parse(line(), |_| Vec::new()).expect("valid").global.eval_limits, expected);
    }
}
