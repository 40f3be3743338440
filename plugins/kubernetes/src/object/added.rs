//! Finds the values that other people and tools have added to an object, without the work of controllers.
//!
//! They are reported beside the properties, in [`ADDED`], so that they are drift but no plan removes them.

use super::answer::with_additions;
use super::fields::{Selector, additions, child, is_leaf, managers_of};
use super::{Type, items, manifest_of};
use crate::kinds::EXTRA_FIELDS;
use formwork_core_model::reserved::ADDED;
use formwork_core_model::{Json, Path, sha256_hex};
use serde_json::json;

/// An output with the fingerprints of the additions that an object had when it was adopted. Every answer repeats it.
pub(crate) const ADOPTED: &str = "$adopted";

/// The last keys, in a field set, of the values that controllers write.
const CONTROLLERS_FIELDS: [&[&str]; 3] =
    [&["f:metadata", "f:labels"], &["f:metadata", "f:annotations"], &["f:caBundle"]];

/// The top-level fields that are left to a controller by not declaring them at all.
const FILLED_FIELDS: [&str; 3] = ["f:data", "f:binaryData", "f:secrets"];

/// Adds [`ADDED`] to `shown`, the answer to a read. The read of an adoption adds [`ADOPTED`] instead.
pub(crate) fn note_additions(of: Type, live: &Json, prior: &Json, shown: &mut Json) {
    let fields = additions(live);
    if is_leaf(&fields) {
        return;
    }
    let whole = manifest_of(of, &with_additions(of, live, shown));
    let mut found = Vec::new();
    collect(&fields, &whole, &manifest_of(of, shown), &Path::root(), &[], &mut found);
    found.retain(|addition| !items(&shown[ADOPTED]).contains(&addition.fingerprint(live)));
    if found.is_empty() {
        return;
    }
    // An adoption passes the declaration, which has no outputs.
    if prior["metadata"].is_object() && prior["uid"].is_null() {
        shown[ADOPTED] = found.iter().map(|addition| addition.fingerprint(live)).collect();
        return;
    }
    let entry = |Addition { mut path, keys, value }| {
        if matches!(of, Type::Custom) && !Path::of(["spec"]).contains(&path) {
            path = Path::of([EXTRA_FIELDS]).join(&path);
        }
        json!({ "path": path, "value": value, "keys": keys })
    };
    shown[ADDED] = found.into_iter().map(entry).collect();
}

/// A member or a whole item of a list that the resource lacks.
struct Addition<'a> {
    /// The path at which a declaration would have it. An item follows the declared ones.
    path: Path,
    /// The keys that lead to it in a field set. They do not depend on the positions of items.
    keys: Vec<&'a str>,
    value: &'a Json,
}

impl Addition<'_> {
    /// A string may be a declared secret, whose digest would let anyone test a guess. So the last writes of its managers stand
    /// for it.
    fn fingerprint(&self, live: &Json) -> Json {
        let owns =
            |entry: &&Json| !self.keys.iter().fold(&entry["fieldsV1"], |node, key| &node[*key]).is_null();
        let writes =
            managers_of(live).iter().filter(owns).map(|entry| json!([entry["manager"], entry["time"]]));
        let version = if self.value.is_string() { writes.collect() } else { self.value.clone() };
        sha256_hex(json!([self.keys, version]).to_string().as_bytes())[..12].into()
    }
}

/// Adds the values that `fields` names and that `whole` has, but `own` lacks. `path` and `keys` lead to all three.
fn collect<'a>(
    fields: &'a Json,
    whole: &'a Json,
    own: &Json,
    path: &Path,
    keys: &[&'a str],
    found: &mut Vec<Addition<'a>>,
) {
    let mut length = items(own).len();
    for (key, node) in fields.as_object().into_iter().flatten() {
        let Some(value) = child(whole, key) else { continue };
        let known = child(own, key);
        let keys = [keys, &[key.as_str()]].concat();
        if CONTROLLERS_FIELDS.iter().any(|last| keys.ends_with(last))
            || known.is_none() && path.is_root() && FILLED_FIELDS.contains(&key.as_str())
        {
            continue;
        }
        let selector = Selector::parse(key);
        let path = match &selector {
            Some(selector) => path.index(selector.position(items(own)).unwrap_or(length)),
            None => path.key(key.strip_prefix("f:").unwrap_or(key)),
        };
        if known.is_none() && (selector.is_some() || is_leaf(node)) {
            found.push(Addition { path, keys, value });
            length += 1;
        } else {
            collect(node, value, known.unwrap_or(&Json::Null), &path, &keys, found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object::{Secrets, observed};

    fn entry(manager: &str, operation: &str, fields: &Json) -> Json {
        json!({"manager": manager, "operation": operation, "apiVersion": "a.test/v1", "fieldsV1": fields})
    }

    /// A custom resource whose `spec.size` is declared, and whose other fields `manager` has set.
    fn widget(manager: &str, members: &Json, fields: &Json) -> Json {
        let ours = entry("formwork", "Apply", &json!({"f:spec": {"f:size": {}}}));
        let mut live = members.clone();
        live["apiVersion"] = "a.test/v1".into();
        live["kind"] = "Widget".into();
        live["metadata"] =
            json!({"name": "a", "uid": "1", "managedFields": [ours, entry(manager, "Update", fields)]});
        live["spec"]["size"] = 1.into();
        live
    }

    fn declared() -> Json {
        json!({"apiVersion": "a.test/v1", "kind": "Widget", "metadata": {"name": "a"}, "spec": {"size": 1}})
    }

    fn read(live: &Json, prior: &Json) -> Json {
        let mut shown = observed(Type::Custom, live, Some(prior), Secrets::Omit);
        note_additions(Type::Custom, live, prior, &mut shown);
        shown
    }

    fn added(live: &Json) -> Json {
        let mut written = declared();
        written["uid"] = "1".into();
        let shown = read(live, &written);
        assert_eq!(shown["spec"], written["spec"]);
        shown[ADDED].clone()
    }

    #[test]
    fn a_field_outside_the_spec_is_among_the_extra_fields() {
        let members = json!({"spec": {"open": true}, "rules": ["*"]});
        let live = widget("kubectl-edit", &members, &json!({"f:spec": {"f:open": {}}, "f:rules": {}}));
        assert_eq!(
            added(&live),
            json!([
                {"path": ["spec", "open"], "value": true, "keys": ["f:spec", "f:open"]},
                {"path": [EXTRA_FIELDS, "rules"], "value": ["*"], "keys": ["f:rules"]},
            ])
        );
    }

    #[test]
    fn the_fields_of_a_manager_that_writes_the_status_are_no_additions() {
        let members = json!({"spec": {"open": true}, "status": {"ready": true}});
        let fields = json!({"f:spec": {"f:open": {}}, "f:status": {"f:ready": {}}});
        assert_eq!(added(&widget("operator", &members, &fields)), Json::Null);
        assert_eq!(items(&added(&widget("kubectl-patch", &members, &fields))).len(), 1);
    }

    #[test]
    fn an_injected_bundle_and_undeclared_data_are_no_additions() {
        let members = json!({"spec": {"client": {"caBundle": "YQ=="}}, "data": {"a": "b"}});
        let fields = json!({"f:spec": {"f:client": {"f:caBundle": {}}}, "f:data": {"f:a": {}}});
        assert_eq!(added(&widget("injector", &members, &fields)), Json::Null);
    }

    #[test]
    fn a_value_from_before_the_adoption_counts_only_once_it_changes() {
        let with = |port: u16| {
            widget("kubectl-edit", &json!({"spec": {"port": port}}), &json!({"f:spec": {"f:port": {}}}))
        };
        let adopted = read(&with(80), &declared());
        assert_eq!(adopted[ADDED], Json::Null);
        assert_eq!(read(&with(80), &adopted), adopted);
        assert_eq!(read(&with(22), &adopted)[ADDED][0]["value"], 22);
    }
}
