//! Gives the commands with many flags a short help: `-h` shows the everyday ones, and `--help` adds the others under
//! headings.

use super::command_paths::edit_commands;
use clap::Command;

/// Each command by its path, with the flags that `-h` shows, in this order.
const EVERYDAY: [(&[&str], &[&str]); 11] = [
    (&["validate"], &["all", "property", "var-file", "providers", "json"]),
    (
        &["plan"],
        &["all", "property", "var-file", "stack", "only", "replace", "plan-out", "detailed-exitcode", "json"],
    ),
    (
        &["apply"],
        &["yes", "all", "property", "var-file", "stack", "only", "replace", "force", "plan", "json"],
    ),
    (&["destroy"], &["yes", "dry-run", "all", "property", "var-file", "stack", "query", "only", "json"]),
    (
        &["drift"],
        &[
            "stack",
            "file",
            "all",
            "diff",
            "absorb",
            "yes",
            "property",
            "var-file",
            "detailed-exitcode",
            "json",
        ],
    ),
    (
        &["history"],
        &["stack", "resource", "since", "until", "before", "query", "max-results", "watch", "json"],
    ),
    (&["rollback"], &["to", "stack", "exclude", "force", "dry-run", "yes", "message", "json"]),
    (&["rotate"], &["force", "dry-run", "yes", "message", "json"]),
    (&["state", "mv"], &["dry-run", "yes", "message", "json"]),
    (&["state", "rm"], &["dry-run", "yes", "message", "json"]),
    (
        &["import", "terraform"],
        &["stack", "out", "source", "as-is", "var-file", "config", "exclude", "dry-run", "yes"],
    ),
];

/// The other flags, by heading.
const GROUPS: [(&str, &[&str]); 9] = [
    ("Scope", &["from", "mode", "exclude", "on-dependents", "project-id"]),
    ("Terraform roots on their own backends", &["since", "workspace", "backend-config"]),
    (
        "Root module and providers",
        &["property", "new", "target", "mirror", "registry", "allow-unsigned", "add-checksum"],
    ),
    (
        "Drift and ownership",
        &["force", "refresh", "on-drift", "include-shared", "update-adopted", "readdress", "take-over"],
    ),
    ("Failures and recovery", &["on-failure", "delete-first", "adopt", "discard"]),
    ("Previews and saved plans", &["dry-run", "plan-out", "plan"]),
    ("History and reviews", &["message", "submit", "review", "review-source", "emergency"]),
    ("Output", &["format", "terraform-json", "all-properties", "detailed-exitcode", "timings"]),
    ("Limits", &["parallelism", "lock-timeout", "eval-timeout", "eval-memory"]),
];

/// Groups the flags of those commands.
pub(super) fn arrange(tree: Command) -> Command {
    edit_commands(tree, &EVERYDAY.map(|(path, _)| path), grouped)
}

fn grouped(mut command: Command, path: &[&str]) -> Command {
    let Some((_, everyday)) = EVERYDAY.iter().find(|(listed, _)| *listed == path) else { return command };
    let others = GROUPS.iter().flat_map(|(heading, flags)| flags.iter().map(|flag| (Some(*heading), flag)));
    let others = others.filter(|(_, flag)| !everyday.contains(flag));
    for (position, (heading, flag)) in everyday.iter().map(|flag| (None, flag)).chain(others).enumerate() {
        let found = command.get_arguments().find(|arg| arg.get_long() == Some(*flag));
        let Some(id) = found.map(|arg| arg.get_id().clone()) else { continue };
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
    fn the_short_help_has_at_most_ten_flags_and_every_other_has_a_heading() {
        let tree = arrange(command_tree());
        for (path, everyday) in EVERYDAY {
            let command = path.iter().fold(&tree, |command, name| command.find_subcommand(name).expect(name));
            let ungrouped =
                command.get_arguments().filter(|arg| !arg.is_hide_set() && arg.get_help_heading().is_none());
            assert_eq!(ungrouped.filter_map(clap::Arg::get_long).collect::<Vec<_>>(), everyday, "{path:?}");
            assert!(everyday.len() <= 10, "{path:?}");
        }
    }
}
