//! Keeps what an earlier version stored and did not run from acting after an upgrade.
//!
//! A write marks an object in its system part, and objects without the mark wait for `resume-automation`. There are two
//! marks, because webhooks and schedules began to run one version before the other settings. To pause a setting of
//! another type, implement `PlatformType::was_inert`, and ask [`is_paused`] before acting on it.

use super::{audit_feed, reschedule, restored};
use crate::{PlatformCatalog, RestRoute, rewrite::rewrite, scene::WriteContext, versions::VERSION};
use formwork_core_model::{InstanceKey, Json};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::{Map, json};

/// Marks a webhook or schedule that may act.
pub(super) const LIVE: &str = "live";
/// Marks an object whose formerly inert settings may act. It holds the first version that may.
const ACTS_FROM: &str = "acts_from";

/// Whether a system part is that of a webhook or schedule that is paused as a whole.
pub(crate) fn lacks_mark(system: &Map<String, Json>) -> bool {
    !system.contains_key(LIVE)
}

/// Whether the formerly inert settings of an object with this system part may act at a version.
pub(crate) fn acts_at(system: &Map<String, Json>, version: u64) -> bool {
    system.get(ACTS_FROM).and_then(Json::as_u64).is_some_and(|first| first <= version)
}

/// Marks a webhook or trigger that is being created. An update does not resume a paused one.
pub(crate) fn mark_new(scene: &mut WriteContext<'_>) {
    if scene.before.is_none() {
        scene.system.insert(LIVE.to_owned(), json!(true));
    }
}

/// Marks an object that had no inert setting before this write: any that it has now was written to be run.
pub(crate) fn mark_unless_inert(scene: &mut WriteContext<'_>, was_inert: fn(&Json) -> bool) {
    if !scene.before.is_some_and(was_inert) {
        let version = scene.system.get(VERSION).and_then(Json::as_u64).unwrap_or(0);
        scene.system.entry(ACTS_FROM).or_insert(json!(version));
    }
}

/// Whether a webhook or schedule does nothing at all.
pub(super) fn is_silent(object: &StoredObject) -> bool {
    let acts_alone = match object.type_name.as_str() {
        "webhook" => true,
        "trigger" => object.doc["properties"]["type"] == "schedule",
        _ => false,
    };
    acts_alone && object.doc["system"].get(LIVE).is_none()
}

/// Whether an object has formerly inert settings that wait for an operator.
pub(crate) fn is_dormant(object: &StoredObject) -> bool {
    let was_inert =
        PlatformCatalog::shared().entry(&object.type_name).and_then(|entry| entry.kind().was_inert());
    object.doc["system"].get(ACTS_FROM).is_none()
        && was_inert.is_some_and(|was_inert| was_inert(&object.doc["properties"]))
}

/// Whether an object, or a part of its settings, waits for an operator to resume it.
pub fn is_paused(object: &StoredObject) -> bool {
    is_silent(object) || is_dormant(object)
}

/// The routes of the types that can be paused.
pub fn pausable() -> impl Iterator<Item = &'static RestRoute> {
    let entries = PlatformCatalog::shared().entries();
    entries.filter(|entry| entry.kind().was_inert().is_some()).map(|entry| entry.definition().route)
}

/// Resumes a paused object. Events and times that passed meanwhile are not made up for.
pub fn resume(tx: &mut dyn DomainTx, key: &InstanceKey, object: &StoredObject) -> Result<(), DomainError> {
    let marked = rewrite(tx, key, object, |document| {
        document.system.insert(LIVE.to_owned(), json!(true));
        document.system.insert(ACTS_FROM.to_owned(), json!(0));
        document.system.shift_remove(restored::MARK);
    })?;
    match marked.type_name.as_str() {
        "trigger" => reschedule(tx, key, &marked),
        "webhook" => audit_feed::restart(tx, key, &marked),
        _ => Ok(()),
    }
}
