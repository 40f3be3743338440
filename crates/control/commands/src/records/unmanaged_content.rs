//! Tells the free-form content of an unmanaged object from the properties that identify and describe it.
//!
//! Nobody has said which of such an object's values are secret, so a property is content unless it is known to be harmless.

use super::unmanaged::UnmanagedDoc;
use formwork_core_model::json::any_string;
use formwork_core_model::reserved::{TARGET_ADDRESS, UNDECLARABLE};
use formwork_core_model::setting_names::holds_content;
use formwork_core_model::{
    ContentHint, InstanceKey, Json, Path, Segment, Stored, StoredLeaf, Tree, credentials, digest_of,
    secret_paths_of, with_value,
};
use formwork_services::query::Tags;
use std::convert::Infallible;

/// The length of the longest string that counts as a name, in bytes.
const MAX_NAME_BYTES: usize = 512;

/// Replaces each content of a record by its digest, so that it is shown like a secret, and not as empty. The checksums and sizes
/// of a private content are removed.
pub fn withhold_content(doc: &mut UnmanagedDoc, hints: &[ContentHint], key: &InstanceKey) {
    for path in content_paths(&doc.properties, hints) {
        let (Some(value), Some(Segment::Key(name))) = (doc.properties.at(&path), path.segments().first())
        else {
            continue;
        };
        let secrets = secret_paths_of(&value).into_iter().map(|secret| path.join(&secret));
        doc.withheld.entry(name.to_string()).or_default().extend(secrets);
        let digest = StoredLeaf::Digest(digest_of(key, &value.comparable()));
        doc.properties = with_value(&doc.properties, &path, Some(Stored::Leaf(digest)));
    }
    let private: Vec<_> = hints.iter().filter(|hint| hint.is_private(&doc.properties)).collect();
    for name in private.into_iter().flat_map(ContentHint::derived_keys) {
        doc.properties = with_value(&doc.properties, &Path::of([name.as_str()]), None);
    }
}

/// The paths of the contents in an object's properties. Each is a whole property, or a tag that looks like a credential:
/// queries need the other tags.
pub fn content_paths<L: Clone>(properties: &Tree<L>, hints: &[ContentHint]) -> Vec<Path> {
    let credentials = credentials::in_object(properties);
    let mut paths = Vec::new();
    for (name, value) in properties.members().unwrap_or_default() {
        let path = Path::of([&*name]);
        let mut own_credentials = credentials.iter().filter(|credential| path.contains(credential));
        if Tags::PROPERTIES.contains(&&*name) {
            paths.extend(own_credentials.cloned());
            continue;
        }
        let literals = without_leaves(&value);
        let is_content = holds_content(&name)
            || hints.iter().any(|hint| hint.property_paths().contains(&path))
            || own_credentials.next().is_some()
            || !is_names(&literals);
        if is_content && has_text(&literals) && ![TARGET_ADDRESS, UNDECLARABLE].contains(&&*name) {
            paths.push(path);
        }
    }
    paths
}

fn without_leaves<L: Clone>(value: &Tree<L>) -> Json {
    let Ok(literals) = value.try_map::<(), Infallible>(&mut |_, _| Ok(None));
    literals.and_then(Tree::into_plain).unwrap_or_default()
}

/// Whether a value is a scalar or a list of scalars, and none of those is a document or an assignment.
fn is_names(value: &Json) -> bool {
    match value {
        Json::String(text) => text.len() <= MAX_NAME_BYTES && !text.contains(['\n', '=', '{']),
        Json::Array(items) => items.iter().all(is_names),
        Json::Object(_) => false,
        _ => true,
    }
}

fn has_text(value: &Json) -> bool {
    any_string(value, &|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn names_numbers_and_tags_are_no_content() {
        let properties = json!({
            "name": "fn", "arn": "arn:aws:lambda:eu:1:function:fn", "memory": 128, "subnets": ["a", "b"], "layers": [],
            "content_type": "text/plain", "description": "", "tags": { "team": "web", "password": "sunshine" },
            "environment": [{ "variables": { "TABLE": "orders" } }], "value": "word", "user_data_base64": "YQ",
            "policy": "{}", "admin_password": "sunshine",
        });
        let paths = content_paths(&Stored::Plain(properties), &[]);
        let paths: Vec<String> = paths.iter().map(ToString::to_string).collect();
        assert_eq!(
            paths,
            ["tags.password", "environment", "value", "user_data_base64", "policy", "admin_password"]
        );
    }
}
