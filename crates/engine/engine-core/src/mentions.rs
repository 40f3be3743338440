//! Finds the objects that properties name without a reference, as a pod names its claim.
//!
//! No schema says which strings are names, so any may be. A false match keeps an object, which the next plan shows. A missed one
//! would delete an object that is in use.

use formwork_core_model::{Json, Object, Stored};
use rustc_hash::FxHashSet;

/// The members whose values describe or select objects, and name none.
const LABELS: [&str; 4] = ["labels", "matchLabels", "selector", "tags"];
/// The member that names the container of an object, and nothing inside it.
const CONTAINER: &str = "namespace";

/// The strings of some properties that count as names. Each includes the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MentionScope {
    /// The values of members.
    Members,
    /// The elements of lists.
    Elements,
    /// The parts of addresses and arguments, such as the host in a URL.
    Parts,
}

/// One way to name an object.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mention {
    /// Its whole id.
    Id(String),
    /// Its name, which other objects may have too.
    Name(String),
}

/// Whether an object that was sent these properties may name another one.
pub fn names(sent: &Stored, object: &Object) -> bool {
    let found = mentions(sent.masked(), MentionScope::Parts);
    ways_to_name(object).iter().any(|mention| found.contains(mention))
}

/// The mentions that can mean an object: its id, its `name`, and each sent value with which its id ends. The last kind
/// includes the API group of a Kubernetes CRD, by which its custom resources name it.
pub(crate) fn ways_to_name(object: &Object) -> FxHashSet<Mention> {
    let id = object.native_id.as_str();
    let sent = object.sent.masked();
    let mut ways = FxHashSet::default();
    ways.extend([Mention::Id(id.to_owned()), Mention::Name(id.to_owned())]);
    ways.extend(sent["name"].as_str().map(|name| Mention::Name(name.to_owned())));
    formwork_secret::for_each_text(&sent, &mut |text| {
        if id.strip_suffix(text).is_some_and(|start| start.ends_with(['/', ':', '.'])) {
            ways.insert(Mention::Name(text.to_owned()));
        }
    });
    ways.remove(&Mention::Name(String::new()));
    ways
}

/// The mentions in the properties of an object, apart from its own name.
pub(crate) fn mentions(mut properties: Json, scope: MentionScope) -> FxHashSet<Mention> {
    for own_name in ["/name", "/metadata/name"] {
        if let Some(name) = properties.pointer_mut(own_name) {
            *name = Json::Null;
        }
    }
    let mut found = FxHashSet::default();
    collect(&properties, scope, &mut found);
    found
}

/// Adds the mentions in a value to `found`, recursively. Labels and selectors are skipped.
fn collect(value: &Json, scope: MentionScope, found: &mut FxHashSet<Mention>) {
    match value {
        Json::String(text) => {
            found.insert(Mention::Name(text.clone()));
            if scope == MentionScope::Parts {
                collect_parts(text, found);
            }
        }
        Json::Array(elements) => {
            for element in elements {
                if scope >= MentionScope::Elements || !element.is_string() {
                    collect(element, scope, found);
                }
            }
        }
        Json::Object(members) => {
            for (key, member) in members {
                if let (CONTAINER, Json::String(id)) = (key.as_str(), member) {
                    found.insert(Mention::Id(id.clone()));
                } else if !LABELS.contains(&key.as_str()) {
                    collect(member, scope, found);
                }
            }
        }
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}

/// Adds the names that are embedded in a string, such as a URL, a `key=value` argument or a DNS name.
fn collect_parts(text: &str, found: &mut FxHashSet<Mention>) {
    let is_separator = |character: char| !character.is_alphanumeric() && !"-_.".contains(character);
    for word in text.split_whitespace() {
        // The other words of a longer text may be prose.
        let is_address = word == text.trim() || word.contains("://") || word.contains('=');
        for part in word.split(is_separator) {
            if is_address {
                found.insert(Mention::Name(part.to_owned()));
            }
            // The host `db.shop.svc` is the object `db` in `shop`.
            let mut labels = part.split('.');
            if let (Some(name), Some(container)) = (labels.next(), labels.next()) {
                found.insert(Mention::Id(format!("{container}/{name}")));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn object(id: &str, sent: &Json) -> Object {
        let object = json!({
            "native_id": id, "type_name": "T", "target": {"name": "", "revision": 0}, "deletion_policy": "delete",
            "sent": {"p": sent}, "echo": {"p": sent}, "certainty": "certain",
        });
        serde_json::from_value(object).expect("an object")
    }

    #[test]
    fn an_object_is_named_by_a_value_an_address_or_an_argument() {
        let db = object("shop/db", &json!({"metadata": {"name": "db", "namespace": "shop"}}));
        let is_named = |properties: Json| names(&properties.into(), &db);
        assert!(is_named(json!({"volumes": [{"claim": {"claimName": "db"}}]})));
        assert!(is_named(json!({"url": "postgres://db:5432/orders"})));
        assert!(is_named(json!({"args": ["--certificate=shop/db"]})));
        assert!(is_named(json!({"config": "host: db.shop.svc\nport: 1"})));
        assert!(!is_named(json!({"metadata": {"name": "db", "namespace": "db", "labels": {"app": "db"}}})));
        assert!(!is_named(json!({"description": "the db of the shop", "claimName": "db-2"})));
    }

    #[test]
    fn an_object_names_its_namespace_and_the_definition_of_its_kind() {
        let cart =
            json!({"apiVersion": "shop.test/v1", "metadata": {"name": "a", "namespace": "shop"}}).into();
        let definition = |group: &str| object(&format!("carts.{group}"), &json!({"spec": {"group": group}}));
        assert!(names(&cart, &object("shop", &json!({"metadata": {"name": "shop"}}))));
        assert!(names(&cart, &definition("shop.test")));
        assert!(!names(&cart, &definition("other.test")));
    }
}
