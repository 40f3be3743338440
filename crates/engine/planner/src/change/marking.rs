//! Values that become secret, or cease to be, and otherwise stay the same.
//!
//! The change rule takes a value and its digest for different values. That is wanted where an update follows, which tells
//! the plugin and conceals the response. It must never cause a replacement.
//!
//! In an object's `sent` and `echo`, a secret is only a digest.

use super::compare_hinted::Hints;
use super::create_only::is_fixed;
use super::ignored::edited;
use crate::moves::in_clear;
use formwork_core_model::{
    InstanceKey, Object, Path, Planned, PlannedLeaf, Schema, Segment, Stored, StoredLeaf, digest_of,
};

/// An object's sent properties in which each unchanged value is secret exactly if it is declared so.
pub fn with_declared_secrecy(object: &Object, declared: &Planned, key: &InstanceKey) -> Stored {
    with_secrecy(object, declared, key, &|_| true)
}

/// [`with_declared_secrecy`] for the create-only values alone; `None` if that changes nothing.
pub fn with_fixed_secrecy(
    schema: &Schema,
    object: &Object,
    declared: &Planned,
    key: &InstanceKey,
) -> Option<Stored> {
    if object.sent.as_plain().is_some() && declared.as_plain().is_some() {
        return None;
    }
    let converted = with_secrecy(object, declared, key, &|path| is_create_only(schema, path));
    (converted.comparable() != object.sent.comparable()).then_some(converted)
}

/// Stored properties with other values at some paths.
pub fn with_values(properties: &Stored, values: &[(Path, Stored)]) -> Stored {
    edited(properties, values.iter().map(|(path, value)| (path.clone(), Some(value.clone()))).collect())
}

/// An object's sent properties, in which each unchanged value at a selected path has the declared secrecy.
fn with_secrecy(
    object: &Object,
    declared: &Planned,
    key: &InstanceKey,
    is_selected: &dyn Fn(&Path) -> bool,
) -> Stored {
    // The digest of a text with secret parts is made from those parts. The response has that of the whole text.
    let sent = object.sent.map_leaves(|path, leaf| {
        let returned = match (leaf.digest(), object.echo.at(path)) {
            (Some(_), Some(Stored::Leaf(StoredLeaf::Digest(returned)))) if is_selected(path) => returned,
            _ => return Stored::Leaf(leaf.clone()),
        };
        let is_declared = match declared.at(path) {
            Some(Planned::Plain(value)) => digest_of(key, &value) == returned,
            Some(Planned::Leaf(PlannedLeaf::Secret(digest))) => digest == returned,
            _ => false,
        };
        Stored::Leaf(if is_declared { StoredLeaf::Digest(returned) } else { leaf.clone() })
    });
    converted(&sent, declared, key, &Path::root(), is_selected)
}

/// The paths at which a declaration has a secret, and a value was sent in the clear.
pub fn newly_secret(sent: &Stored, declared: &Planned) -> Vec<Path> {
    let mut paths = Vec::new();
    declared.for_each_leaf(&mut |path, leaf| {
        if matches!(leaf, PlannedLeaf::Secret(_)) && sent.at(path).and_then(in_clear).is_some() {
            paths.push(path.clone());
        }
    });
    paths
}

/// Walks both values, and swaps a plain value for its digest, or a digest for its value, wherever the
/// declaration has the same value in the other form.
fn converted(
    sent: &Stored,
    declared: &Planned,
    key: &InstanceKey,
    path: &Path,
    is_selected: &dyn Fn(&Path) -> bool,
) -> Stored {
    let child = |segment: Segment, sent: Stored| {
        let Some(declared) = declared.child(&segment) else { return sent };
        let mut path = path.clone();
        path.push(segment);
        converted(&sent, &declared, key, &path, is_selected)
    };
    match (sent, declared) {
        (_, Planned::Leaf(PlannedLeaf::Secret(digest))) if is_selected(path) => {
            let is_same = in_clear(sent.clone()).is_some_and(|value| digest_of(key, &value) == *digest);
            if is_same { Stored::Leaf(StoredLeaf::Digest(*digest)) } else { sent.clone() }
        }
        (Stored::Leaf(leaf), Planned::Plain(value))
            if leaf.digest().is_some_and(|digest| digest == digest_of(key, value)) && is_selected(path) =>
        {
            Stored::Plain(value.clone())
        }
        (Stored::Leaf(_), _) | (_, Planned::Leaf(_)) | (Stored::Plain(_), Planned::Plain(_)) => sent.clone(),
        _ => {
            if let Some(members) = sent.members() {
                let members = members.into_iter();
                return Stored::object(
                    members.map(|(name, member)| (name.clone(), child(Segment::Key(name), member))).collect(),
                );
            }
            let items =
                (0..).map_while(|at| Some(child(Segment::Index(at), sent.child(&Segment::Index(at))?)));
            let items: Vec<Stored> = items.collect();
            if items.is_empty() { sent.clone() } else { Stored::array(items) }
        }
    }
}

/// Whether the value at a path is create-only, lies in such a value or contains one.
pub fn is_create_only(schema: &Schema, path: &Path) -> bool {
    let mut keys = path.keys();
    let Some(property) = keys.next().and_then(|name| schema.property(name)) else { return false };
    let Some(mut hints) = Hints::of(property) else { return property.hint.create_only };
    for name in keys {
        if hints.hint.create_only {
            return true;
        }
        hints = hints.key(name);
    }
    hints.hint.create_only || hints.within.has(&is_fixed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Certainty, DeletionPolicy, FieldHint, Kind, PropertySchema, TargetRev};
    use serde_json::json;

    fn object(sent: &Stored) -> Object {
        Object {
            native_id: "id".into(),
            type_name: "T".into(),
            target: TargetRev::default(),
            deletion_policy: DeletionPolicy::Delete,
            sent: sent.clone(),
            echo: sent.clone(),
            observed: None,
            drifted_since: None,
            kept_marks: std::collections::BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        }
    }

    #[test]
    fn only_an_unchanged_create_only_value_takes_its_declared_secrecy() {
        let key = InstanceKey::from_bytes([7; 32]);
        let open = PropertySchema::new(Kind::Any, "");
        let fixed =
            PropertySchema { hint: FieldHint { create_only: true, ..FieldHint::default() }, ..open.clone() };
        let properties = [("seed".into(), fixed), ("note".into(), open)].into();
        let schema = Schema { type_name: "T".into(), doc: "".into(), properties };
        let values = json!({ "seed": ["a", "b"], "note": "n" });
        let sent = Stored::Plain(values.clone());
        let marked = |path: Path, value: &str| {
            let mut declared = Planned::Plain(values.clone());
            declared.replace_plain(&path, |_| PlannedLeaf::Secret(digest_of(&key, &json!(value))));
            with_fixed_secrecy(&schema, &object(&sent), &declared, &key)
        };
        assert_eq!(marked(Path::of(["note"]), "n"), None);
        assert_eq!(marked(Path::of(["seed"]).index(1), "other"), None);

        let secret = marked(Path::of(["seed"]).index(1), "b").expect("it is the same value");
        assert_eq!(secret.masked(), json!({ "seed": ["a", { "no_echo": true }], "note": "n" }));
        assert_eq!(
            with_fixed_secrecy(&schema, &object(&secret), &Planned::Plain(values.clone()), &key),
            Some(sent)
        );
    }
}
