//! Prepares a live object for a chart's `lookup`: the values that may be secret become stand-ins. No I/O.

use super::annotations::events;
use super::generated_values::copies::{Source, stand_in_for};
use super::situation::{Address, Found};
use crate::kinds;
use crate::object::{is_applied_by_us, is_our_data, items};
use formwork_core_model::{Json, Path};

/// The fields of built-in kinds that hold an application's own data.
const CONTENT_FIELDS: [&str; 6] = ["annotations", "args", "binaryData", "command", "data", "value"];
/// The parts of the names of the annotations by which charts decide, and which hold no data.
const OPEN_ANNOTATIONS: [&str; 2] = ["helm.sh/", "kubernetes.io/is-default-class"];

/// Conceals an object. With `shows_contents`, one that is not a Secret stays whole, unless Formwork may have written a
/// secret into it or into its owner.
pub(crate) fn conceal(live: &Json, shows_contents: bool) -> Found {
    let address = Address::of(live);
    let is_applied = is_applied_by_us(live);
    let has_owner = !items(&live["metadata"]["ownerReferences"]).is_empty();
    let may_have_secrets = address.is_of_secret() || is_applied || has_owner || events(live).is_some();
    let mut object = without_bookkeeping(live);
    let mut sources: Vec<Source> = Vec::new();
    if may_have_secrets || !shows_contents {
        let is_custom = kinds::by_manifest(&address.api_version, &address.kind).is_none();
        let mut paths = Vec::new();
        for (field, value) in object.as_object().into_iter().flatten() {
            let is_head = ["apiVersion", "kind", "metadata"].contains(&field.as_str());
            let is_content = is_custom && !is_head || CONTENT_FIELDS.contains(&field.as_str());
            add_contents(value, &Path::of([field.as_str()]), is_content, &mut paths);
        }
        for path in paths {
            if let Some(Json::String(value)) = path.get_mut(&mut object) {
                *value = stand_in_for(&address, &path.pointer(), value, &mut sources);
            }
        }
    }
    let keys = live["data"].as_object().into_iter().flat_map(serde_json::Map::keys);
    Found {
        object,
        has_more: !may_have_secrets && !sources.is_empty(),
        sources,
        edited: keys.filter(|key| !is_our_data(live, key)).cloned().collect(),
        is_applied,
    }
}

/// An object without the parts that are large, or change at each write, or repeat its contents.
fn without_bookkeeping(live: &Json) -> Json {
    let mut object = live.clone();
    if let Some(Json::Object(metadata)) = object.get_mut("metadata") {
        metadata.retain(|key, _| key != "managedFields" && key != "resourceVersion");
    }
    if let Some(Json::Object(annotations)) = object.pointer_mut("/metadata/annotations") {
        annotations
            .retain(|key, _| !key.starts_with("formwork/") && !key.ends_with("/last-applied-configuration"));
    }
    if live["kind"] == "CustomResourceDefinition"
        && let Some(Json::Array(versions)) = object.pointer_mut("/spec/versions")
    {
        for version in versions.iter_mut().filter_map(Json::as_object_mut) {
            version.shift_remove("schema");
        }
    }
    object
}

/// Adds the paths of the strings that are within content fields.
fn add_contents(value: &Json, path: &Path, is_content: bool, paths: &mut Vec<Path>) {
    match value {
        Json::String(_) if is_content => paths.push(path.clone()),
        Json::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                add_contents(item, &path.index(at), is_content, paths);
            }
        }
        Json::Object(members) => {
            for (key, member) in members {
                if !OPEN_ANNOTATIONS.iter().any(|part| key.contains(part)) {
                    let is_content = is_content || CONTENT_FIELDS.contains(&key.as_str());
                    add_contents(member, &path.key(key.as_str()), is_content, paths);
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn shows_canary(live: &Json) -> [bool; 2] {
        [false, true].map(|shows_contents| {
            let answer = json!(conceal(live, shows_contents)).to_string();
            answer.contains("canary") || answer.contains("Y2FuYXJ5")
        })
    }

    #[test]
    fn nobody_sees_the_values_of_a_secret() {
        let annotations =
            json!({"kubectl.kubernetes.io/last-applied-configuration": "canary", "copy": "canary"});
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"annotations": annotations}, "data": {"a": "Y2FuYXJ5"},
        });
        assert_eq!(shows_canary(&secret), [false, false]);
    }

    #[test]
    fn other_contents_are_shown_only_on_request_and_only_if_they_are_not_formworks() {
        let pod = json!({"containers": [{"env": [{"name": "A", "value": "canary"}]}]});
        for mut live in [
            json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"a": "canary"}}),
            json!({"apiVersion": "v1", "kind": "Pod", "spec": pod}),
            json!({"apiVersion": "shop.test/v1", "kind": "Login", "spec": {"word": "canary"}}),
        ] {
            assert_eq!(shows_canary(&live), [false, true]);
            live["metadata"]["managedFields"] =
                json!([{"manager": crate::object::MANAGER, "operation": "Apply"}]);
            assert_eq!(shows_canary(&live), [false, false]);
        }
    }
}
