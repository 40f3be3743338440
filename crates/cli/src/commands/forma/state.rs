//! `state list`, `state show`, `state mv` and `state rm`.
//!
//! The state is Formwork's record of the resources that it manages. These commands change no live object.

use super::work::{PlanWorkflow, StateEdit};
use crate::args::{Consumer, State, StateApproval, StateScope};
use crate::commands::answer::{get, given_query, print_output};
use crate::commands::{formation_name, stacks};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{json, literal, say, table, value_diff};
use formwork_api::view::decode;
use formwork_api::{FormaCommandKind, StateCommand, StateEntry, StateMove};
use formwork_client::forma::request;
use formwork_core_model::group::is_module_call;
use formwork_diagnostics::clean;
use formwork_rules::ObjectAddress;
use serde_json::Value;
use std::fmt::Write as _;
use std::sync::Arc;

pub(crate) async fn state(session: &Session, command: &State) -> Result<Exit, CommandError> {
    let scope = command.scope();
    let project = scope.project_id.as_deref();
    match command {
        State::List { stack, formations, .. } => {
            let mut entries = fetch(session, &[("project_id", project), ("stack", stack.as_deref())]).await?;
            // Machine output includes the resources of formations (deployed templates) only with `--formations`.
            if *formations || scope.output.output_consumer == Consumer::Human {
                let all = of_formations(session, project, stack.as_deref()).await?;
                entries.extend(all.into_iter().flat_map(|(_, entries)| entries));
            }
            entries.retain(|(entry, _)| stack.as_ref().is_none_or(|stack| entry.stack == *stack));
            if entries.is_empty()
                && let Some(stack) = stack
            {
                stacks::note_unknown(session, stack, project).await;
            }
            let (entries, response): (Vec<_>, Vec<_>) = entries.into_iter().unzip();
            warn_of_unfinished_runs(&entries);
            print_output(&scope.output, &Value::Array(response), || {
                json::print_text(&format_table(entries))
            })?;
        }
        State::Show { resource, stack, .. } => {
            // `--stack` names a formation or else a stack. If it is neither, `require` reports the error.
            let (formation, address) = match stack {
                None => (None, resource.clone()),
                Some(name) => match formation_name::id_of(session, name, project).await? {
                    None if stacks::exists(session, name, project).await? => {
                        (None, format!("{name}/{resource}"))
                    }
                    None => {
                        (Some(formation_name::require(session, name, project).await?.id), resource.clone())
                    }
                    id => (id, resource.clone()),
                },
            };
            let mut found = entries(session, project, formation.as_deref(), Some(&address)).await;
            // If no stack has the resource, look for it in the formations.
            let is_unmatched =
                matches!(&found, Err(CommandError::Refused { error, .. }) if error.status == 400);
            if stack.is_none()
                && is_unmatched
                && let Some((id, label)) = in_formation(session, project, resource).await?
            {
                found = entries(session, project, Some(&id), Some(&label)).await;
            }
            let (entry, response) = found?.pop().unwrap_or_default();
            print_output(&scope.output, &response, || json::print_text(&format_entry(&entry)))?;
        }
        State::Mv { source, destination, approval, .. } => {
            let body = StateMove {
                source: source.clone(),
                destination: destination.clone(),
                project_id: scope.project_id.clone(),
                may_name_call: may_name_call(destination),
                ..Default::default()
            };
            let question = "Move this resource in the state?";
            return edit_state(session, StateEdit::Move(body), "state mv", question, approval, scope).await;
        }
        State::Rm { resources, approval, .. } => {
            let body = StateCommand {
                resources: resources.clone(),
                project_id: scope.project_id.clone(),
                ..Default::default()
            };
            let question = "Remove these resources from the state?";
            return edit_state(session, StateEdit::Remove(body), "state rm", question, approval, scope).await;
        }
    }
    Ok(Exit::Done)
}

/// Whether a destination has the form `CALL/ADDRESS`, an object within a Terraform module call. A type name before the
/// slash rules that out.
fn may_name_call(destination: &str) -> bool {
    let without_target = destination.rsplit_once('@').map(|(rest, _)| rest);
    let mut splits = std::iter::once(destination).chain(without_target).flat_map(ObjectAddress::splits);
    splits.any(|(call, address)| address.is_plausible() && !call.contains("::"))
}

/// Finds the formation that has the resource `address`, and returns its id and the resource's label. `None` if no
/// formation has it, or if a stack does.
///
/// # Errors
/// A request fails, or several formations have such a resource.
async fn in_formation(
    session: &Session,
    project: Option<&str>,
    address: &str,
) -> Result<Option<(String, String)>, CommandError> {
    let is_named = |entry: &StateEntry| {
        entry.label == address
            || entry.address == address
            || format!("{}/{}", entry.stack, entry.label) == address
    };
    if entries(session, project, None, None).await?.iter().any(|(entry, _)| is_named(entry)) {
        return Ok(None);
    }
    let mut found = Vec::new();
    for (formation, entries) in of_formations(session, project, None).await? {
        found.extend(
            entries
                .into_iter()
                .filter(|(entry, _)| is_named(entry))
                .map(|(entry, _)| (formation.id.clone(), entry)),
        );
    }
    if found.len() > 1 {
        let names: Vec<_> = found.iter().map(|(_, entry)| entry.stack.as_str()).collect();
        return Err(CommandError::Argument(format!(
            "several formations have a resource `{address}`. Pass `--stack` with one of `{}`",
            names.join("`, `")
        )));
    }
    Ok(found.pop().map(|(id, entry)| (id, entry.label)))
}

/// The formations that the caller may read, or the one with this name, each with its entries.
pub(super) async fn of_formations(
    session: &Session,
    project: Option<&str>,
    name: Option<&str>,
) -> Result<Vec<(formation_name::StoredFormation, Vec<(StateEntry, Value)>)>, CommandError> {
    let mut all = Vec::new();
    for formation in stacks::formations(session, project).await? {
        if name.is_some_and(|name| name != formation.name) {
            continue;
        }
        match entries(session, project, Some(&formation.id), None).await {
            // It is hidden from the caller, in another project, or was deleted just now.
            Err(CommandError::Refused { error, .. }) if matches!(error.status, 403 | 404) => {}
            entries => all.push((formation, entries?)),
        }
    }
    Ok(all)
}

/// Fetches the state entries of the stacks, or of one formation, optionally only those at `address`. Each comes with
/// its JSON, for machine output.
async fn entries(
    session: &Session,
    project: Option<&str>,
    formation_id: Option<&str>,
    address: Option<&str>,
) -> Result<Vec<(StateEntry, Value)>, CommandError> {
    if address == Some("") {
        return Err(CommandError::Argument(
            "the resource's name is empty; `state list` shows the names".to_owned(),
        ));
    }
    fetch(session, &[("project_id", project), ("address", address), ("formation_id", formation_id)]).await
}

/// Fetches state entries with those parameters that have a value.
async fn fetch(
    session: &Session,
    query: &[(&str, Option<&str>)],
) -> Result<Vec<(StateEntry, Value)>, CommandError> {
    match get(session, "/state", &given_query(query)).await? {
        Value::Array(entries) => entries.into_iter().map(|json| Ok((decode(&json)?, json))).collect(),
        _ => Ok(Vec::new()),
    }
}

/// Shows the plan of a change to the state, asks, and applies it.
async fn edit_state(
    session: &Session,
    edit: StateEdit,
    verb: &'static str,
    question: &'static str,
    approval: &StateApproval,
    scope: &StateScope,
) -> Result<Exit, CommandError> {
    let work = PlanWorkflow { question, ..PlanWorkflow::for_state_edit(verb, edit, approval, scope)? };
    Ok(work.run(session, request(FormaCommandKind::Destroy, None), Arc::default()).await?.changes_as_done())
}

/// The state of a call whose run has failed or was cancelled has only a part of that run's changes.
fn warn_of_unfinished_runs(entries: &[StateEntry]) {
    let is_call = |entry: &&StateEntry| is_module_call(&entry.type_name.as_str().into());
    for call in entries.iter().filter(is_call).filter(|call| call.status == "failed") {
        say(format_args!(
            "warning: the last run of `{}` did not finish. `formwork plan` shows what remains to be done",
            clean(&call.label)
        ));
    }
}

/// An entry, followed by one for each of its objects. Their labels are the names that other commands take.
fn with_objects(mut call: StateEntry) -> Vec<StateEntry> {
    let objects = std::mem::take(&mut call.objects);
    let mut entries = Vec::new();
    for object in objects {
        let mut entry = call.clone();
        entry.label = format!("{}/{}", call.label, object.address);
        entry.type_name = object.type_name;
        entry.id = object.id;
        // The call's status says nothing about one object, which exists.
        "created".clone_into(&mut entry.status);
        entries.push(entry);
    }
    entries.insert(0, call);
    entries
}

fn format_table(entries: Vec<StateEntry>) -> String {
    let columns = ["stack", "type", "label", "target", "id", "status", "deletion_policy"];
    let row = |mut entry: StateEntry| {
        // A data source has no object, so nothing was created and nothing would be deleted.
        if crate::ui::is_data_source(&entry.type_name)
            && matches!(entry.status.as_str(), "created" | "updated")
        {
            entry.id = None;
            "read".clone_into(&mut entry.status);
            entry.deletion_policy.clear();
        }
        [
            entry.stack,
            entry.type_name,
            entry.label,
            entry.target,
            crate::ui::object_id::short(&entry.id.unwrap_or_default()),
            entry.status,
            entry.deletion_policy,
        ]
    };
    let usual = [("status", "created"), ("status", "updated"), ("deletion_policy", "delete")];
    table::uncut(columns, entries.into_iter().flat_map(with_objects).map(row), &usual, "no resources")
}

/// Formats all details of one resource.
fn format_entry(entry: &StateEntry) -> String {
    let mut text = String::new();
    let fields = [
        ("address", entry.address.as_str()),
        ("target", &entry.target),
        ("id", entry.id.as_deref().unwrap_or_default()),
        ("status", &entry.status),
        ("deletion policy", &entry.deletion_policy),
    ];
    for (name, value) in fields.into_iter().filter(|(_, value)| !value.is_empty()) {
        let _ = writeln!(text, "{name:<15}  {}", clean(value));
    }
    let applied = entry.properties.as_ref().unwrap_or(&Value::Null);
    let attributes = entry.attributes.as_ref().unwrap_or(&Value::Null);
    for (heading, values, known) in
        [("properties", applied, &Value::Null), ("from the provider", attributes, applied)]
    {
        let members = values.as_object().into_iter().flatten();
        // Omit the attributes that only repeat an applied property.
        let members = members.filter(|(name, value)| known.get(*name) != Some(*value));
        let members = members.filter(|(name, _)| *name != formwork_core_model::CHANGED_SECRETS);
        let members: Vec<_> =
            members.map(|(name, value)| (literal::name(name), literal::with_secrets(value))).collect();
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
