//! The history entries that record which operation set each property, so that it is found without reading any plan.

use super::Line;
use formwork_core_model::{Json, Leaf, Patch, Path, Step, StepId, Stored, StoredLeaf, Tree, same};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of levels of nested objects whose members count as properties. A list counts as one.
const DEPTH: usize = 3;

/// The creation or adoption of an object, which sets all of its properties.
#[derive(Debug, Serialize, Deserialize)]
pub struct Creation {
    pub step: StepId,
    /// The line of the resource.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<Line>,
    /// The lines of its properties, by their JSON pointers, where they are others.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub lines: BTreeMap<String, Line>,
}

/// A planned change of one property.
#[derive(Debug, Serialize, Deserialize)]
pub struct PropertyEntry {
    pub step: StepId,
    /// The value that was last applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<Stored>,
    /// Whether the step overwrites drift of the property.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reverts: bool,
    /// The drifted value that it overwrites.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live: Option<Stored>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<Line>,
}

/// The paths of the properties in a resource's value.
pub fn leaves<L: Leaf>(value: &Tree<L>) -> Vec<Path> {
    fn of_plain(value: &Json, path: Path, found: &mut Vec<Path>) {
        match value.as_object().filter(|members| !members.is_empty() && path.segments().len() < DEPTH) {
            Some(members) => {
                members.iter().for_each(|(key, member)| of_plain(member, path.key(key.as_str()), found));
            }
            None => found.push(path),
        }
    }
    fn of_tree<L: Leaf>(value: &Tree<L>, path: Path, found: &mut Vec<Path>) {
        match value {
            Tree::Plain(value) => of_plain(value, path, found),
            Tree::Object(members) if path.segments().len() < DEPTH => {
                members.iter().for_each(|(key, member)| of_tree(member, path.key(key.clone()), found));
            }
            _ => found.push(path),
        }
    }
    let mut found = Vec::new();
    of_tree(value, Path::root(), &mut found);
    found.retain(|path| !path.is_root());
    found
}

impl PropertyEntry {
    /// Builds a property's entry from the step alone. Its `before` is then the live value, not the last applied one.
    pub fn of_patch(step: &Step, path: &Path) -> Option<Self> {
        let mut entry = Self::from_step(step, [step.before.as_ref(), None], path)?;
        if let Patch::Final(patch) = &step.patch {
            let change =
                patch.iter().find(|change| change.path.contains(path) || path.contains(&change.path))?;
            entry.line = change.place.as_ref().map(Line::from).or(entry.line);
        }
        Some(entry)
    }

    /// The entry for a property that a step sets; `None` if it certainly stays as it was `sent`. `echo` was the
    /// provider's response to that.
    pub(crate) fn from_step(step: &Step, [sent, echo]: [Option<&Stored>; 2], path: &Path) -> Option<Self> {
        let before = sent.and_then(|sent| member(sent, path));
        let after = step.after.as_ref()?.at(path).and_then(|after| after.comparable());
        let patch = step.patch_operations();
        let [live, answered] = [step.before.as_ref(), echo].map(|properties| member(properties?, path));
        // A patch does not mark drift where the declaration has changed too.
        let differs =
            |(live, answered): (&Stored, &Stored)| !same(&live.comparable(), &answered.comparable());
        let has_drifted = live.as_ref().zip(answered.as_ref()).is_some_and(differs);
        let mut own = patch.iter().filter(|change| change.path.contains(path) || path.contains(&change.path));
        let reverts = own.any(|change| change.drift || has_drifted);
        let is_after = |value: &Option<Stored>| {
            value.as_ref().zip(after.as_ref()).is_some_and(|(value, after)| same(&value.comparable(), after))
        };
        // A patch of a whole object does not mean that each member has drifted.
        let reverts = reverts && !is_after(&live);
        (reverts || !is_after(&before)).then(|| Self {
            step: step.id,
            before,
            reverts,
            live: if reverts { live } else { None },
            line: step.place.as_ref().map(Line::from),
        })
    }
}

/// The value at a path, also within the result of a reference.
pub fn member(value: &Stored, path: &Path) -> Option<Stored> {
    if let Some(found) = value.at(path) {
        return Some(found);
    }
    let mut found = None;
    value.for_each_leaf(&mut |at, leaf| {
        if let (StoredLeaf::Resolved { sent, .. }, Some(rest)) =
            (leaf, path.segments().strip_prefix(at.segments()))
        {
            found = rest.iter().cloned().collect::<Path>().get(sent).cloned().map(Stored::Plain);
        }
    });
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn members_of_objects_are_properties_down_to_three_levels() {
        let value = json!({ "a": 1, "b": { "c": [{ "d": 1 }], "e": {}, "f": { "g": { "h": 1 } } } });
        let paths: Vec<String> = leaves(&Stored::Plain(value)).iter().map(ToString::to_string).collect();
        assert_eq!(paths, ["a", "b.c", "b.e", "b.f.g"]);
        assert_eq!(leaves(&Stored::Plain(json!({}))), []);
    }
}
