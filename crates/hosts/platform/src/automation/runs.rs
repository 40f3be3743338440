//! Links an orchestration run to the records that it waits for: its approvals and its child runs.

use super::approvals::withdraw;
use super::queue::{self, Kind};
use crate::definition::Env;
use crate::rewrite::rewrite;
use formwork_core_model::Json;
use formwork_store_core::{DomainError, DomainTx, ListQuery, StoredObject};
use serde_json::json;

/// The link from an approval to the run that it is part of.
pub const RUN_OF_APPROVAL: &str = "orchestration_run_id";

/// Queues a run that waits, because something that it may wait for has ended. A run that a process works on
/// is left alone: that process looks again before it lets the run rest.
pub fn wake(tx: &mut dyn DomainTx, env: Env<'_>, id: &str) -> Result<(), DomainError> {
    let Some(run) = tx.get(id)?.filter(|run| run.doc["system"]["status"] == "awaiting_input") else {
        return Ok(());
    };
    // A claim means that a process is working on the run.
    if queue::get(tx, id)?.is_some_and(|entry| entry.claim.is_some()) {
        return Ok(());
    }
    queue::push(tx, Kind::Run, id)?;
    let queued = [("status".to_owned(), json!("queued")), ("required_action".to_owned(), Json::Null)];
    rewrite(tx, env, &run, |document| document.system.extend(queued)).map(drop)
}

/// Expires the pending approvals of a run that was cancelled or has failed, so that their calls can no longer
/// run.
pub fn withdraw_approvals(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    run: &StoredObject,
) -> Result<(), DomainError> {
    let Some(project) = &run.project else { return Ok(()) };
    let query = ListQuery::of_type("approval").in_project(project).linked_to(RUN_OF_APPROVAL, &run.id);
    let why = format!("Run '{}' has ended.", run.id);
    tx.list(&query)?.items.iter().try_for_each(|approval| withdraw(tx, env, approval, &why))
}
