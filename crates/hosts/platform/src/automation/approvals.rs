//! Ends an approval that nothing waits for any more.

use super::events::{Event, emit};
use crate::definition::Env;
use crate::marks::PAUSED;
use crate::pause::{self, RESTORED};
use crate::rewrite::rewrite;
use crate::view;
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::json;

/// Expires an approval and emits `approvals.expired`. One that is decided is left alone.
pub fn withdraw(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    approval: &StoredObject,
    why: &str,
) -> Result<(), DomainError> {
    if approval.doc["properties"]["status"] != "pending" {
        return Ok(());
    }
    let expired = rewrite(tx, env, approval, |document| {
        document.properties["status"] = json!("expired");
        document.properties["resolution_reason"] = json!(why);
        document.system.retain(|name, _| name != PAUSED && name != RESTORED);
    })?;
    // No event for an approval from a restored backup: the original may have been decided otherwise.
    let Some(project) = approval.project.as_ref().filter(|_| !pause::is_restored(approval)) else {
        return Ok(());
    };
    let name = "approvals.expired";
    let data = &json!({ "approval": view::shown(env.catalog, &expired)? });
    emit(tx, env, &Event { project, name, resource_type: "approval", resource_id: &expired.id, data })
        .map(drop)
}

/// Withdraws those of the approvals with these ids that still exist.
pub fn withdraw_all(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    ids: &[String],
    why: &str,
) -> Result<(), DomainError> {
    ids.iter().try_for_each(|id| tx.get(id)?.map_or(Ok(()), |approval| withdraw(tx, env, &approval, why)))
}
