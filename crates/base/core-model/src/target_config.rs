//! The properties of a target in one form, whether they are stored, planned or sent in a request.
//!
//! [Places](crate::Place) are described by it, and the checks of a target's access to the server's machine use it to
//! compare a new configuration with the stored one.

use crate::setting_names::is_harmless_in_targets;
use crate::target::{CONFIG, PLUGIN_NAMESPACE};
use crate::{
    Digest, InstanceKey, Json, Planned, PlannedLeaf, Segment, Stored, StoredLeaf, Tree, digest_of, same,
};
use std::collections::BTreeSet;
use std::convert::Infallible;

/// A value that cannot be read.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Opaque {
    /// It is known only during the run.
    Unknown,
    /// It is a secret, with its digest if that is known.
    Secret(Option<Digest>),
}

type Value = Tree<Opaque>;

/// The properties of a target.
#[derive(Clone)]
pub struct Config(Value);

impl Config {
    /// Wraps the plain properties of a request.
    pub fn sent(properties: Json) -> Self {
        Self(Tree::Plain(properties))
    }

    /// Converts properties from the state, in which a secret is only a digest.
    pub fn stored(properties: &Stored) -> Self {
        Self::declared(properties, None)
    }

    /// A declaration in stored form. A secret of another resource has no digest there, so it gets that of the `stored`
    /// one with the same reference.
    pub fn declared(properties: &Stored, stored: Option<&Stored>) -> Self {
        let Ok(value) = properties.try_map::<Opaque, Infallible>(&mut |path, leaf| {
            Ok(Some(match (leaf, stored.and_then(|stored| stored.at(path))) {
                (StoredLeaf::Resolved { sent, .. }, _) => Tree::Plain(sent.clone()),
                (
                    StoredLeaf::Held { reference, .. },
                    Some(Tree::Leaf(StoredLeaf::Held { reference: before, digest, .. })),
                ) if *reference == before => Tree::Leaf(Opaque::Secret(Some(digest))),
                _ => Tree::Leaf(Opaque::Secret(leaf.digest())),
            }))
        });
        Self(value.unwrap_or_default())
    }

    /// Converts properties from a plan, in which a value may be secret or not known yet.
    pub fn planned(properties: &Planned) -> Self {
        Self::converted(properties, |leaf| {
            Tree::Leaf(match leaf {
                PlannedLeaf::Unknown { secret: false, .. } => Opaque::Unknown,
                // Such a secret is fetched from its provider at each use, so it could change after a check in the run.
                PlannedLeaf::Unknown { secret: true, .. } => Opaque::Secret(None),
                PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest) => Opaque::Secret(Some(*digest)),
            })
        })
    }

    /// Properties in any form, with `convert` for each value that is not plain.
    pub fn converted<L: Clone>(properties: &Tree<L>, convert: impl Fn(&L) -> Tree<Opaque>) -> Self {
        let Ok(value) = properties.try_map::<Opaque, Infallible>(&mut |_, leaf| Ok(Some(convert(leaf))));
        Self(value.unwrap_or_default())
    }

    /// The value at some keys: null if there is none, and opaque if anything above it is.
    pub fn at(&self, keys: &[&str]) -> Value {
        keys.iter().fold(self.0.clone(), |value, key| match value {
            Tree::Leaf(_) => value,
            _ => member(&value, key),
        })
    }

    /// The plain string at some keys; `None` for any other value.
    pub fn text(&self, keys: &[&str]) -> Option<String> {
        self.at(keys).as_plain()?.as_str().map(str::to_owned)
    }

    /// The same without the settings that are [known to be harmless](is_harmless_in_targets) and have plain values.
    #[must_use]
    pub fn without_harmless_settings(&self) -> Self {
        Self(with_member(&self.0, CONFIG, without_harmless))
    }

    /// Whether the value at some keys is certainly the same as in `before`.
    pub fn matches_at(&self, keys: &[&str], before: &Self, key: &InstanceKey) -> bool {
        matches(&self.at(keys), &before.at(keys), false, key) == Some(true)
    }

    /// Whether the configuration is the one that it was, apart from new values of its credentials; `None` if that
    /// depends on an unknown value.
    pub fn matches_but_for_credentials(&self, before: &Self, key: &InstanceKey) -> Option<bool> {
        if !self.matches_at(&[PLUGIN_NAMESPACE], before, key) {
            return Some(false);
        }
        matches(&self.at(&[CONFIG]), &before.at(&[CONFIG]), true, key)
    }
}

/// The keys that lead to a setting in a target's properties, given its dotted name.
pub fn keys_of(setting: &str) -> Vec<&str> {
    std::iter::once(CONFIG).chain(setting.split('.')).collect()
}

/// A configuration without its harmless settings, and without those of the targets that it nests.
fn without_harmless(config: &Value) -> Value {
    let Some(mut members) = config.members() else { return config.clone() };
    members.retain(|(name, value)| !(is_harmless_in_targets(name) && value.as_plain().is_some()));
    with_member(&Tree::object(members.into_iter().collect()), "Targets", |targets| {
        let Some(targets_by_name) = targets.members() else { return targets.clone() };
        let nested = targets_by_name.into_iter();
        Tree::object(
            nested.map(|(name, target)| (name, with_member(&target, "Config", without_harmless))).collect(),
        )
    })
}

/// An object in which one member, if it has that, is converted.
fn with_member(object: &Value, key: &str, convert: fn(&Value) -> Value) -> Value {
    let Some(mut members) = object.members() else { return object.clone() };
    if let Some((_, value)) = members.iter_mut().find(|(name, _)| &**name == key) {
        *value = convert(value);
    }
    Tree::object(members.into_iter().collect())
}

/// The member of an object; null if it has none with this key.
fn member(value: &Value, key: &str) -> Value {
    value.child(&Segment::Key(key.into())).unwrap_or(Tree::Plain(Json::Null))
}

/// Whether two values are the same; `None` if that depends on an unknown value. With `rotates`, a secret may have any
/// new value, unless its key names a file.
fn matches(after: &Value, before: &Value, rotates: bool, key: &InstanceKey) -> Option<bool> {
    match (after, before) {
        (Tree::Plain(after), Tree::Plain(before)) => Some(same(after, before)),
        (Tree::Leaf(_) | Tree::Plain(Json::String(_)), Tree::Leaf(_)) if rotates => Some(true),
        (Tree::Leaf(Opaque::Unknown), _) => None,
        (Tree::Leaf(Opaque::Secret(after)), Tree::Leaf(Opaque::Secret(before))) => {
            Some(after.is_some() && after == before)
        }
        (Tree::Plain(plain), Tree::Leaf(Opaque::Secret(digest)))
        | (Tree::Leaf(Opaque::Secret(digest)), Tree::Plain(plain)) => {
            Some(*digest == Some(digest_of(key, plain)))
        }
        (Tree::Leaf(_), _) | (_, Tree::Leaf(_)) => Some(false),
        _ => parts_match(after, before, rotates, key),
    }
}

/// [`matches()`] for two objects or two arrays. A certain difference outweighs an unknown one.
fn parts_match(after: &Value, before: &Value, rotates: bool, key: &InstanceKey) -> Option<bool> {
    let mut results = Vec::new();
    if let (Some(now), Some(was)) = (after.members(), before.members()) {
        for name in now.iter().chain(&was).map(|(name, _)| &**name).collect::<BTreeSet<_>>() {
            let names_a_file = ["file", "path"].iter().any(|word| name.to_ascii_lowercase().contains(word));
            results.push(matches(&member(after, name), &member(before, name), rotates && !names_a_file, key));
        }
    } else {
        let items =
            |value: &Value| (0..).map_while(|at| value.child(&Segment::Index(at))).collect::<Vec<_>>();
        let now = items(after);
        let was = items(before);
        results.push(Some(!now.is_empty() && now.len() == was.len()));
        results.extend(now.iter().zip(&was).map(|(after, before)| matches(after, before, rotates, key)));
    }
    if results.contains(&Some(false)) {
        Some(false)
    } else {
        results.into_iter().try_fold(true, |_, is_match| is_match)
    }
}
