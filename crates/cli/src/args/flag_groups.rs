//! Groups the flags of `plan`, `apply` and `destroy` under headings. `-h` shows only the first group.

use clap::Command;

const COMMANDS: [&str; 3] = ["plan", "apply", "destroy"];

/// The flags that `-h` shows, in this order.
const EVERYDAY: [&str; 14] = [
    "yes", "dry-run", "all", "property", "var-file", "stack", "query", "only", "replace", "force",
    "plan-out", "plan", "message", "json",
];

/// A flag that only this command's `-h` shows.
const EVERYDAY_FOR_PLAN: (&str, &str) = ("plan", "detailed-exitcode");

/// The other flags, by heading.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Scope", &["from", "mode", "exclude", "on-dependents", "project-id"]),
    ("Drift and ownership", &["refresh", "on-drift", "update-adopted", "readdress", "take-over"]),
    ("Failures and recovery", &["on-failure", "delete-first", "adopt", "discard"]),
    ("Reviews", &["submit", "review", "review-source", "emergency"]),
    (
        "Output",
        &[
            "format",
            "terraform-json",
            "all-properties",
            "detailed-exitcode",
            "timings",
            "watch",
            "status-output-layout",
        ],
    ),
    ("Limits", &["parallelism", "lock-timeout", "eval-timeout", "eval-memory"]),
];

/// Groups the flags of those commands. They must have their final names.
pub(super) fn arrange(tree: Command) -> Command {
    tree.mut_subcommands(
        |command| if COMMANDS.contains(&command.get_name()) { grouped(command) } else { command },
    )
}

fn grouped(mut command: Command) -> Command {
    let everyday = EVERYDAY.iter().map(|flag| (None, *flag));
    let others = GROUPS.iter().flat_map(|(heading, flags)| flags.iter().map(|flag| (Some(*heading), *flag)));
    for (position, (heading, flag)) in everyday.chain(others).enumerate() {
        let found = command.get_arguments().find(|arg| arg.get_long() == Some(flag));
        let Some(id) = found.map(|arg| arg.get_id().clone()) else { continue };
        let heading = heading.filter(|_| (command.get_name(), flag) != EVERYDAY_FOR_PLAN);
        // This also moves the flag to the end, which gives the headings their order.
        command = command.mut_arg(id, |arg| {
            arg.help_heading(heading).hide_short_help(heading.is_some()).display_order(position)
        });
    }
    command.after_help("These are the everyday options. `--help` shows all of them.").after_long_help("")
}

#[cfg(test)]
mod tests {
    use super::super::command_tree;
    use super::*;

    #[test]
    fn every_flag_is_an_everyday_one_or_has_a_heading() {
        let tree = arrange(command_tree());
        for name in COMMANDS {
            let arguments = tree.find_subcommand(name).expect(name).get_arguments();
            let ungrouped = arguments.filter(|arg| !arg.is_hide_set() && arg.get_help_heading().is_none());
            for flag in ungrouped.filter_map(clap::Arg::get_long) {
                assert!(
                    EVERYDAY.contains(&flag) || (name, flag) == EVERYDAY_FOR_PLAN,
                    "`{name} --{flag}` is in no group"
                );
            }
        }
    }
}
