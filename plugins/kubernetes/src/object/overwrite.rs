//! Keeps an adoption from changing a Secret's values unseen. No read has them, so a plan cannot show which ones change.

use super::{Identity, SECRET_FIELDS, Type, is_applied_by_us, is_secret, secret_keys};
use crate::failure::{Cause, Failure};
use crate::helm::generated_values::SECRET_TYPE;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::Json;
use std::collections::BTreeMap;

/// Set by users: `true` lets an adoption change the values of a Secret.
const OVERWRITE_ANNOTATION: &str = "formwork/overwrite";

/// Whether an object is a Secret that its resource has never written. One that was replaced by hand since is drift
/// instead.
pub(crate) fn is_unwritten(of: Type, live: &Json, prior: Option<&Json>) -> bool {
    is_secret(live) && !is_applied_by_us(live) && secret_keys::changed(of, live, prior).is_none()
}

/// Rejects a manifest that changes values of the Secret that it takes over. Returns a warning instead if it may.
pub(crate) fn check_overwrite(
    identity: &Identity,
    live: &Json,
    manifest: &Json,
) -> Result<Option<String>, Failure> {
    // A release's Secret of generated values takes its values from the live objects.
    if !is_secret(live) || live["type"] == SECRET_TYPE {
        return Ok(None);
    }
    let keys: Vec<String> = overwritten(live, manifest).iter().map(|key| format!("`{key}`")).collect();
    let values = match &keys[..] {
        [] => return Ok(None),
        [key] => format!("the live value of the key {key}"),
        _ => format!("the live values of the keys {}", keys.join(", ")),
    };
    if manifest["metadata"]["annotations"][OVERWRITE_ANNOTATION] == "true" {
        return Ok(Some(format!("taking over {identity} overwrites {values}")));
    }
    let message = format!(
        "taking over {identity} would overwrite {values}. To keep a value, declare it as it is; for a chart, in its \
         `values`. To overwrite it, give the Secret the annotation `{OVERWRITE_ANNOTATION}: \"true\"`; in a source, \
         with the rule `new {{ kind = \"Secret\"; name = \"{}\"; merge {{ metadata {{ annotations {{ \
         [\"{OVERWRITE_ANNOTATION}\"] = \"true\" }} }} }} }}`",
        identity.name
    );
    Err(Failure::new(Cause::Invalid, message))
}

/// The fields of a manifest that [`check_overwrite`] keeps from changing anything, since the Secret has all their keys.
pub(crate) fn guarded_fields(live: &Json, manifest: &Json) -> Vec<&'static str> {
    if manifest["metadata"]["annotations"][OVERWRITE_ANNOTATION] == "true" {
        return Vec::new();
    }
    let adds_no_key = |field: &&str| {
        manifest[*field]
            .as_object()
            .is_some_and(|values| values.keys().all(|key| live["data"][key].is_string()))
    };
    SECRET_FIELDS.into_iter().filter(adds_no_key).collect()
}

/// The live keys that a manifest changes or removes. A value that is not known yet is `null`, and does not count.
fn overwritten<'l>(live: &'l Json, manifest: &Json) -> Vec<&'l str> {
    let decoded = |value: &str| STANDARD.decode(value.replace(['\r', '\n'], "")).ok();
    // Compare bytes, since `data` is in base64 and `stringData` is not.
    let mut declared: BTreeMap<&str, Option<Vec<u8>>> = BTreeMap::new();
    for field in SECRET_FIELDS {
        for (key, value) in manifest[field].as_object().into_iter().flatten() {
            let bytes = |value: &str| if field == "data" { decoded(value) } else { Some(value.into()) };
            declared.insert(key, value.as_str().and_then(bytes));
        }
    }
    let is_overwritten = |key: &str, value: &Json| match declared.get(key) {
        Some(wanted) => wanted.is_some() && *wanted != value.as_str().and_then(decoded),
        // An apply removes the keys that an earlier resource applied, and leaves the others.
        None => secret_keys::recorded(live).into_iter().flatten().any(|(_, recorded)| recorded == key),
    };
    let values = live["data"].as_object().into_iter().flatten();
    values.filter(|(key, value)| is_overwritten(key, value)).map(|(key, _)| key.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_live_values_that_change_or_go_are_overwritten() {
        let data: Json = ["same", "plain", "other", "unknown", "theirs", "dropped"]
            .map(|key| (key, STANDARD.encode("live")))
            .into_iter()
            .collect();
        let annotations = json!({secret_keys::KEYS_ANNOTATION: "data.same,stringData.dropped"});
        let live = json!({"metadata": {"annotations": annotations}, "data": data});
        let manifest = json!({
            "data": {"same": "bGl2\nZQ==", "plain": "", "unknown": null, "new": "bmV3"},
            "stringData": {"plain": "live", "other": "changed"},
        });
        assert_eq!(overwritten(&live, &manifest), ["other", "dropped"]);
    }
}
