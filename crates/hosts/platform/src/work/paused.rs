//! Resumes paused webhooks, triggers and workflows. `pause` describes their marks.

use super::{audit_feed, reschedule};
use crate::pause::{ACTS_FROM, MIGRATED, PAUSED_EVENTS, RESTORED};
use crate::registry;
use crate::rewrite::rewrite;
use crate::route::RestRoute;
use formwork_core_model::InstanceKey;
use formwork_store_core::{DomainError, DomainTx, StoredObject};

/// The routes of the types that can be paused.
pub fn pausable() -> impl Iterator<Item = &'static RestRoute> {
    let entries =
        ["webhook", "trigger", "workflow"].into_iter().filter_map(|name| registry::catalog().entry(name));
    entries.map(|entry| entry.definition().route)
}

/// Resumes a paused object. Events and times that passed meanwhile are not made up for.
pub fn resume(tx: &mut dyn DomainTx, key: &InstanceKey, object: &StoredObject) -> Result<(), DomainError> {
    let marked = rewrite(tx, registry::catalog(), key, object, |document| {
        document
            .system
            .retain(|name, _| ![ACTS_FROM, MIGRATED, PAUSED_EVENTS, RESTORED].contains(&name.as_str()));
    })?;
    match marked.type_name.as_str() {
        "trigger" => reschedule(tx, key, &marked),
        "webhook" => audit_feed::restart(tx, key, &marked),
        _ => Ok(()),
    }
}
