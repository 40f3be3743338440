//! The marks that keep an object from acting after an upgrade or a restore.
//!
//! A write marks an object in its system part, and objects without the mark wait for `resume-automation`.
//! There are two marks, because webhooks and schedules began to run one version before the other settings. An *inert*
//! setting is one that earlier releases stored and did not run. To pause such a setting of another type, implement
//! `PlatformType::detect_inert_settings`, and ask [`is_paused`] before acting on it.

use crate::document::VERSION;
use formwork_core_model::Json;
use formwork_store_core::StoredObject;
use serde_json::{Map, json};

/// Marks a webhook or schedule that may act.
pub(crate) const LIVE: &str = "live";
/// Marks an object whose formerly inert settings may act. It holds the first version that may.
pub(crate) const ACTS_FROM: &str = "acts_from";
/// Marks a schedule or an approval that a restore has paused.
pub(crate) const RESTORED: &str = "restored";

/// Tests whether properties have settings that earlier versions stored and did not run.
pub(crate) type InertTest = fn(&Json) -> bool;

/// Whether a system part is that of a webhook or schedule that is paused as a whole.
pub(crate) fn lacks_mark(system: &Map<String, Json>) -> bool {
    !system.contains_key(LIVE)
}

/// Whether the formerly inert settings of an object with this system part may act at a version.
pub(crate) fn acts_at(system: &Map<String, Json>, version: u64) -> bool {
    system.get(ACTS_FROM).and_then(Json::as_u64).is_some_and(|first| first <= version)
}

/// Marks a webhook or trigger that is being created. An update does not resume a paused one.
pub(crate) fn mark_new(before: Option<&Json>, system: &mut Map<String, Json>) {
    if before.is_none() {
        system.insert(LIVE.to_owned(), json!(true));
    }
}

/// Marks an object that had no inert setting before this write: any that it has now was written to be run.
pub(crate) fn mark_unless_inert(before: Option<&Json>, system: &mut Map<String, Json>, was_inert: InertTest) {
    if !before.is_some_and(was_inert) {
        let version = system.get(VERSION).and_then(Json::as_u64).unwrap_or(0);
        system.entry(ACTS_FROM).or_insert(json!(version));
    }
}

/// Whether an object is a webhook or a schedule that is paused as a whole.
pub(crate) fn is_silent(object: &StoredObject) -> bool {
    let acts_alone = match object.type_name.as_str() {
        "webhook" => true,
        "trigger" => object.doc["properties"]["type"] == "schedule",
        _ => false,
    };
    acts_alone && object.doc["system"].get(LIVE).is_none()
}

/// Whether an object has formerly inert settings that wait for an operator. `was_inert` is the test of its
/// type.
pub(crate) fn is_dormant(object: &StoredObject, was_inert: Option<InertTest>) -> bool {
    object.doc["system"].get(ACTS_FROM).is_none()
        && was_inert.is_some_and(|was_inert| was_inert(&object.doc["properties"]))
}

/// Whether an object, or a part of its settings, waits for an operator to resume it after an upgrade.
pub(crate) fn is_paused(object: &StoredObject, was_inert: Option<InertTest>) -> bool {
    is_silent(object) || is_dormant(object, was_inert)
}

/// Whether an object is a schedule or an approval that a restore has paused.
pub fn is_restored(object: &StoredObject) -> bool {
    object.doc["system"].get(RESTORED).is_some()
}
