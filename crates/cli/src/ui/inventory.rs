//! What formae made, as tables on stdout.

use super::{json, table, text};
use crate::args::Inventory;
use crate::ui::style::Styles;
use owo_colors::OwoColorize as _;
use serde_json::Value;
use std::io;

/// Prints a list.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print(of: &Inventory, found: &Value) -> io::Result<()> {
    let (columns, nothing): (&[&str], &str) = match of {
        Inventory::Resources(_) => (&["Stack", "Type", "Label", "Target", "NativeID"], "no resources"),
        Inventory::Stacks(_) => (&["Label", "Resources", "Description"], "no stacks"),
        Inventory::Targets(_) => (&["Label", "Namespace", "Health"], "no targets"),
        Inventory::Policies(_) => (&["Label", "Type", "AttachedStacks", "Config"], "no policies"),
    };
    json::print_text(&table::of_items(columns, found.as_array().into_iter().flatten(), nothing))
}

/// Prints what was found, and says what could not be looked for.
///
/// # Errors
/// Stdout can't be written.
pub(crate) fn print_found(answer: &Value) -> io::Result<()> {
    let style = Styles::new();
    for one in answer["left_out"].as_array().into_iter().flatten() {
        let [kind, target, reason] =
            ["Type", "Target", "Reason"].map(|key| text::lines(one[key].as_str().unwrap_or_default()));
        super::say(format_args!(
            "{}: {kind} could not be looked for at `{target}`: {reason}",
            "warning".style(style.warning)
        ));
    }
    let columns = ["Target", "Type", "Label", "NativeID"];
    let found = answer["found"].as_array().into_iter().flatten();
    let is_complete = answer["left_out"].as_array().is_none_or(Vec::is_empty);
    let nothing = if is_complete {
        "nothing was found that nobody declares"
    } else {
        "no unmanaged resources were found, but not every type could be listed"
    };
    json::print_text(&table::of_items(&columns, found, nothing))
}

/// Says what was changed out of band and would be overwritten.
pub(crate) fn print_drift(drift: &Value) {
    let style = Styles::new();
    for resource in drift.as_array().into_iter().flatten() {
        let field = |key: &str| formwork_diagnostics::clean(resource[key].as_str().unwrap_or_default());
        let (kind, label, status) = (field("resource_type"), field("logical_id"), field("status"));
        let finding = if status == "unreadable" {
            "could not be read, so it may have changed: retry when its provider is reachable".to_owned()
        } else {
            format!("was changed since it was last applied ({status})")
        };
        super::say(format_args!("{}: {kind} {label} {finding}", "drift".style(style.warning)));
    }
}
