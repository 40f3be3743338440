//! SOAT's names of commands and flags, where they differ from ours. Both are accepted.
//!
//! SOAT is a platform for AI agents with whose API and CLI Formwork is compatible.

use super::family::{Family, called_as_soat};
use serde_json::Value;
use std::ffi::OsString;

/// Our name of a command, and SOAT's.
const COMMANDS: [(&str, &str); 8] = [
    ("update-agent", "patch-agent"),
    ("send-session-message", "add-session-message"),
    ("start-run", "start-orchestration-run"),
    ("list-runs", "list-orchestration-runs"),
    ("get-run", "get-orchestration-run"),
    ("cancel-run", "cancel-orchestration-run"),
    ("run-eval", "start-eval-run"),
    ("list-task-history", "get-task-history"),
];

/// The other names of a command.
pub(super) fn of_command(name: &str) -> Vec<&'static str> {
    COMMANDS.iter().filter(|(ours, _)| *ours == name).map(|(_, theirs)| *theirs).collect()
}

/// Our name of a command that may be given by SOAT's.
pub(super) fn ours(name: String) -> String {
    COMMANDS.iter().find(|(_, theirs)| *theirs == name).map_or(name, |(ours, _)| (*ours).to_owned())
}

/// The other name of the flag for the last parameter of a path.
pub(super) fn of_id_flag(path: &str, parameter: &str) -> Option<&'static str> {
    match parameter {
        "run_id" if path.starts_with("/evals") => Some("eval-run-id"),
        "run_id" => Some("orchestration-run-id"),
        "orchestration_run_id" | "eval_run_id" => Some("run-id"),
        "version_id" => Some("version"),
        _ => None,
    }
}

/// Turns `--force true` of a `delete-…` command into `--force`, and drops `--force false`. The flag cannot
/// simply take a value, because an id may follow it.
pub(super) fn plain_force(line: &mut Vec<OsString>) {
    let deletes = line.iter().any(|word| word.to_str().is_some_and(|word| word.starts_with("delete-")));
    let valued = |pair: &[OsString]| pair[0] == "--force" && (pair[1] == "true" || pair[1] == "false");
    if deletes
        && let Some(at) = line.windows(2).position(valued)
        && line.remove(at + 1) == "false"
    {
        line.remove(at);
    }
}

/// Adds `--interactive` to a `soat configure` that has no flag but `--profile`.
pub(super) fn ask_to_configure(family: Family, line: &mut Vec<OsString>) {
    let words: Vec<&str> = line.iter().skip(1).map(|word| word.to_str().unwrap_or_default()).collect();
    let is_bare =
        matches!(words[..], ["configure"] | ["configure", "--profile", _] | ["--profile", _, "configure"]);
    if family == Family::Soat && is_bare {
        line.push("--interactive".into());
    }
}

/// When called as `soat`, reads a flag's value that is not JSON as a list of that one string. `None` otherwise.
pub(crate) fn list_of(text: &str) -> Option<Value> {
    let is_json = text.trim_start().starts_with(['[', '{', '"']) || text == "null";
    (called_as_soat() && !is_json && !text.is_empty()).then(|| Value::from(vec![text]))
}

/// Whether the command is `soat get-task-history`, which prints an array and not a page.
pub(crate) fn asks_for_whole_history() -> bool {
    called_as_soat() && std::env::args_os().any(|word| word == "get-task-history")
}

#[cfg(test)]
mod tests {
    use super::super::{Command, ResourceAction, parse};
    use super::*;

    fn action(line: &str) -> ResourceAction {
        match parse(line.split(' ').map(OsString::from), |_| Vec::new()).expect(line).command {
            Command::Resource(call) => call.action,
            other => panic!("{line}: {other:?}"),
        }
    }

    #[test]
    fn each_name_leads_to_our_command() {
        let tree = super::super::command_tree();
        for (ours, theirs) in COMMANDS {
            assert_eq!(tree.find_subcommand(theirs).map(clap::Command::get_name), Some(ours));
        }
        let got = action("soat get-agent-version --agent-id a --version 2");
        assert!(matches!(got, ResourceAction::Get { id } if id == "2"));
    }

    #[test]
    fn force_takes_a_truth_value_and_never_an_id() {
        for (line, expected) in [
            ("soat delete-agent --agent-id a --force true", true),
            ("soat delete-agent --force false --agent-id a", false),
            ("soat delete-agent --force a", true),
        ] {
            let got = action(line);
            assert!(matches!(got, ResourceAction::Delete { id, force } if id == "a" && force == expected));
        }
    }
}
