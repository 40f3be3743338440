//! Keeps an object from being deleted while unfinished work still needs it.

mod needs;

use crate::automation::queue::{self, Kind};
use crate::findings::Refusal;
use crate::marks::{PAUSED, UNFINISHED_RUN, marked};
use crate::registry;
use formwork_core_model::{ErrorCode, NativeId, ProjectId};
use formwork_store_core::{DomainError, DomainTx, InUse, Link, ListQuery, StoredObject};
use needs::Needs;
use serde_json::json;
use std::collections::BTreeSet;

/// The types that work fails without. Keys and policies are not among them: access can always be revoked.
const NEEDED: [&str; 11] = [
    "agent",
    "ai_provider",
    "dataset",
    "eval",
    "guardrail",
    "memory",
    "model_route",
    "orchestration",
    "secret",
    "tool",
    "trigger",
];
/// How many records a refusal names.
const MOST_NAMED: usize = 10;

/// The refusal to delete an object that this work needs.
fn needed_by(object: &StoredObject, work: &[&StoredObject]) -> InUse {
    let definition =
        |record: &StoredObject| registry::catalog().entry(&record.type_name).map(|entry| entry.definition());
    let named = &work[..work.len().min(MOST_NAMED)];
    let name = |record: &&StoredObject| {
        format!("{} '{}'", definition(record).map_or("", |definition| definition.title), record.id)
    };
    let mut names: Vec<String> = named.iter().map(name).collect();
    if work.len() > named.len() {
        names.push(format!("{} more", work.len() - named.len()));
    }
    let remedies: BTreeSet<&str> = work.iter().filter_map(|record| remedy(&record.type_name)).collect();
    let remedies: String = remedies.into_iter().flat_map(|remedy| [", or ", remedy]).collect();
    let message = format!(
        "{} '{}' cannot be deleted, because unfinished work needs it: {}. Try again when that has ended{remedies}.",
        definition(object).map_or("Object", |definition| definition.noun),
        object.id,
        names.join(", "),
    );
    InUse {
        id: object.id.clone(),
        needed_by: named.iter().map(|record| record.id.clone()).collect(),
        message,
    }
}

/// Advice on how to end unfinished work of a type.
fn remedy(type_name: &str) -> Option<&'static str> {
    Some(match type_name {
        "orchestration_run" => "end a run with `formwork cancel-run`",
        "eval_run" => "end an eval run with `formwork cancel-eval-run`",
        "approval" => "end an approval with `formwork reject-approval`",
        "generation" => "end a generation with `formwork purge-generation-content`",
        "task" => "close a task with `formwork transition-task`",
        _ => return None,
    })
}

/// Whether work can need objects of a type.
pub(crate) fn can_be_needed(type_name: &str) -> bool {
    NEEDED.contains(&type_name)
}

/// The `doomed` (to be deleted) objects that unfinished work needs. The current references of objects in `changing` do
/// not count.
fn find(
    tx: &mut dyn DomainTx,
    project: &ProjectId,
    doomed: &[StoredObject],
    changing: &BTreeSet<String>,
) -> Result<Vec<InUse>, DomainError> {
    let work = unfinished_work(tx, project)?;
    let mut needs = Needs::new(changing);
    // For each doomed object, the records of work that need it.
    let mut users = vec![Vec::new(); doomed.len()];
    for record in &work {
        let needed = needs.needed_by(tx, record)?;
        for (_, users) in doomed.iter().zip(&mut users).filter(|(object, _)| needed.contains(&object.id)) {
            users.push(record);
        }
    }
    let used = doomed.iter().zip(users).filter(|(_, users)| !users.is_empty());
    Ok(used.map(|(object, users)| needed_by(object, &users)).collect())
}

/// Refuses the delete of an object that work needs.
pub(crate) fn ensure_unused(tx: &mut dyn DomainTx, object: &StoredObject) -> Result<(), DomainError> {
    let Some(project) = &object.project else { return Ok(()) };
    let Some(used) = find(tx, project, std::slice::from_ref(object), &BTreeSet::new())?.pop() else {
        return Ok(());
    };
    Err(Refusal::new(ErrorCode::StillReferenced, used.message)
        .meta(json!({ "needed_by": used.needed_by }))
        .into())
}

/// Those of the objects that a plan deletes which work needs. The present references of `changing` ones do not count.
pub(crate) fn among(
    tx: &mut dyn DomainTx,
    project: &ProjectId,
    deleted: &[NativeId],
    changing: &BTreeSet<String>,
) -> Result<Vec<InUse>, DomainError> {
    let mut doomed = Vec::new();
    for id in deleted {
        let found = tx.get(id.as_str())?.filter(|object| object.project.as_ref() == Some(project));
        doomed.extend(found.filter(|object| can_be_needed(&object.type_name)));
    }
    if doomed.is_empty() { Ok(Vec::new()) } else { find(tx, project, &doomed, changing) }
}

/// The runs, paused generations, pending approvals, queued firings and open tasks of a project.
///
/// The project's history is not read. Unfinished records have a mark: a link in the store's index, by which they can be listed.
fn unfinished_work(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<Vec<StoredObject>, DomainError> {
    let mut all = Vec::new();
    for (type_name, mark) in
        [("orchestration_run", UNFINISHED_RUN), ("generation", PAUSED), ("approval", PAUSED)]
    {
        all.extend(tx.list(&marked(type_name, mark, usize::MAX).in_project(project))?.items);
    }
    for kind in [Kind::EvalRun, Kind::Firing] {
        for entry in queue::of_kind(tx, kind)? {
            let record = tx.get(&entry.record)?.filter(|record| record.project.as_ref() == Some(project));
            // The deletes of a destroy or a rollback cause events, whose firings must not keep it from ending.
            all.extend(record.filter(|record| record.doc["properties"]["source"] != "event"));
        }
    }
    for workflow in tx.list(&ListQuery::of_type("workflow").in_project(project))?.items {
        let linked = Some(Link { field: "open_in".to_owned(), to: workflow.id });
        all.extend(tx.list(&ListQuery { linked, ..ListQuery::of_type("task").in_project(project) })?.items);
    }
    Ok(all)
}
