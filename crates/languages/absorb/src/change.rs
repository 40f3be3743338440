//! The changes to absorb. Drift is a change made outside Formwork; to absorb it is to write it into the source.

use crate::Obstacle;
use crate::document::DocumentChange;
use formwork_core_model::json::any_member;
use formwork_core_model::{
    Amend, Amendment, DriftedProperty, Json, Path, Segment, Unabsorbed, amend, has_mask, same,
};

/// A resource with drift that is not in the source yet, as reported by a plan of that source.
#[derive(Clone, Debug)]
pub struct Drifted {
    /// Its stack, in a forma.
    pub stack: Option<String>,
    /// Its label, or logical id.
    pub label: String,
    /// Its type.
    pub type_name: String,
    /// Its properties as they are declared, secrets masked.
    pub declared: Json,
    /// How its object has drifted.
    pub drift: Unabsorbed,
}

impl Drifted {
    /// Whether it is this resource of a forma.
    pub fn is(&self, stack: &str, type_name: &str, label: &str) -> bool {
        self.label == label && self.type_name == type_name && self.stack.as_deref() == Some(stack)
    }

    /// Splits the drift into changes: one for each drifted property, or one deletion if the object is gone.
    pub fn changes(&self) -> Vec<Change<'_>> {
        match &self.drift {
            Unabsorbed::Gone => vec![Change { resource: self, property: None }],
            Unabsorbed::Changed(properties) => properties
                .iter()
                .map(|property| Change { resource: self, property: Some(property) })
                .collect(),
        }
    }
}

/// The unit that is absorbed wholly or not at all: one changed property, or the deletion of a resource.
#[derive(Clone, Copy, Debug)]
pub struct Change<'d> {
    /// The resource.
    pub resource: &'d Drifted,
    /// The property; `None`: the resource is gone.
    pub property: Option<&'d DriftedProperty>,
}

impl<'d> Change<'d> {
    /// Whether it adds a whole resource, which a patch has created. A plan reports that as a property without a name.
    pub fn is_addition(self) -> bool {
        self.property.is_some_and(|property| property.name.is_empty())
    }

    /// The target and the properties of the resource that it adds, if they are literals.
    pub fn addition(self) -> Option<(&'d str, &'d Json)> {
        let [Amendment { op: Amend::Add(resource), .. }] = self.amendments() else { return None };
        if !self.is_addition() || has_mask(resource) {
            return None;
        }
        Some((resource["target"].as_str()?, &resource["properties"]))
    }

    /// Its amendments to the resource's properties.
    pub fn amendments(self) -> &'d [Amendment] {
        self.property.map_or(&[], |property| &property.amendments)
    }

    /// The new value for the one declared at `path`, with secrets masked; `None` if there is none.
    pub fn wanted(self, path: &Path) -> Option<Json> {
        let Some(mut value) = path.get(&self.resource.declared).filter(|value| !value.is_null()).cloned()
        else {
            let mut all = self.resource.declared.clone();
            amend(&mut all, self.amendments());
            return path.get(&all).cloned();
        };
        // An amendment at `path` itself decides the result. Those below it are rebased and applied to the value.
        let mut below = Vec::new();
        for amendment in self.amendments() {
            match (amendment.path.segments().strip_prefix(path.segments()), &amendment.op) {
                (None, _) | (Some([]), Amend::Add(_)) => {}
                (Some([]), Amend::Remove) => return None,
                (Some([]), Amend::Replace(new)) => return Some(new.clone()),
                (Some(rest), op) => {
                    below.push(Amendment { path: rest.iter().cloned().collect(), op: op.clone() });
                }
            }
        }
        amend(&mut value, &below);
        Some(value)
    }

    /// Its change inside the JSON document in the string at a path, if there is one.
    pub fn document(self, path: &Path) -> Option<DocumentChange> {
        let amendment = self.amendments().iter().find(|amendment| amendment.path == *path)?;
        let Amend::Replace(Json::String(live)) = &amendment.op else { return None };
        DocumentChange::between(path.get(&self.resource.declared)?.as_str()?, live)
    }

    /// Whether it changes the value at a path, something in it, or something that holds it.
    pub fn touches(self, path: &Path) -> bool {
        self.amendments().iter().any(|amendment| match amendment.op {
            Amend::Add(_) => path.contains(&amendment.path) && *path != amendment.path,
            Amend::Replace(_) | Amend::Remove => {
                path.contains(&amendment.path) || amendment.path.contains(path)
            }
        })
    }

    /// The obstacle that applies whatever the source's language, if there is one.
    pub(crate) fn obstacle(self) -> Option<Obstacle> {
        let property = self.property?;
        if self.is_addition() {
            return self.addition().is_none().then_some(Obstacle::NotLiteral);
        }
        if self.resource.type_name == formwork_model::MODULE_TYPE {
            return Some(Obstacle::InModule);
        }
        let was_secret = |path: &Path| path.get(&self.resource.declared).is_some_and(has_mask);
        let is_secret = |amendment: &Amendment| match &amendment.op {
            Amend::Add(new) => has_mask(new),
            Amend::Replace(new) => has_mask(new) || was_secret(&amendment.path),
            Amend::Remove => was_secret(&amendment.path),
        };
        if property.amendments.iter().any(is_secret) {
            return Some(Obstacle::Secret);
        }
        if property.amendments.is_empty() {
            // All that differs is what a plan can't see, can't know yet, or can't declare.
            let declared = &self.resource.declared[&*property.name];
            return Some(match (has_mask(declared), has_unknown(declared)) {
                (true, _) => Obstacle::Secret,
                (false, true) => Obstacle::Reference,
                (false, false) if declared.is_null() => {
                    self.file_obstacle().unwrap_or(Obstacle::PartlyManaged)
                }
                (false, false) => self.file_obstacle().unwrap_or(Obstacle::Mixed),
            });
        }
        property.conflict.then_some(Obstacle::Conflict).or_else(|| self.file_obstacle())
    }

    /// The obstacle of a file whose content, as it was read, must not replace the declared one.
    fn file_obstacle(self) -> Option<Obstacle> {
        let is_removed = self.amendments().iter().any(|amendment| matches!(amendment.op, Amend::Remove));
        match (self.resource.type_name.as_str(), &*self.property?.name) {
            ("TFLOCAL::File::File", "content" | "content_base64") if self.amendments().is_empty() => {
                Some(Obstacle::OfCheckout)
            }
            ("LOCAL::FS::File", "content" | "contentBase64") if is_removed => Some(Obstacle::Unread),
            _ => None,
        }
    }
}

/// Whether a value that is known only during the apply is anywhere in a value.
fn has_unknown(value: &Json) -> bool {
    any_member(value, &|key, _| key == "ref")
}

/// The effect of a change on one member or element of a collection.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Step<'d> {
    /// It is new.
    Add(&'d Json),
    /// It has another value.
    Replace(&'d Json),
    /// It goes.
    Remove,
    /// Something in it changes.
    Enter,
}

/// The effects of amendments on the direct children of the collection at a path.
pub fn steps<'d>(amendments: &'d [Amendment], path: &Path) -> Vec<(&'d Segment, Step<'d>)> {
    let step = |amendment: &'d Amendment| match (
        amendment.path.segments().strip_prefix(path.segments())?,
        &amendment.op,
    ) {
        ([], _) => None,
        ([last], Amend::Add(new)) => Some((last, Step::Add(new))),
        ([last], Amend::Replace(new)) => Some((last, Step::Replace(new))),
        ([last], Amend::Remove) => Some((last, Step::Remove)),
        ([next, ..], _) => Some((next, Step::Enter)),
    };
    let mut steps: Vec<_> = amendments.iter().filter_map(step).collect();
    // Consecutive amendments inside the same child need only one `Enter`.
    steps.dedup_by(|one, other| one.1 == Step::Enter && one == other);
    steps
}

/// The first path at which a document is not as expected. A null member counts as an absent one.
///
/// The expected document comes from two evaluations. Where those differ the value is random, so any value matches.
pub fn difference([expected, again]: [&Json; 2], found: &Json) -> Option<Path> {
    match (expected, found) {
        _ if same(expected, found) => None,
        (Json::Object(members), Json::Object(others)) => {
            let more = others.keys().filter(|key| !members.contains_key(*key));
            members.keys().chain(more).find_map(|key| {
                Some(Path::of([key]).join(&difference([&expected[key], &again[key]], &found[key])?))
            })
        }
        (Json::Array(items), Json::Array(others)) if items.len() == others.len() => (0..items.len())
            .find_map(|at| {
                Some(Path::root().index(at).join(&difference([&items[at], &again[at]], &others[at])?))
            }),
        (Json::Array(_) | Json::Object(_), _) => Some(Path::root()),
        _ => same(expected, again).then(Path::root),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stale_or_unread_content_of_a_file_is_not_absorbed() {
        for (type_name, op, expected) in [
            ("TFLOCAL::File::File", None, Some(Obstacle::OfCheckout)),
            ("TFLOCAL::File::File", Some(Amend::Replace("new".into())), None),
            ("LOCAL::FS::File", Some(Amend::Remove), Some(Obstacle::Unread)),
            ("LOCAL::FS::File", Some(Amend::Replace("new".into())), None),
        ] {
            let amendments = op.into_iter().map(|op| Amendment { path: Path::of(["content"]), op }).collect();
            let property = DriftedProperty { name: "content".into(), conflict: false, amendments };
            let resource = Drifted {
                stack: None,
                label: "file".into(),
                type_name: type_name.into(),
                declared: Json::Null,
                drift: Unabsorbed::Changed(vec![property]),
            };
            assert_eq!(resource.changes()[0].obstacle(), expected);
        }
    }
}
