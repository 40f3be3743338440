//! Recognises secrets that have left their paths, by their digests: those of a list element that has moved, and those of an
//! object that has another id.
//!
//! A value counts only under the keys that it had. Elsewhere it is equal by chance, as a role's name and a weak password are.
//!
//! In this file, `places` are secret places.

use crate::secrets::to_digests::SecretPlaces;
use formwork_core_model::{Digest, InstanceKey, Json, Path, Segment, Stored, digest_of};
use std::collections::{BTreeMap, BTreeSet};

/// The digests of secrets, by their paths without indices.
#[derive(Clone, Debug, Default)]
pub(crate) struct DigestsByKeys(BTreeMap<Path, BTreeSet<Digest>>);

impl DigestsByKeys {
    pub(crate) fn add(&mut self, path: &Path, digest: Digest) {
        self.0.entry(keys_of(path)).or_default().insert(digest);
    }

    /// The values that have one of the digests, with their paths.
    pub(crate) fn find<'v>(&self, properties: &'v Json, key: &InstanceKey) -> Vec<(Path, &'v Json)> {
        let mut found = Vec::new();
        for (keys, digests) in &self.0 {
            let values = values_under(properties, keys).into_iter();
            found.extend(values.filter(|(_, value)| digests.contains(&digest_of(key, value))));
        }
        found
    }
}

/// Moves the places of the secrets in lists to where a read has them. `echo` is the response to the last write.
///
/// An observation and a guard's read both call this, so that their fingerprints agree.
pub(crate) fn follow_moved(echo: &Stored, properties: &Json, key: &InstanceKey, places: &mut SecretPlaces) {
    // Only secrets inside lists can move.
    let mut listed = DigestsByKeys::default();
    echo.for_each_leaf(&mut |path, leaf| {
        if let Some(digest) = leaf.digest()
            && keys_of(path) != *path
        {
            listed.add(path, digest);
        }
    });
    let mut moved = listed.find(properties, key);
    moved.retain(|(path, _)| !places.contains(path));
    if moved.is_empty() {
        return;
    }
    // A value that the last response had in the clear under the same keys is public, even if it equals a secret.
    let shown = echo.masked();
    let is_public =
        |path: &Path, value: &Json| values_under(&shown, &keys_of(path)).iter().any(|(_, old)| *old == value);
    moved.retain(|(path, value)| !is_public(path, value));
    for (path, _) in moved {
        // A public value that has taken the secret's place must not look changed.
        places.retain(|place| {
            keys_of(place) != keys_of(&path)
                || !place.get(properties).is_some_and(|value| is_public(place, value))
        });
        places.insert(path);
    }
}

/// A path without its list indices.
fn keys_of(path: &Path) -> Path {
    path.segments().iter().filter(|segment| matches!(segment, Segment::Key(_))).cloned().collect()
}

/// The values that a path without indices leads to, in every element of the lists on its way and at its end.
fn values_under<'v>(properties: &'v Json, keys: &Path) -> Vec<(Path, &'v Json)> {
    let mut found = Vec::new();
    let mut pending = vec![(Path::root(), properties, keys.segments())];
    while let Some((path, value, rest)) = pending.pop() {
        for (index, item) in value.as_array().into_iter().flatten().enumerate() {
            pending.push((path.index(index), item, rest));
        }
        match rest {
            [] => found.push((path, value)),
            [Segment::Key(name), rest @ ..] => {
                pending.extend(value.get(&**name).map(|member| (path.key(name.clone()), member, rest)));
            }
            [Segment::Index(_), ..] => {}
        }
    }
    found
}
