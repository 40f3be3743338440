//! Formats the output of `history` and `blame`: past operations, and the one that set each property.

use super::{literal, table, text};
use formwork_api::{Blame, BlamedProperty, CommandStatus, CommandStatuses, DriftStatus, Provenance};
use formwork_diagnostics::clean;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The most columns of a value, and of a message in a list.
const VALUE_WIDTH: usize = 100;
const MESSAGE_WIDTH: usize = 50;

/// A table of commands. `about` has the provenance of each.
pub(crate) fn list(found: &CommandStatuses, about: &[Provenance]) -> String {
    let columns = ["Id", "Command", "State", "Stacks", "Started", "By", "Changes", "Commit", "Message"];
    let row = |(status, about): (&CommandStatus, &Provenance)| {
        [
            status.command_id.clone(),
            status.command.clone(),
            status.state.clone(),
            status.stacks.join(", "),
            status.start_ts.to_string(),
            about.person.clone().unwrap_or_else(|| actor(status).to_owned()),
            all_counts(about),
            commit(about.commit.as_deref(), about.dirty),
            text::fitted(
                about.emergency.as_deref().or(about.message.as_deref()).unwrap_or_default(),
                MESSAGE_WIDTH,
            ),
        ]
    };
    let mut shown = table::uncut(columns, found.commands.iter().zip(about).map(row), &[], "no commands");
    if found.more
        && let Some(last) = found.commands.last()
    {
        let _ = writeln!(shown, "there are more: add `--before {}`", clean(&last.command_id));
    }
    shown
}

/// The numbers of an operation's changes, followed by those inside its Terraform roots and modules.
fn all_counts(about: &Provenance) -> String {
    if about.object_changes.is_empty() {
        return counts(&about.changes);
    }
    format!("{} (objects: {})", counts(&about.changes), counts(&about.object_changes))
}

/// The numbers of changes, each after its symbol in a plan.
pub(super) fn counts(changes: &BTreeMap<String, u64>) -> String {
    let symbols = [("create", "+"), ("adopt", "«"), ("update", "~"), ("replace", "±"), ("rename", ">")];
    let mut parts: Vec<String> = symbols
        .iter()
        .filter_map(|(action, symbol)| Some(format!("{symbol}{}", changes.get(*action)?)))
        .collect();
    let gone: u64 = ["delete", "forget"].iter().filter_map(|action| changes.get(*action)).sum();
    if gone > 0 {
        parts.push(format!("-{gone}"));
    }
    parts.join(" ")
}

/// The start of a commit's hash, as `git describe --dirty` marks it.
pub(super) fn commit(hash: Option<&str>, dirty: Option<bool>) -> String {
    let suffix = if dirty == Some(true) { "-dirty" } else { "" };
    hash.map_or_default(|hash| hash.chars().take(8).chain(suffix.chars()).collect())
}

/// Lines of names and values. Those without a value are left out.
pub(super) fn fields(fields: &[(&str, Option<String>)]) -> String {
    let line =
        |(name, value): &(&str, Option<String>)| Some(format!("{name:<9}  {}\n", clean(value.as_ref()?)));
    fields.iter().filter_map(line).collect()
}

/// A full commit hash, and whether the tree differed from it.
pub(super) fn full_commit(hash: Option<&str>, dirty: Option<bool>) -> Option<String> {
    Some(format!("{}{}", hash?, if dirty == Some(true) { ", with uncommitted changes" } else { "" }))
}

/// Who began an operation. The id of a data directory's own token means nothing to people.
pub(super) fn actor(status: &CommandStatus) -> &str {
    if status.subject.starts_with("token_local_admin") { "local admin" } else { &status.subject }
}

/// The facts about one operation.
pub(crate) fn heading(status: &CommandStatus, about: &Provenance) -> String {
    let person = about
        .person
        .as_ref()
        .map_or_else(|| actor(status).to_owned(), |name| format!("{name} ({})", actor(status)));
    let variable = |(name, given): (&String, &Value)| format!("{name} = {}", value(given));
    let variables: Vec<String> = about.variables.iter().map(variable).collect();
    let review = about.review_id.as_ref().zip(about.approved_by.as_ref());
    fields(&[
        ("operation", Some(format!("{}  {}, {}", status.command_id, status.command, status.state))),
        ("back to", about.rollback_to.clone()),
        ("rotates", about.rotates.clone()),
        ("message", about.message.clone()),
        ("by", Some(person)),
        ("host", about.host.clone()),
        ("through", about.mcp_client.as_ref().map(|client| format!("MCP, from {client}"))),
        ("review", review.map(|(id, person)| format!("{id}, approved by {person}"))),
        ("emergency", about.emergency.clone()),
        ("commit", full_commit(about.commit.as_deref(), about.dirty)),
        ("file", about.file.clone()),
        ("variables", (!variables.is_empty()).then(|| variables.join(", "))),
        ("began", Some(status.start_ts.to_string())),
        ("ended", status.end_ts.map(|end| end.to_string())),
        ("error", status.error.as_ref().map(|error| format!("{}: {}", error.code, error.message))),
    ])
}

/// The changes of an operation that did not take full effect, or all of them; empty if there are none.
pub(crate) fn outcomes(command: &CommandStatus, all: bool) -> String {
    let updates = command.resource_updates.iter().flatten();
    let rows: Vec<_> = (updates
        .filter(|update| all || update.state != "Success" || update.state_message.is_some()))
    .map(|update| {
        let reason =
            update.error_message.clone().or_else(|| update.state_message.clone()).unwrap_or_default();
        [
            update.operation.clone(),
            update.resource_label.clone(),
            update.stack_name.clone(),
            update.state.clone(),
            reason,
        ]
    })
    .collect();
    if rows.is_empty() {
        return String::new();
    }
    format!(
        "\n{}:\n{}",
        if all { "Changes" } else { "Not completed" },
        table::render_or_say(["Operation", "Label", "Stack", "State", "Reason"], rows, "")
    )
}

/// A value on one line, with its secrets masked, cut to `VALUE_WIDTH`.
fn value(value: &Value) -> String {
    text::fitted(&literal::inline(&literal::with_secrets(value)), VALUE_WIDTH)
}

/// Each property of a resource with its origin and its drift.
pub(crate) fn blame(blame: &Blame) -> String {
    let mut shown = format!("{}\n", clean(&blame.address));
    let mut drift: Vec<_> = blame.drift.iter().flat_map(|drift| &drift.changes).collect();
    let drifted = |change: &formwork_api::DriftChange| {
        let is = change.is.as_ref().map_or_else(|| "not set".to_owned(), value);
        format!("  drift   {} is now {is}\n", clean(&change.path))
    };
    for property in &blame.properties {
        let _ = writeln!(shown, "\n{} = {}", clean(&property.path), value(&property.value));
        shown += &origin(blame, property.operation_id.as_ref(), property.file.as_ref().zip(property.line));
        shown += &earlier_value(property);
        // Drift is listed under the property that contains it. The rest follows at the end.
        let is_within = |path: &str| {
            path.strip_prefix(&property.pointer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        shown.extend(drift.extract_if(.., |change| is_within(&change.path)).map(drifted));
    }
    for object in &blame.objects {
        let _ = writeln!(shown, "\n{}", clean(&object.address));
        shown += &origin(blame, object.operation_id.as_ref(), object.file.as_ref().zip(object.line));
    }
    if !drift.is_empty() {
        shown += "\nOther properties\n";
        shown.extend(drift.into_iter().map(drifted));
    }
    match &blame.drift {
        Some(drift) if drift.status == DriftStatus::Gone => {
            shown += "\nThe object was deleted outside Formwork.\n";
        }
        Some(drift) if drift.changes.is_empty() => {
            let _ =
                writeln!(shown, "\nDrift is unknown: {}", clean(drift.reason.as_deref().unwrap_or_default()));
        }
        _ if !blame.live => {
            shown += "\nThe object was not read, so it may have drifted since the last sync.\n";
        }
        _ => {}
    }
    shown
}

/// The line that says which operation set a property, or last changed an object.
fn origin(blame: &Blame, id: Option<&String>, place: Option<(&String, u32)>) -> String {
    let Some(operation) = blame.operations.iter().find(|operation| Some(&operation.id) == id) else {
        return "  set by  an operation that was pruned, or that you may not see\n".to_owned();
    };
    let about = operation.provenance.clone().unwrap_or_default();
    let parts = [
        operation.id.clone(),
        operation.started_at.to_string(),
        about.person.unwrap_or_else(|| operation.actor.clone()),
        commit(about.commit.as_deref(), about.dirty),
        place.map_or_default(|(file, line)| format!("{file}:{line}")),
        about.rollback_to.map_or_default(|id| format!("rollback to {id}")),
        (about.emergency.as_deref()).map_or_default(|reason| {
            format!("emergency {}", literal::quoted(&text::fitted(reason, MESSAGE_WIDTH)))
        }),
        about.message.map_or_default(|message| literal::quoted(&text::fitted(&message, MESSAGE_WIDTH))),
    ];
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    format!("  set by  {}\n", clean(&parts.join("  ")))
}

/// The line with the value that a property had before; empty if it had none.
fn earlier_value(property: &BlamedProperty) -> String {
    if property.before.is_none() && !property.reverted_drift {
        return String::new();
    }
    let before = property.before.as_ref().map_or_else(|| "not set".to_owned(), value);
    format!("  before  {before}{}\n", if property.reverted_drift { " (drift)" } else { "" })
}
