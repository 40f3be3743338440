//! The declared properties that name an object. A declaration with the same values means the same object, whatever its
//! label is.
//!
//! The *native id* is the provider's id of an object. A place key, such as a region, says only where an object is.

use formwork_core_model::{
    Json, LookupRule, Object, Path, Stored, StoredLeaf, TypeCapabilities, TypeRules, canonical,
};
use formwork_rules::{ends_id, is_in_id, is_place_key, without_id_suffix};

/// The member of an identity with the account of the target.
const ACCOUNT: &str = "account_id";

/// The properties that name an object, with their values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectName {
    /// The properties, sorted.
    pub paths: Vec<Path>,
    /// Their values, as [`values_at`](Self::values_at) writes them.
    pub values: String,
    /// Whether no other object of the type in the same place can have them. A provider's `id` may be unique only within
    /// a parent.
    pub is_unique: bool,
}

impl ObjectName {
    /// The name of an object; `None` if its provider chose its id.
    pub fn from_object(rules: &dyn TypeRules, object: &Object) -> Option<Self> {
        let id = object.native_id.as_str();
        // Use the unique properties that the type declares. Otherwise infer the naming properties from the id.
        let (mut paths, is_unique) = match (unique_paths(rules.capabilities()), without_id_suffix(id)) {
            (unique @ [_, ..], _) => (unique.to_vec(), true),
            _ if !rules.abilities().plans => (identifying(rules, object)?, true),
            (_, Some(id)) => {
                (spelling(id, &strings(&object.sent)).or_else(|| joined(id, &object.sent))?, false)
            }
            (_, None) => of_identity(object)?,
        };
        paths.sort_unstable();
        paths.dedup();
        let sent = |path: &Path| Some(object.sent.at(path).map_or(Json::Null, |value| value.comparable()));
        Some(Self { values: Self::values_at(&paths, sent)?, paths, is_unique })
    }

    /// The values at some paths as one text; `None` if one is not known or none is set.
    pub fn values_at(paths: &[Path], value: impl Fn(&Path) -> Option<Json>) -> Option<String> {
        let values: Vec<Json> = paths.iter().map(value).collect::<Option<_>>()?;
        let is_set = values.iter().any(|value| !value.is_null());
        is_set.then(|| canonical(&Json::Array(values)))
    }
}

/// The properties that no two objects of a type share.
pub(crate) fn unique_paths(capabilities: &TypeCapabilities) -> &[Path] {
    match &capabilities.lookup {
        LookupRule::ByNativeId(path) => std::slice::from_ref(path),
        LookupRule::ByUnique(paths) => paths,
        LookupRule::Token | LookupRule::None => &[],
    }
}

/// The properties that make up a native id such as `namespace/name`, if it ends with the type's identifier.
fn identifying(rules: &dyn TypeRules, object: &Object) -> Option<Vec<Path>> {
    let id = object.native_id.as_str();
    let sent = |path: &Path| object.sent.at(path).map_or(Json::Null, |value| value.comparable());
    if !ends_id(sent(rules.identity().first()?).as_str()?, id) {
        return None;
    }
    // An unset parent is the default one, which is a part of the name too.
    let is_part = |path: &&Path| match sent(path) {
        Json::String(value) => is_in_id(&value, id),
        other => other.is_null(),
    };
    let paths = rules.identity().iter().filter(is_part).cloned();
    Some(paths.chain(parts_of(id, &strings(&object.sent))).collect())
}

/// The properties that make up a provider's identity, if the provider chose no part of it, and whether they have
/// all of its parts.
fn of_identity(object: &Object) -> Option<(Vec<Path>, bool)> {
    let identity: serde_json::Map<String, Json> = serde_json::from_str(object.native_id.as_str()).ok()?;
    let sent = strings(&object.sent);
    let mut paths = Vec::new();
    let mut parents = Vec::new();
    let mut is_whole = true;
    for (key, value) in &identity {
        let path = Path::of([key.as_str()]);
        if object.sent.at(&path).is_some_and(|sent| sent.comparable() == *value) {
            paths.push(path);
        } else if is_place_key(key) || key == ACCOUNT && object.echo.at(&path).is_none() {
            // It comes from the target.
        } else if object.echo.at(&path).is_some() {
            paths.extend(spelling(value.as_str()?, &sent)?);
        } else {
            // A type may declare its parent by one id, of which the identity has the parts.
            let part = value.as_str().unwrap_or_default();
            let holders = sent.iter().filter(|(_, text)| *text != part && is_in_id(part, text));
            parents.extend(holders.map(|(key, _)| Path::of([*key])));
            is_whole = false;
        }
    }
    let names_more_than_a_place = paths.iter().any(|path| !is_place_key(&path.to_string()));
    paths.extend(parents);
    names_more_than_a_place.then_some((paths, is_whole))
}

/// The properties that occur in a text such as a URL, if it ends with one of them.
fn spelling(text: &str, sent: &[(&str, &str)]) -> Option<Vec<Path>> {
    let is_named = sent.iter().any(|(key, value)| !is_place_key(key) && ends_id(value, text));
    is_named.then(|| parts_of(text, sent))
}

/// The string properties of an id that is nothing but declared values joined by `_`, as that of a grant is. The elements
/// of lists are in the id but not in the name, since two objects whose lists differ may still overlap.
fn joined(id: &str, sent: &Stored) -> Option<Vec<Path>> {
    /// The rest of an id that starts with a value.
    fn after<'a>(id: &'a str, value: &str) -> Option<&'a str> {
        if value.is_empty() {
            return None;
        }
        let rest = id.strip_prefix(value)?;
        if rest.is_empty() { Some(rest) } else { rest.strip_prefix('_') }
    }
    let named = strings(sent);
    named.iter().find(|(_, value)| after(id, value).is_some())?;
    let all = sent.comparable();
    let elements = all.as_object()?.values().filter_map(Json::as_array).flatten().filter_map(Json::as_str);
    let values: Vec<&str> = named.iter().map(|(_, value)| *value).chain(elements).collect();
    // Consume the id from the left, taking the longest declared value that fits each time.
    let mut rest = id;
    let mut parts = Vec::new();
    while !rest.is_empty() {
        let splits = values.iter().filter_map(|value| Some((*value, after(rest, value)?)));
        let (part, next) = splits.max_by_key(|(value, _)| value.len())?;
        parts.push(part);
        rest = next;
    }
    let paths: Vec<Path> =
        named.iter().filter(|(_, value)| parts.contains(value)).map(|(key, _)| Path::of([*key])).collect();
    (paths.len() > 1).then_some(paths)
}

/// A value that may be a file's path, without the `.`, `..` and doubled slashes that only respell it.
pub fn with_plain_path(value: Json) -> Json {
    let Some(text) = value.as_str().filter(|text| text.contains('/')) else { return value };
    let mut parts: Vec<&str> = Vec::new();
    for part in text.split('/').filter(|part| !["", "."].contains(part)) {
        if part == ".." && parts.last().is_some_and(|last| *last != "..") {
            parts.pop();
        } else {
            parts.push(part);
        }
    }
    let [start, end] = [text.starts_with('/'), text.ends_with('/')].map(|has| if has { "/" } else { "" });
    Json::String(format!("{start}{}{end}", parts.join("/")))
}

/// The paths of the string properties whose values are parts of the id `text`.
fn parts_of(text: &str, sent: &[(&str, &str)]) -> Vec<Path> {
    sent.iter().filter(|(_, value)| is_in_id(value, text)).map(|(key, _)| Path::of([*key])).collect()
}

/// The properties that are strings and not secret. They are borrowed, because they may be large.
fn strings(properties: &Stored) -> Vec<(&str, &str)> {
    fn text(value: &Stored) -> Option<&str> {
        match value {
            Stored::Plain(value) | Stored::Leaf(StoredLeaf::Resolved { sent: value, .. }) => value.as_str(),
            _ => None,
        }
    }
    match properties {
        Stored::Plain(Json::Object(members)) => {
            members.iter().filter_map(|(key, value)| Some((key.as_str(), value.as_str()?))).collect()
        }
        Stored::Object(members) => {
            members.iter().filter_map(|(key, value)| Some((&**key, text(value)?))).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{
        Certainty, DeletionPolicy, Schema, TargetRev, TypeAbilities, TypeCapabilities,
    };
    use serde_json::json;
    use std::sync::Arc;

    /// A type with these identifying paths. Without any, its provider plans.
    struct Rules(Arc<Schema>, TypeCapabilities, Vec<Path>);

    impl TypeRules for Rules {
        fn schema(&self) -> &Arc<Schema> {
            &self.0
        }

        fn capabilities(&self) -> &TypeCapabilities {
            &self.1
        }

        fn abilities(&self) -> TypeAbilities {
            if self.2.is_empty() { TypeAbilities::default().with_plans() } else { TypeAbilities::default() }
        }

        fn identity(&self) -> &[Path] {
            &self.2
        }
    }

    /// The paths of the name of an object whose provider added `outputs`.
    fn name(identity: &[Path], native_id: &str, sent: &Json, outputs: &Json) -> Option<String> {
        let schema = Schema { type_name: "T".into(), doc: "".into(), properties: indexmap::IndexMap::new() };
        let rules = Rules(Arc::new(schema), TypeCapabilities::of_plugin(), identity.to_vec());
        let echo = [sent, outputs].into_iter().filter_map(Json::as_object).flat_map(Clone::clone).collect();
        let object = Object {
            native_id: native_id.into(),
            type_name: "T".into(),
            target: TargetRev::default(),
            deletion_policy: DeletionPolicy::Delete,
            sent: sent.clone().into(),
            echo: Json::Object(echo).into(),
            observed: None,
            drifted_since: None,
            kept_marks: std::collections::BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        };
        let paths = ObjectName::from_object(&rules, &object)?.paths;
        Some(paths.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn an_identity_names_an_object_only_if_the_provider_chose_no_part_of_it() {
        let sent = json!({ "bucket": "site", "key": "a.html", "content": "x" });
        let of = |identity: Json| name(&[], &identity.to_string(), &sent, &identity_outputs(&identity));
        let page = json!({ "account_id": "1", "bucket": "site", "key": "a.html", "region": "eu" });
        assert_eq!(of(page).as_deref(), Some("bucket key"));
        assert_eq!(of(json!({ "url": "https://sqs/1/site" })).as_deref(), Some("bucket"));
        assert_eq!(of(json!({ "bucket": "site", "id": "rule-17" })), None);
        assert_eq!(of(json!({ "account_id": "1", "region": "eu" })), None);
    }

    #[test]
    fn a_name_includes_the_id_of_the_parent_that_its_identity_spells_out() {
        let sent = json!({ "name": "office", "server_id": "/groups/dev/servers/db", "start": "10.0.0.1" });
        let identity = json!({ "name": "office", "resource_group_name": "dev", "server_name": "db" });
        assert_eq!(name(&[], &identity.to_string(), &sent, &Json::Null).as_deref(), Some("name server_id"));
    }

    fn identity_outputs(identity: &Json) -> Json {
        let members = identity.as_object().into_iter().flatten().filter(|(key, _)| *key != "account_id");
        Json::Object(members.map(|(key, value)| (key.clone(), value.clone())).collect())
    }

    #[test]
    fn an_id_names_an_object_only_if_it_ends_with_a_declared_value() {
        let sent = json!({ "database": "shop", "name": "sales", "owner": "app" });
        let of = |native_id| name(&[], native_id, &sent, &Json::Null);
        assert_eq!(of("shop.sales~0123abcd").as_deref(), Some("database name"));
        assert_eq!(["shop/17~0123abcd", "none~0123abcd", "~0123abcd"].map(of), [None, None, None]);
    }

    #[test]
    fn an_id_of_joined_values_names_an_object_without_its_lists() {
        let sent = json!({ "role": "app_ro", "schema": "app", "objects": ["a", "b"], "note": "x" });
        let of = |native_id| name(&[], native_id, &sent, &Json::Null);
        assert_eq!(of("app_ro_app_b_a~0123abcd").as_deref(), Some("role schema"));
        assert_eq!(["app_ro_app_17~0123abcd", "app_a~0123abcd"].map(of), [None, None]);
    }

    #[test]
    fn a_custom_resource_is_named_by_its_kind_too() {
        let identity = [Path::of(["metadata", "name"]), Path::of(["metadata", "namespace"])];
        let sent = json!({ "apiVersion": "a.test/v1", "kind": "Box", "metadata": { "name": "one" } });
        let of = |native_id| name(&identity, native_id, &sent, &Json::Null);
        let all = "apiVersion kind metadata.name metadata.namespace";
        assert_eq!(of("a.test/v1/Box/default/one").as_deref(), Some(all));
        assert_eq!(of("box-17"), None);
    }
}
