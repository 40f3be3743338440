//! Adds a digest for each secret that redacted properties leave out. From those Formwork sees
//! that a secret has changed, and that a missing attribute is secret and not null.

use super::Value;
use super::paths::SecretPatterns;
use super::properties::{View, render};
use crate::schema::Block;
use formwork_model::{CHANGED_SECRETS, Json, OMITTED_SECRETS, Path, Segment, canonical_bytes, sha256_hex};
use serde_json::Map;

/// The redacted properties of a state, with the digests of its secrets.
pub(crate) fn redacted(block: &Block, state: &Value, hidden: &SecretPatterns) -> Json {
    let mut properties = render(block, state, hidden, View::Redacted).json;
    let secret_digests = secret_digests(block, state, hidden);
    // An empty object says that nothing is left out, although secrets were declared.
    if (!secret_digests.is_null() || !hidden.is_empty())
        && let Some(members) = properties.as_object_mut()
    {
        members.insert(
            OMITTED_SECRETS.to_owned(),
            if secret_digests.is_null() { Map::new().into() } else { secret_digests },
        );
    }
    properties
}

/// Lists in `properties` the secrets that differ from those of the stored state. It is needed if an object's last
/// response was recorded by an earlier release of Formwork, and so has no secret digests to compare with.
pub(crate) fn report_changes(block: &Block, stored: &Value, hidden: &SecretPatterns, properties: &mut Json) {
    if let Some(changed) = changed(&secret_digests(block, stored, hidden), &properties[OMITTED_SECRETS]) {
        properties[CHANGED_SECRETS] = changed;
    }
}

/// Compares two trees of secret digests. The result has `true` for each changed secret, and `false` for each removed one;
/// `None` if there is neither.
fn changed(before: &Json, now: &Json) -> Option<Json> {
    match before {
        Json::Null => None,
        Json::Object(members) => {
            let members = members
                .iter()
                .filter_map(|(name, member)| Some((name.clone(), changed(member, &now[name])?)));
            Some(members.collect::<Map<_, _>>()).filter(|members| !members.is_empty()).map(Json::Object)
        }
        _ => (before != now).then(|| Json::Bool(!now.is_null())),
    }
}

/// The digest of each secret at its path; null if there are none. A secret that only the provider sets has no digest:
/// its change is not drift, and the schema says that it is secret.
fn secret_digests(block: &Block, state: &Value, hidden: &SecretPatterns) -> Json {
    let whole = render(block, state, hidden, View::Unredacted);
    let is_generated = |path: &&Path| match path.segments() {
        [Segment::Key(name)] => block
            .attributes
            .get(&**name)
            .is_some_and(|found| found.is_secret() && !found.required && !found.optional),
        _ => false,
    };
    let mut secret_digests = Json::Null;
    for path in whole.secret_paths.iter().filter(|path| !is_generated(path)) {
        if let Some(secret) = path.get(&whole.json) {
            *place(&mut secret_digests, path) = sha256_hex(&canonical_bytes(secret)).into();
        }
    }
    secret_digests
}

/// The value at a path, with the objects and lists on its way created.
fn place<'j>(mut value: &'j mut Json, path: &Path) -> &'j mut Json {
    for segment in path.segments() {
        value = match segment {
            Segment::Key(name) => &mut value[&**name],
            Segment::Index(index) => {
                let mut items = match value.take() {
                    Json::Array(items) => items,
                    _ => Vec::new(),
                };
                items.resize(items.len().max(index + 1), Json::Null);
                *value = Json::Array(items);
                &mut value[*index]
            }
        };
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_changed_secret_is_named_up_to_its_first_list() {
        let mut before = Json::Null;
        for path in
            [Path::of(["tags", "Token"]), Path::of(["user"]).index(1).key("password"), Path::of(["key"])]
        {
            *place(&mut before, &path) = "old".into();
        }
        assert_eq!(before["user"], json!([null, { "password": "old" }]));
        assert_eq!(changed(&before, &before), None);
        let now = json!({ "user": [null, { "password": "new" }], "key": "old" });
        assert_eq!(changed(&before, &now), Some(json!({ "tags": { "Token": false }, "user": true })));
    }
}
