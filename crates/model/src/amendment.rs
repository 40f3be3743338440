//! Amendments: the edits that *absorb* drift, by making a declaration match an object that was changed outside Formwork.

use crate::{Json, Path, Segment};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The drift of one object that has not been written into its declaration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "status", content = "properties", rename_all = "snake_case")]
pub enum Unabsorbed {
    /// The object is gone, and still declared.
    Gone,
    /// These properties were changed.
    Changed(Vec<DriftedProperty>),
}

/// A declared property that was changed out of band.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DriftedProperty {
    /// Its name.
    pub name: Arc<str>,
    /// Whether its declaration was changed as well since it was last applied.
    pub conflict: bool,
    /// The edits that make the declaration match the live value. Secrets are masked.
    pub amendments: Vec<Amendment>,
}

/// One change of declared properties.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Amendment {
    /// The path to edit. Unlike in a JSON Patch, indices are those before any amendment is made, as in the source.
    pub path: Path,
    /// The edit.
    #[serde(flatten)]
    pub op: Amend,
}

/// The kind of edit that an amendment makes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "op", content = "value", rename_all = "snake_case")]
pub enum Amend {
    /// Puts a value in the place of another.
    Replace(Json),
    /// Adds a member, or an element before the one at the index.
    Add(Json),
    /// Removes a member or an element.
    Remove,
}

/// Applies amendments to a value. One whose path does not exist is skipped.
pub fn amend(value: &mut Json, amendments: &[Amendment]) {
    let mut ordered: Vec<&Amendment> = amendments.iter().collect();
    // At one path, an insertion sorts first, so that it is applied after the edit of the element there.
    ordered.sort_by_key(|amendment| (&amendment.path, !matches!(amendment.op, Amend::Add(_))));
    // From the end, so that the indices of those to come still hold.
    for Amendment { path, op } in ordered.into_iter().rev() {
        let Some((last, parent)) = path.segments().split_last() else { continue };
        match (parent.iter().cloned().collect::<Path>().get_mut(value), last) {
            (Some(Json::Object(members)), Segment::Key(key)) => match op {
                Amend::Replace(new) | Amend::Add(new) => _ = members.insert(key.to_string(), new.clone()),
                Amend::Remove => _ = members.shift_remove(&**key),
            },
            (Some(Json::Array(items)), &Segment::Index(index)) => match op {
                Amend::Add(new) if index <= items.len() => items.insert(index, new.clone()),
                Amend::Replace(new) if index < items.len() => items[index] = new.clone(),
                Amend::Remove if index < items.len() => _ = items.remove(index),
                _ => {}
            },
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn indices_are_those_before_any_amendment() {
        let amendments: Vec<Amendment> = serde_json::from_value(json!([
            { "path": ["a", 0], "op": "remove" },
            { "path": ["a", 1], "op": "add", "value": "x" },
            { "path": ["a", 1], "op": "add", "value": "y" },
            { "path": ["a", 1, "b"], "op": "replace", "value": null },
            { "path": ["a", 9], "op": "remove" },
            { "path": [], "op": "remove" },
        ]))
        .unwrap();
        let mut value = json!({ "a": [0, { "b": 1 }] });
        amend(&mut value, &amendments);
        assert_eq!(value, json!({ "a": ["x", "y", { "b": null }] }));
    }
}
