//! Finds the history (messages, runs, deliveries…) that is deleted with an object, or that blocks its deletion. No
//! source file declares history, so recreating the object does not bring it back.

use crate::definition::DependentRule;
use crate::references::referrers;
use crate::registry;
use crate::types::file::content_id;
use formwork_core_model::ErrorCode;
use formwork_store_core::{DomainError, DomainTx, KeptByHistory, StoredObject};
use std::collections::BTreeSet;

const HISTORY: [&str; 7] = [
    "message",
    "trigger_firing",
    "webhook_delivery",
    "orchestration_run",
    "eval_run",
    "task",
    "memory_entry",
];

/// The reason and the remedy if an object's history blocks its deletion. `deleted` has the ids of all objects that are
/// deleted with it.
pub(crate) fn refusal(
    tx: &mut dyn DomainTx,
    object: &StoredObject,
    deleted: &BTreeSet<String>,
) -> Result<Option<KeptByHistory>, DomainError> {
    let (code, remedy) = match object.type_name.as_str() {
        "agent" => {
            (ErrorCode::AgentHasDependents, format!("run `formwork delete-agent {} --force`", object.id))
        }
        "actor" => (ErrorCode::ActorHasMessages, "first delete its conversations and sessions".to_owned()),
        "workflow" => (
            ErrorCode::WorkflowHasOpenTasks,
            "first close its tasks with `formwork transition-task`".to_owned(),
        ),
        _ => return Ok(None),
    };
    let entry = registry::catalog().require(&object.type_name)?;
    let leaving = deleted.iter().map(String::as_str).collect();
    let refusal = crate::deletion::blocked(tx, entry, object, false, &leaving)?;
    // An ingestion rule also keeps its agent, but the plan may change the rule first.
    let by_history = |refusal: &crate::findings::Refusal| {
        let mut counts = refusal.meta.iter().filter_map(|meta| meta.as_object()).flatten();
        counts.any(|(name, count)| name != "ingestionRuleCount" && *count != 0)
    };
    Ok(refusal.filter(by_history).map(|refusal| KeptByHistory { code, reason: refusal.message, remedy }))
}

/// The first history that is deleted with an object, in words. The `declared` objects are no history.
///
/// The types that take each other along form a short chain, so this goes a few calls deep whatever is stored.
pub(crate) fn first_history(
    tx: &mut dyn DomainTx,
    object: &StoredObject,
    declared: &BTreeSet<String>,
) -> Result<Option<String>, DomainError> {
    let catalog = registry::catalog();
    let Some(entry) = catalog.entry(&object.type_name) else { return Ok(None) };
    if object.type_name == "file" && tx.get(&content_id(&object.id))?.is_some() {
        return Ok(Some("its uploaded bytes".to_owned()));
    }
    let mut along = Vec::new();
    for dependents in entry.definition().dependents {
        if !matches!(dependents.rule, DependentRule::Cascade) {
            continue;
        }
        let Some(kind) = catalog.entry(dependents.type_name) else { continue };
        let is_declarable = catalog.declarable(kind.name()).is_some();
        let is_history = HISTORY.contains(&kind.name());
        if !is_history && !is_declarable {
            continue;
        }
        for field in dependents.fields {
            // Records only need counting. A declarable object may be declared, or have history of its own.
            let limit = if is_declarable { usize::MAX } else { 1 };
            let page = tx.list(&referrers(kind.name(), field, object).page(limit, 0))?;
            let count = page.total - page.items.iter().filter(|item| declared.contains(&item.id)).count();
            if is_history && count > 0 {
                return Ok(Some(format!("{count} {}(s)", kind.name().replace('_', " "))));
            }
            along.extend(page.items);
        }
    }
    // Owned objects are deleted too, and may have history of their own.
    for id in entry.definition().owned_members.iter().filter_map(|name| object.doc["system"][*name].as_str())
    {
        along.extend(tx.get(id)?);
    }
    for object in &along {
        if let Some(history) = first_history(tx, object, declared)? {
            return Ok(Some(history));
        }
    }
    Ok(None)
}
