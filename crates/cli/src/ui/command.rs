//! Prints the status of commands on stdout.

use super::history::actor;
use super::{json, table, text};
use crate::args::Layout;
use formwork_api::{CommandStatus, CommandStatuses, CommandUpdate};
use formwork_diagnostics::clean;
use std::fmt::Write as _;
use std::io;

/// Prints a list.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print_all(found: &CommandStatuses, layout: Layout) -> io::Result<()> {
    let columns = ["Id", "Command", "State", "Stacks", "Started", "By"];
    let row = |command: CommandStatus| {
        let by = actor(&command).to_owned();
        [
            command.command_id,
            command.command,
            command.state,
            command.stacks.join(", "),
            command.start_ts.to_string(),
            by,
        ]
    };
    let mut text = if layout == Layout::Detailed && !found.commands.is_empty() {
        found.commands.iter().map(|command| format_command(command, layout)).collect::<Vec<_>>().join("\n")
    } else {
        table::uncut(columns, found.commands.iter().cloned().map(row), &[], "no commands")
    };
    if found.more {
        text.push_str("there are more: raise `--max-results` (up to 200), or filter with `--query`\n");
    }
    json::print_text(&text)
}

/// Prints one command.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print_one(command: &CommandStatus, layout: Layout) -> io::Result<()> {
    json::print_text(&format_command(command, layout))
}

fn format_command(command: &CommandStatus, layout: Layout) -> String {
    let title =
        format!("{}  {} by {}, {}", command.command_id, command.command, actor(command), command.state);
    let mut shown = format!("{}\nbegan {}\n", clean(&title), command.start_ts);
    if let Some(end) = command.end_ts {
        let _ = writeln!(shown, "ended {end}");
    }
    if let Some(error) = &command.error {
        let _ = writeln!(shown, "{}: {}", clean(&error.code), text::lines(&error.message));
    }
    if layout == Layout::Summary {
        return shown;
    }
    let columns = ["Operation", "Type", "Label", "Stack", "State", "Error"];
    let row = |update: CommandUpdate| {
        let note = update.state_message.filter(|_| update.state != "Undone");
        let error = update.error_message.or(note).unwrap_or_default();
        [
            update.operation,
            update.resource_type,
            update.resource_label,
            update.stack_name,
            update.state,
            error,
        ]
    };
    let rows = command.resource_updates.iter().flatten().cloned().map(row);
    shown.push('\n');
    shown.push_str(&table::render_or_say(columns, rows, "no resources are changed"));
    shown
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_command_says_what_became_of_each_resource() {
        let command = formwork_api::view::decode(&json!({
            "CommandId": "op_1", "Command": "apply", "Subject": "token_1", "State": "Failed",
            "Source": "user", "Stacks": ["site"], "StartTs": "2026-01-01T00:00:00.000Z", "EndTs": "2026-01-01T00:00:01.000Z",
            "Error": { "code": "THROTTLING", "message": "slow down" },
            "ResourceUpdates": [
                { "Operation": "create", "ResourceType": "A::B::C", "ResourceLabel": "one", "StackName": "site",
                  "State": "Failed", "ErrorMessage": "slow down" },
                { "Operation": "create", "ResourceType": "A::B::C", "ResourceLabel": "two", "StackName": "site",
                  "State": "Rejected", "ErrorMessage": "`one` failed" },
            ],
        })).expect("a command");
        insta::assert_snapshot!(format_command(&command, Layout::Detailed), @r"
        op_1  apply by token_1, Failed
        began 2026-01-01T00:00:00.000Z
        ended 2026-01-01T00:00:01.000Z
        THROTTLING: slow down

        OPERATION  TYPE     LABEL  STACK  STATE     ERROR
        create     A::B::C  one    site   Failed    slow down
        create     A::B::C  two    site   Rejected  `one` failed
        ");
    }
}
