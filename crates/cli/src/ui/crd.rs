//! Sums up a large change to the schemas in a Kubernetes CRD, which have thousands of lines.

use super::excerpt;
use formwork_api::PropertyChange;
use formwork_core_model::{canonical, same};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

/// A change that affects no more fields than this is shown in full.
const FEW_FIELDS: usize = 5;
/// The maximum number of removed fields that are named.
const MAX_NAMED: usize = 3;

/// The fields of all versions by their dotted paths, each with its schema apart from the fields in it.
type Fields = BTreeMap<String, Value>;

/// Takes the schemas out of a CRD's `spec` if many of their fields differ, and returns the line that stands for them. The
/// other changes of the `spec`, such as to the versions that are served, stay.
pub(super) fn summarise(resource_type: &str, properties: &mut Vec<PropertyChange>) -> Option<String> {
    let at = properties
        .iter()
        .position(|property| property.name == "spec" && resource_type.starts_with("K8S::"))?;
    let mut spec = properties[at].clone();
    let [old, new] =
        [&mut spec.before, &mut spec.after].map(|side| side.as_mut().map_or_default(take_fields));
    let added = only_in(&new, &old);
    let removed = only_in(&old, &new);
    let changed = new.iter().filter(|(path, is)| old.get(*path).is_some_and(|was| !same(was, is))).count();
    if added.len() + removed.len() + changed <= FEW_FIELDS {
        return None;
    }
    // Keep the `spec` as a change only if it still differs without its schemas.
    if spec.before.as_ref().zip(spec.after.as_ref()).is_some_and(|(was, is)| same(was, is)) {
        properties.remove(at);
    } else {
        properties[at] = spec;
    }
    let counts =
        super::text::nonzero([(added.len(), "added"), (changed, "changed"), (removed.len(), "removed")]);
    let whole = canonical(&serde_json::json!([old, new]));
    Some(format!(
        "schema fields: {}{}   {}",
        counts.join(", "),
        named(&removed),
        excerpt::note("details", &whole)
    ))
}

fn only_in<'a>(own: &'a Fields, other: &Fields) -> BTreeSet<&'a str> {
    own.keys().filter(|path| !other.contains_key(*path)).map(String::as_str).collect()
}

/// Lists the first few outermost removed fields, in brackets. Removals matter most, since the Kubernetes API server
/// prunes those fields' values.
fn named(removed: &BTreeSet<&str>) -> String {
    let is_outermost = |path: &&str| path.rsplit_once('.').is_none_or(|(outer, _)| !removed.contains(outer));
    let mut names: Vec<&str> = removed.iter().copied().filter(is_outermost).take(MAX_NAMED + 1).collect();
    if let Some(more) = names.get_mut(MAX_NAMED) {
        *more = "…";
    }
    if names.is_empty() { String::new() } else { format!(" ({})", names.join(", ")) }
}

/// Removes the schema of each version from a `spec`, and returns their fields.
fn take_fields(spec: &mut Value) -> Fields {
    let mut fields = Fields::new();
    let versions = spec.get_mut("versions").and_then(Value::as_array_mut).into_iter().flatten();
    for version in versions.filter(|version| version["schema"]["openAPIV3Schema"].is_object()) {
        let schema = version["schema"]["openAPIV3Schema"].take();
        collect(version["name"].as_str().unwrap_or_default().to_owned(), schema, &mut fields);
        if let Some(members) = version.as_object_mut() {
            members.shift_remove("schema");
        }
    }
    fields
}

/// Adds the field at `path`, and recursively the fields nested in its schema.
fn collect(path: String, mut schema: Value, fields: &mut Fields) {
    let mut inner = Map::new();
    take_properties(&mut schema, &mut inner);
    for (name, field) in inner {
        collect(format!("{path}.{name}"), field, fields);
    }
    fields.insert(path, schema);
}

/// Moves out the fields of an object, or of the objects in a list or a map.
fn take_properties(schema: &mut Value, into: &mut Map<String, Value>) {
    let Some(members) = schema.as_object_mut() else { return };
    if let Some(Value::Object(properties)) = members.get_mut("properties") {
        into.append(properties);
    }
    for key in ["items", "additionalProperties"] {
        if let Some(element) = members.get_mut(key) {
            take_properties(element, into);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::ui::plan::{Options, render};
    use crate::ui::style::Styles;
    use serde_json::{Value, json};

    fn spec(fields: std::ops::Range<u32>, description: &str, served: bool) -> Value {
        let field = |number| (format!("f{number}"), json!({"type": "string", "description": description}));
        let items = json!({"type": "object", "properties": fields.map(field).collect::<Value>()});
        let schema = json!({"type": "object", "properties": {"rules": {"type": "array", "items": items}}});
        json!({"group": "a.io", "versions": [{"name": "v1", "served": served, "schema": {"openAPIV3Schema": schema}}]})
    }

    fn shown(before: &Value, after: &Value, all_properties: bool) -> String {
        let planned = json!({"changes": [{
            "logical_id": "boxes", "resource_type": "K8S::Apiextensions::CustomResourceDefinition", "action": "update",
            "properties": [{"name": "spec", "before": before, "after": after}],
        }]});
        let planned = crate::ui::sample_plan(&planned);
        let (text, _) = render(&planned, Options { source: None, all_properties }, Styles::new(), None);
        anstream::adapter::strip_str(&text).to_string()
    }

    #[test]
    fn a_large_change_of_a_schema_is_one_line_unless_all_is_asked_for() {
        let old = spec(0..300, "Old.", true);
        let new = spec(2..310, "New.", true);
        let text = shown(&old, &new, false);
        let line = "      schema fields: 10 added, 298 changed, 2 removed (v1.rules.f0, v1.rules.f1)   ‹details left out";
        assert!(text.lines().nth(3).is_some_and(|shown_line| shown_line.starts_with(line)), "{text}");
        assert!(text.lines().count() == 6 && text.contains("`--all-properties`"), "{text}");
        assert_eq!(shown(&old, &new, true).matches("\"Old.\" → \"New.\"").count(), 298);
    }

    #[test]
    fn small_changes_and_those_outside_the_schema_are_shown() {
        let old = spec(0..300, "Old.", true);
        let text = shown(&old, &spec(0..300, "New.", false), false);
        assert!(text.contains("false") && text.contains("schema fields: 300 changed"), "{text}");
        let text = shown(&old, &spec(0..301, "Old.", true), false);
        assert!(text.contains("f300") && !text.contains("schema fields"), "{text}");
    }
}
