//! Finds and resumes the objects that are paused after an upgrade. `pause` describes their marks.

use super::{audit_feed, reschedule};
use crate::pause::{self, ACTS_FROM, LIVE, RESTORED};
use crate::registry;
use crate::rewrite::rewrite;
use crate::route::RestRoute;
use formwork_core_model::InstanceKey;
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::json;

/// Whether an object, or a part of its settings, waits for an operator to resume it.
pub fn is_paused(object: &StoredObject) -> bool {
    pause::is_paused(object, registry::catalog().detect_inert_settings(&object.type_name))
}

/// The routes of the types that can be paused.
pub fn pausable() -> impl Iterator<Item = &'static RestRoute> {
    let entries = registry::catalog().entries();
    entries
        .filter(|entry| entry.kind().detect_inert_settings().is_some())
        .map(|entry| entry.definition().route)
}

/// Resumes a paused object. Events and times that passed meanwhile are not made up for.
pub fn resume(tx: &mut dyn DomainTx, key: &InstanceKey, object: &StoredObject) -> Result<(), DomainError> {
    let marked = rewrite(tx, registry::catalog(), key, object, |document| {
        document.system.insert(LIVE.to_owned(), json!(true));
        document.system.insert(ACTS_FROM.to_owned(), json!(0));
        document.system.shift_remove(RESTORED);
    })?;
    match marked.type_name.as_str() {
        "trigger" => reschedule(tx, key, &marked),
        "webhook" => audit_feed::restart(tx, key, &marked),
        _ => Ok(()),
    }
}
