//! `--parallelism`, on every command that plans or changes objects.

use super::command_paths::flag_value;
use clap::{Arg, ArgMatches};
use std::num::NonZeroU16;

const FLAG: &str = "parallelism";

/// The flag for a command that starts or previews an operation; `None` if that changes only the state.
pub(super) fn flag(path: &[&str]) -> Option<Arg> {
    if path.starts_with(&["state"]) {
        return None;
    }
    let help = "Make at most this many calls to providers at once [default: adapts to each target]";
    Some(Arg::new(FLAG).long(FLAG).value_name("N").value_parser(parse).help(help))
}

fn parse(text: &str) -> Result<NonZeroU16, &'static str> {
    text.parse().map_err(|_| "expected a whole number from 1 to 65535")
}

/// The flag's value on a parsed command line.
pub(super) fn parsed(matches: &ArgMatches) -> Option<NonZeroU16> {
    flag_value(matches, FLAG)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parallelism(line: &str) -> Result<Option<u16>, clap::Error> {
        let words = std::iter::once("formwork").chain(line.split(' ')).map(Into::into);
        Ok(crate::args::parse(words, |_| Vec::new())?.global.parallelism.map(NonZeroU16::get))
    }

    #[test]
    fn the_flag_takes_a_positive_number() {
        assert_eq!(parallelism("destroy --stack a").expect("valid"), None);
        assert_eq!(parallelism("destroy --stack a --parallelism 3").expect("valid"), Some(3));
        assert_eq!(parallelism("apply --plan a.plan --parallelism=1").expect("valid"), Some(1));
        for value in ["0", "many", "65536"] {
            assert!(parallelism(&format!("destroy --stack a --parallelism {value}")).is_err(), "{value}");
        }
    }
}
