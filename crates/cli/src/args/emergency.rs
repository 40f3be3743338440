//! `--emergency`, on every command that can be refused for a missing approval.

use super::command_paths::flag_value;
use clap::{Arg, ArgMatches, Command};
use formwork_client::session::EmergencyReason;

const FLAG: &str = "emergency";

/// The flag for a command that starts or previews an operation; `None` if that applies a review.
pub(super) fn flag(command: &Command, path: &[&str]) -> Option<Arg> {
    if path.starts_with(&["review"]) {
        return None;
    }
    // Neither a review nor a plan file keeps the reason.
    let ids = command.get_arguments().map(Arg::get_id);
    let conflicts = ids.filter(|id| ["submit", "plan_out", "review"].contains(&id.as_str())).cloned();
    let flag = Arg::new(FLAG)
        .long(FLAG)
        .value_name("REASON")
        .value_parser(EmergencyReason::parse)
        .conflicts_with_all(conflicts)
        .help("Skip a required approval, for this reason; needs `stacks:EmergencyApply`");
    Some(flag)
}

/// The flag's value on a parsed command line.
pub(super) fn parsed(matches: &ArgMatches) -> Option<EmergencyReason> {
    flag_value(matches, FLAG)
}

#[cfg(test)]
mod tests {
    fn reason(line: &str) -> Result<Option<String>, clap::Error> {
        let words = std::iter::once("formwork").chain(line.split(' ')).map(Into::into);
        let global = crate::args::parse(words, |_| Vec::new())?.global;
        Ok(global.emergency.map(|reason| reason.as_str().to_owned()))
    }

    #[test]
    fn the_flag_needs_a_reason_and_a_plan_that_is_not_kept() {
        for line in ["apply --plan a.plan", "destroy --stack a", "state rm a", "delete-formation a"] {
            assert_eq!(reason(line).expect(line), None);
            assert_eq!(reason(&format!("{line} --emergency outage")).expect(line).as_deref(), Some("outage"));
            assert!(reason(&format!("{line} --emergency=")).is_err(), "{line}");
        }
        for line in ["state rm a --submit", "destroy --stack a --plan-out a.plan", "review apply a"] {
            assert!(reason(&format!("{line} --emergency outage")).is_err(), "{line}");
        }
    }
}
