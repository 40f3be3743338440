//! `state list`, `state show` and `state rm`.

use super::work::{Route, Work};
use super::{asked, request, told};
use crate::args::{State, StateApproval, StateScope};
use crate::commands::CommandError;
use crate::commands::project_id::Source;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{json, literal, plan, table, value_diff};
use formwork_api::{FormaCommandKind, HttpMethod, PropertyChange, StateCommand};
use formwork_diagnostics::clean;
use serde_json::Value;
use std::fmt::Write as _;
use std::sync::Arc;

pub(crate) async fn state(session: &Session, command: &State) -> Result<Exit, CommandError> {
    let scope = command.scope();
    match command {
        State::List { stack, .. } => {
            let mut entries = entries(session, scope, None).await?;
            entries.retain(|entry| stack.as_ref().is_none_or(|stack| entry["stack"] == *stack));
            let columns = ["stack", "type", "label", "target", "id", "status", "deletion_policy"];
            let text = table::of_items(&columns, &entries, "no resources");
            told(&scope.output, &Value::Array(entries), || json::print_text(&text))?;
        }
        State::Show { resource, .. } => {
            let entry = entries(session, scope, Some(resource)).await?.pop().unwrap_or_default();
            told(&scope.output, &entry, || json::print_text(&described(&entry)))?;
        }
        State::Rm { resources, approval, .. } => {
            let mut body = StateCommand::default();
            body.resources.clone_from(resources);
            let words = ["state rm", "Remove these resources from the state?"];
            return change(session, "/state/remove", body, words, (approval, scope)).await;
        }
    }
    Ok(Exit::Done)
}

async fn entries(
    session: &Session,
    scope: &StateScope,
    address: Option<&str>,
) -> Result<Vec<Value>, CommandError> {
    if address == Some("") {
        return Err(CommandError::Argument(
            "the resource's name is empty; `state list` shows the names".to_owned(),
        ));
    }
    let project = scope.project_id.as_deref().map(|id| ("project_id", id));
    let query: Vec<_> = project.into_iter().chain(address.map(|it| ("address", it))).collect();
    match asked(session, HttpMethod::Get, "/state", &query, None, &Arc::default()).await? {
        Value::Array(entries) => Ok(entries),
        _ => Ok(Vec::new()),
    }
}

/// Shows the plan of a change to the state, asks, and applies it.
async fn change(
    session: &Session,
    path: &'static str,
    mut body: StateCommand,
    [verb, question]: [&'static str; 2],
    (approval, scope): (&StateApproval, &StateScope),
) -> Result<Exit, CommandError> {
    body.project_id.clone_from(&scope.project_id);
    let work = Work {
        verb,
        question,
        route: Route::State(path, body),
        shown: plan::Options::default(),
        simulate: approval.simulate,
        plan_out: None,
        yes: approval.yes,
        decisions: &crate::args::FormaDecisions::default(),
        output: &scope.output,
        layout: crate::args::Layout::Summary,
        source: Source::default(),
        take_over: false,
        confirm: None,
        again: None,
    };
    let exit = work.run(session, request(FormaCommandKind::Destroy, None), Arc::default()).await?;
    Ok(if exit == Exit::Changes { Exit::Done } else { exit })
}

/// One resource in full.
fn described(entry: &Value) -> String {
    let mut text = String::new();
    for key in ["address", "target", "id", "status", "deletion_policy"] {
        if let Some(value) = entry[key].as_str().filter(|value| !value.is_empty()) {
            let _ = writeln!(text, "{:<15}  {}", key.replace('_', " "), clean(value));
        }
    }
    let applied = &entry["properties"];
    for (heading, key) in [("properties", "properties"), ("from the provider", "attributes")] {
        let members = entry[key].as_object().into_iter().flatten();
        let members =
            members.filter(|(name, value)| key == "properties" || applied.get(*name) != Some(*value));
        let members: Vec<_> =
            members.map(|(name, value)| (literal::name(name), with_secrets(value))).collect();
        if members.is_empty() {
            continue;
        }
        let _ = writeln!(text, "\n{heading}");
        let width = value_diff::name_width(members.iter().map(|(name, _)| name.as_str()));
        for line in members.iter().flat_map(|(name, value)| value_diff::created(name, value, 2, width)) {
            let _ = writeln!(text, "{}", line.text);
        }
    }
    text
}

/// A masked value in the notation of plans.
fn with_secrets(value: &Value) -> Value {
    fn unmask(value: &mut Value) {
        match value {
            _ if *value == formwork_model::mask() => {
                *value = serde_json::json!({ PropertyChange::SECRET: 0 });
            }
            Value::Array(items) => items.iter_mut().for_each(unmask),
            Value::Object(members) => members.values_mut().for_each(unmask),
            _ => {}
        }
    }
    let mut value = PropertyChange::plain("", None, Some(value)).after.unwrap_or_default();
    unmask(&mut value);
    value
}
