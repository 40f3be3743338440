//! Makes an apply remove the fields that the plan shows as removed.
//!
//! An apply removes only the fields that its manager alone owns. A field of an adopted object, or one that was changed
//! by hand, has another owner. Such fields are first moved to our entry in `managedFields`, so that the apply then
//! changes the object in one step.

use super::fields::{MANAGER, child, is_leaf, is_ours, managers_of, merge};
use super::{is_secret, items, secret_keys, text};
use formwork_core_model::Json;
use formwork_core_model::reserved::REMOVED;
use serde_json::{Map, json};

/// Collections that several managers contribute to. When one is no longer declared, only the known entries go.
const SHARED: [&str; 6] =
    ["f:metadata", "f:labels", "f:annotations", "f:finalizers", "f:data", "f:binaryData"];

/// The `managedFields` that must be written before `desired` is applied, if they differ from the live ones.
pub(crate) fn managed_fields_for_removal(live: &Json, prior: &Json, desired: &Json) -> Option<Vec<Json>> {
    let mut prior = prior.clone();
    // The field set that is moved to our entry.
    let mut taken = json!({});
    // Prior properties lack a Secret's keys. Those that we applied last are in our own entry.
    if is_secret(live) && prior.is_object() {
        let ours = managers_of(live).iter().filter(|entry| is_ours(entry));
        let keys = ours.filter_map(|entry| entry["fieldsV1"]["f:data"].as_object()).flat_map(Map::keys);
        // A key that was changed by hand has left our entry, but the annotation of the last write still names it.
        let recorded = secret_keys::recorded(live).into_iter().flatten().map(|(_, key)| key);
        prior["data"] =
            keys.filter_map(|key| key.strip_prefix("f:")).chain(recorded).map(|key| (key, "")).collect();
    }
    // Nobody owns a key that Helm 4 has sent as `stringData`.
    for (_, key) in secret_keys::recorded(live).into_iter().flatten() {
        let field = format!("f:{key}");
        let is_owned = managers_of(live).iter().any(|entry| !entry["fieldsV1"]["f:data"][&field].is_null());
        if !is_owned && !live["data"][key].is_null() && desired["data"][key].is_null() {
            merge(&mut taken, &json!({"f:data": {field: {}}}));
        }
    }
    // The server rejects another strategy while the default one's parameters are there, and nobody owns those.
    for field in ["strategy", "updateStrategy"] {
        let wanted = &desired["spec"][field];
        let parameters = &live["spec"][field]["rollingUpdate"];
        let is_other = wanted["type"] == "Recreate" || wanted["type"] == "OnDelete";
        if live["apiVersion"] == "apps/v1"
            && is_other
            && wanted["rollingUpdate"].is_null()
            && parameters.is_object()
        {
            merge(&mut taken, &json!({"f:spec": {format!("f:{field}"): {"f:rollingUpdate": {".": {}}}}}));
            if prior["spec"].is_object() && !prior["spec"][field].is_string() {
                prior["spec"][field]["rollingUpdate"] = parameters.clone();
            }
        }
    }
    let mut entries = managers_of(live).to_vec();
    // A count that an autoscaler has set through `/scale` stays its own.
    for entry in entries.iter_mut().filter(|entry| !is_ours(entry) && entry["subresource"].is_null()) {
        if let Some(fields) = entry.get_mut("fieldsV1").and_then(Json::as_object_mut) {
            for addition in items(&prior[REMOVED]) {
                merge(&mut taken, &take_at(fields, items(&addition["keys"])).unwrap_or_default());
            }
            merge(&mut taken, &take(fields, &prior, desired).into());
        }
    }
    if is_leaf(&taken) {
        return None;
    }
    // Drop the managers that have no fields left.
    entries.retain(|entry| !is_leaf(&entry["fieldsV1"]));
    match entries.iter_mut().find(|entry| is_ours(entry)) {
        Some(ours) => merge(&mut ours["fieldsV1"], &taken),
        None => entries.push(json!({
            "manager": MANAGER,
            "operation": "Apply",
            "apiVersion": live["apiVersion"],
            "fieldsType": "FieldsV1",
            "fieldsV1": taken,
        })),
    }
    Some(entries)
}

/// Removes from a field set, and returns, the field that some keys lead to, with the parents that have no other child.
fn take_at(fields: &mut Map<String, Json>, keys: &[Json]) -> Option<Json> {
    let (key, rest) = keys.split_first()?;
    let key = text(key);
    let node = fields.get_mut(key)?;
    let mut taken = if rest.is_empty() { json!({}) } else { take_at(node.as_object_mut()?, rest)? };
    if rest.is_empty() || is_leaf(node) {
        merge(&mut taken, &fields.shift_remove(key)?);
    }
    Some(json!({ key: taken }))
}

/// Removes from a field set, and returns, what `prior` has and `desired` lacks.
fn take(fields: &mut Map<String, Json>, prior: &Json, desired: &Json) -> Map<String, Json> {
    let mut taken = Map::new();
    fields.retain(|key, node| {
        let Some(before) = child(prior, key) else { return true };
        let after = child(desired, key);
        // Others may have added items to a keyed list, such as `env`.
        let is_shared = SHARED.contains(&key.as_str()) || before.is_array() && !is_leaf(node);
        if after.is_none() && !is_shared {
            taken.insert(key.clone(), node.take());
            return false;
        }
        let Some(children) = node.as_object_mut() else { return true };
        let below = take(children, before, after.unwrap_or(&Json::Null));
        if below.is_empty() {
            return true;
        }
        taken.insert(key.clone(), below.into());
        // A node without children would claim the whole value.
        !is_leaf(node)
    });
    taken
}
