//! Writes a provider's plan of one object as a [report](formwork_core_model::report).

use crate::calls::Planned;
use crate::object::Object;
use crate::schema::TypeSchema;
use crate::value::Value;
use crate::value::paths::SecretPatterns;
use crate::value::properties::Shape;
use formwork_core_model::report::unknown;
use formwork_core_model::reserved::REPORT;
use formwork_model::{Json, Path, Segment, mask};
use formwork_plugin::PropertyChange;
use serde_json::json;
use std::collections::BTreeSet;

/// The change that carries the report. `hidden` has the places of the secrets that the schema does not mark.
pub(super) fn report(
    schema: &TypeSchema,
    prior: &Object,
    planned: &Planned,
    hidden: &SecretPatterns,
    replace_paths: &[Path],
) -> PropertyChange {
    let shown = |state: &Value| masked(Shape::Object(&schema.block), state, hidden, &Path::root());
    let mut change = json!({ "before": shown(&prior.state), "after": shown(&planned.object.state) });
    // A path in the properties lacks the index of a single block, so only its attribute is the provider's.
    let forcing: BTreeSet<[&str; 1]> = replace_paths
        .iter()
        .filter_map(|path| match path.segments().first() {
            Some(Segment::Key(name)) => Some([&**name]),
            _ => None,
        })
        .collect();
    if !forcing.is_empty() {
        change["replace_paths"] = json!(forcing);
    }
    let report = json!({ "resource_changes": [{ "schema_version": schema.version, "change": change }] });
    PropertyChange::new(Path::of([REPORT]), None, Some(report))
}

/// The part of a state at `path`, with placeholders.
fn masked(shape: Shape<'_>, value: &Value, hidden: &SecretPatterns, path: &Path) -> Json {
    let is_secret = matches!(shape, Shape::Secret) || hidden.covers(path);
    match value.plain() {
        Value::Null => Json::Null,
        Value::Unknown => unknown(is_secret),
        Value::Dynamic(_, inner) => masked(shape, inner, hidden, path),
        plain if is_secret && !plain.is_empty() && plain.as_str() != Some("") => mask(),
        Value::Bool(flag) => (*flag).into(),
        Value::Number(number) => number.to_json(),
        Value::String(text) => text.as_str().into(),
        Value::List(elements) | Value::Set(elements) => {
            elements.iter().map(|element| masked(shape.element(), element, hidden, path)).collect()
        }
        Value::Map(members) => members
            .iter()
            .map(|(key, member)| {
                (key.as_str(), masked(shape.member(key), member, hidden, &path.key(key.as_str())))
            })
            .collect(),
    }
}
