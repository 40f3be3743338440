//! Commands, as people read them on stdout.

use super::{json, table, text};
use crate::args::Layout;
use serde_json::Value;
use std::fmt::Write as _;
use std::io;

/// Prints a list.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print_all(found: &Value, layout: Layout) -> io::Result<()> {
    let commands = found["Commands"].as_array().into_iter().flatten();
    let columns = ["CommandId", "Command", "State", "Stacks", "StartTs", "Subject"];
    let mut text = if layout == Layout::Detailed && found["Commands"][0].is_object() {
        commands.map(|command| one(command, layout)).collect::<Vec<_>>().join("\n")
    } else {
        table::of_items(&columns, commands, "no commands")
    };
    if found["More"] == true {
        text.push_str("there are more: `--max-results` shows up to 200, `--query` looks for some\n");
    }
    json::print_text(&text)
}

/// Prints one command.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print_one(command: &Value, layout: Layout) -> io::Result<()> {
    json::print_text(&one(command, layout))
}

fn one(command: &Value, layout: Layout) -> String {
    let field = |key: &str| formwork_diagnostics::clean(command[key].as_str().unwrap_or_default());
    let mut shown =
        format!("{}  {} by {}, {}\n", field("CommandId"), field("Command"), field("Subject"), field("State"));
    let _ = writeln!(shown, "began {}", field("StartTs"));
    if command["EndTs"].is_string() {
        let _ = writeln!(shown, "ended {}", field("EndTs"));
    }
    if let Some(message) = command["Error"]["message"].as_str() {
        let code = formwork_diagnostics::clean(command["Error"]["code"].as_str().unwrap_or_default());
        let _ = writeln!(shown, "{code}: {}", text::lines(message));
    }
    if layout == Layout::Summary {
        return shown;
    }
    let updates = command["ResourceUpdates"].as_array().into_iter().flatten();
    let columns = ["Operation", "ResourceType", "ResourceLabel", "StackName", "State", "ErrorMessage"];
    shown.push('\n');
    shown.push_str(&table::of_items(&columns, updates, "it changes no resource"));
    shown
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_command_says_what_became_of_each_resource() {
        let command = json!({
            "CommandId": "op_1", "Command": "apply", "Subject": "token_1", "State": "Failed",
            "StartTs": "2026-01-01T00:00:00Z", "EndTs": "2026-01-01T00:00:01Z",
            "Error": { "code": "THROTTLING", "message": "slow down" },
            "ResourceUpdates": [
                { "Operation": "create", "ResourceType": "A::B::C", "ResourceLabel": "one", "StackName": "site",
                  "State": "Failed", "ErrorMessage": "slow down" },
                { "Operation": "create", "ResourceType": "A::B::C", "ResourceLabel": "two", "StackName": "site",
                  "State": "Rejected", "ErrorMessage": "`one` failed" },
            ],
        });
        insta::assert_snapshot!(one(&command, Layout::Detailed), @r"
        op_1  apply by token_1, Failed
        began 2026-01-01T00:00:00Z
        ended 2026-01-01T00:00:01Z
        THROTTLING: slow down

        OPERATION  RESOURCETYPE  RESOURCELABEL  STACKNAME  STATE     ERRORMESSAGE
        create     A::B::C       one            site       Failed    slow down
        create     A::B::C       two            site       Rejected  `one` failed
        ");
    }
}
