//! The secrets in a provider's response: those that are digests, and those that [`OMITTED_SECRETS`] stands in for.

use crate::{Digest, InstanceKey, Json, OMITTED_SECRETS, Path, Segment, Stored, StoredLeaf, canonical_bytes};

/// The digests that stand in for the secrets which a response leaves out, in the shape of its properties.
pub fn omitted_secrets(response: &Stored) -> Option<Stored> {
    response.child(&Segment::Key(OMITTED_SECRETS.into()))
}

/// Whether a response leaves out the value at a path, or a part of it, as a secret.
pub fn omits_secret(response: &Stored, path: &Path) -> bool {
    let Stored::Object(members) = response else { return false };
    members.get(OMITTED_SECRETS).is_some_and(|omitted| secret_part(omitted, path).is_some())
}

/// The paths of the secrets in stored properties, including those that a response leaves out.
pub fn secret_paths_of(properties: &Stored) -> Vec<Path> {
    let omitted = Path::of([OMITTED_SECRETS]);
    let mut paths = Vec::new();
    properties.for_each_leaf(&mut |path, leaf| {
        if leaf.digest().is_some() {
            // A secret digest lies below the key `OMITTED_SECRETS`, which is not part of the secret's own path.
            let skipped = usize::from(omitted.contains(path));
            paths.push(path.segments().iter().skip(skipped).cloned().collect());
        }
    });
    paths
}

/// The digest by which a reference to a response's value is compared, if that value is, contains or lies in a secret. The
/// planner and the engine must agree on it.
pub fn secret_digest_at(response: &Stored, path: &Path, key: &InstanceKey) -> Option<Digest> {
    if let Some(Stored::Leaf(leaf)) = response.at(path) {
        return leaf.digest();
    }
    // The value is not one secret by itself, so the digest covers both its returned and its omitted parts.
    let shown = secret_part(response, path);
    let omitted = omitted_secrets(response).and_then(|omitted| secret_part(&omitted, path).cloned());
    if shown.is_none() && omitted.is_none() {
        return None;
    }
    let shape = serde_json::json!({
        "path": path.to_string(),
        "shown": shown.cloned().or_else(|| response.at(path)).map(|part| part.comparable()),
        "omitted": omitted.map(|part| part.comparable()),
    });
    Some(key.digest(&canonical_bytes(&shape)))
}

/// The secret that encloses a path, or the value at it if that contains a secret.
fn secret_part<'t>(mut tree: &'t Stored, path: &Path) -> Option<&'t Stored> {
    for segment in path.segments() {
        tree = match (tree, segment) {
            (Stored::Leaf(_), _) => break,
            (Stored::Object(members), Segment::Key(name)) => members.get(name)?,
            (Stored::Array(items), segment) => items.get(segment.position()?)?,
            _ => return None,
        };
    }
    digests_in(tree).next().map(|_| tree)
}

/// Whether a [comparable](crate::Stored::comparable) value stands for a secret.
pub fn is_digest(value: &Json) -> bool {
    value.get("\0digest").is_some()
}

/// The digests of the secrets in a value.
pub fn digests_in(value: &Stored) -> impl Iterator<Item = Digest> {
    value.leaves().filter_map(StoredLeaf::digest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{StoredLeaf, digest_of};
    use serde_json::json;

    fn response(token: &str, key: &InstanceKey) -> Stored {
        let mut response = Stored::Plain(
            json!({ "tags": { "Team": "a" }, OMITTED_SECRETS: { "tags": { "Token": token } } }),
        );
        let path = Path::of([OMITTED_SECRETS, "tags", "Token"]);
        response.replace_plain(&path, |value| StoredLeaf::Digest(digest_of(key, &value)));
        response
    }

    #[test]
    fn a_value_with_an_omitted_part_is_a_secret_that_changes_with_that_part() {
        let key = InstanceKey::from_bytes([7; 32]);
        let old = response("one", &key);
        let new = response("two", &key);
        assert_eq!(secret_paths_of(&old), [Path::of(["tags", "Token"])]);
        for path in [Path::of(["tags"]), Path::of(["tags", "Token"])] {
            assert!(omits_secret(&old, &path));
            assert_ne!(secret_digest_at(&old, &path, &key), secret_digest_at(&new, &path, &key));
        }
        let public = Path::of(["tags", "Team"]);
        assert!(!omits_secret(&old, &public));
        assert_eq!(secret_digest_at(&old, &public, &key), None);
    }
}
