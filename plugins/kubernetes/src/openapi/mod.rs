//! The OpenAPI documents of Kubernetes, in version 2 or 3: the kinds that clients write, and their schemas.

mod fetch;
mod inline;
mod rows;

pub use fetch::{Fetched, fetch};
pub use rows::Rows;

use crate::object::{items, join_version, text};
use formwork_core_model::Json;
use serde_json::Map;
use std::collections::BTreeMap;

/// Kinds that only the components of a cluster write.
const SYSTEM_KINDS: &str = "CSINode CSIStorageCapacity CertificateSigningRequest ControllerRevision Event IPAddress \
    Node ResourceSlice VolumeAttachment";
/// An API version whose only kind is also in a later one.
const SUPERSEDED: &str = "autoscaling/v1";
/// How the names of Kubernetes' own schemas begin.
const OWN_SCHEMAS: [&str; 3] = ["io.k8s.api.", "io.k8s.apiextensions-apiserver.", "io.k8s.kube-aggregator."];
/// The key under which an operation or a schema names its kind.
const KIND_KEY: &str = "x-kubernetes-group-version-kind";

/// The kinds and schemas of some documents.
#[derive(Debug, Default)]
pub struct OpenApi {
    /// By API version and kind.
    kinds: BTreeMap<(String, String), ServedKind>,
    schemas: Map<String, Json>,
}

/// A kind that can be created, patched, deleted and listed.
#[derive(Debug)]
pub(crate) struct ServedKind {
    pub(crate) api_version: String,
    pub(crate) kind: String,
    plural: String,
    pub(crate) namespaced: bool,
    /// The name of its schema.
    schema: String,
}

impl OpenApi {
    /// Adds a document. Of two schemas with one name, the first stays.
    pub fn add(&mut self, mut document: Json) {
        let place = if document["definitions"].is_object() { "/definitions" } else { "/components/schemas" };
        let Some(Json::Object(schemas)) = document.pointer_mut(place).map(Json::take) else { return };
        // The name of each kind's schema.
        let mut names = BTreeMap::new();
        for (name, schema) in &schemas {
            names.extend(items(&schema[KIND_KEY]).iter().map(|kind| (identity(kind), name)));
        }
        let paths = &document["paths"];
        // A kind counts if its objects can be patched and deleted, and its collection allows creating and listing.
        for (path, object) in members(paths) {
            let Some(collection) = path.strip_suffix("/{name}") else { continue };
            let operations = [&object["delete"], &paths[collection]["post"], &paths[collection]["get"]];
            let key = identity(&object["patch"][KIND_KEY]);
            if !operations.iter().all(|operation| operation.is_object()) {
                continue;
            }
            let Some(schema) = names.get(&key) else {
                continue;
            };
            let served = ServedKind {
                api_version: key.0.clone(),
                kind: key.1.clone(),
                plural: collection.rsplit('/').next().unwrap_or_default().to_owned(),
                namespaced: collection.contains("/{namespace}/"),
                schema: (*schema).clone(),
            };
            if !served.is_left_out() {
                self.kinds.entry(key).or_insert(served);
            }
        }
        for (name, schema) in schemas {
            self.schemas.entry(name).or_insert(schema);
        }
    }

    pub(crate) fn kinds(&self) -> impl Iterator<Item = &ServedKind> {
        self.kinds.values()
    }

    /// The kinds that a discovery document lists as writable, and that no document describes.
    fn undescribed(&self, api_version: &str, discovery: &Json) -> Vec<String> {
        let is_writable = |resource: &&Json| {
            let has = |verb: &str| items(&resource["verbs"]).iter().any(|listed| listed == verb);
            ["create", "patch", "delete", "list"].into_iter().all(has)
        };
        let listed = items(&discovery["resources"]).iter().filter(is_writable);
        let mut kinds: Vec<String> = listed.map(|resource| text(&resource["kind"]).to_owned()).collect();
        kinds.retain(|kind| {
            !is_system_kind(api_version, kind)
                && !self.kinds.contains_key(&(api_version.to_owned(), kind.clone()))
        });
        kinds
    }

    /// The schema of a name; null if there is none.
    fn schema(&self, name: &str) -> &Json {
        self.schemas.get(name).unwrap_or(&Json::Null)
    }
}

impl ServedKind {
    /// Whether Kubernetes itself defines it, rather than a CRD or an aggregated API.
    fn is_own(&self) -> bool {
        OWN_SCHEMAS.iter().any(|prefix| self.schema.starts_with(prefix))
    }

    /// Whether it is a built-in kind that users do not declare.
    fn is_left_out(&self) -> bool {
        self.is_own() && is_system_kind(&self.api_version, &self.kind)
    }

    /// Whether it is Kubernetes' own, and neither alpha nor beta.
    pub(crate) fn is_stable(&self) -> bool {
        let version = self.api_version.rsplit('/').next().and_then(|last| last.strip_prefix('v'));
        self.is_own() && version.is_some_and(|number| number.parse::<u8>().is_ok())
    }
}

/// Whether only the cluster's components write a kind, or a later API version supersedes it.
fn is_system_kind(api_version: &str, kind: &str) -> bool {
    api_version == SUPERSEDED || SYSTEM_KINDS.split_whitespace().any(|name| name == kind)
}

/// The API version and the kind of a `{group, version, kind}`.
fn identity(kind: &Json) -> (String, String) {
    (join_version(text(&kind["group"]), text(&kind["version"])), text(&kind["kind"]).to_owned())
}

/// The name of the schema that another refers to. Version 3 wraps references in `allOf`.
fn referred(schema: &Json) -> Option<&str> {
    schema["$ref"].as_str().or(schema["allOf"][0]["$ref"].as_str())?.rsplit('/').next()
}

/// Whether a schema's name is that of a quantity, which is known by nothing else.
fn is_quantity(name: &str) -> bool {
    name.ends_with(".resource.Quantity")
}

fn members(value: &Json) -> impl Iterator<Item = (&String, &Json)> {
    value.as_object().into_iter().flat_map(Map::iter)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_served_kind_without_a_schema_is_named() {
        let kind = json!({ "group": "a.example", "version": "v1", "kind": "Widget" });
        let mut api = OpenApi::default();
        api.add(json!({
            "definitions": { "example.a.v1.Widget": { KIND_KEY: [kind] } },
            "paths": {
                "/apis/a.example/v1/widgets": { "get": {}, "post": {} },
                "/apis/a.example/v1/widgets/{name}": { "delete": {}, "patch": { KIND_KEY: kind } },
            },
        }));
        let verbs = ["create", "patch", "delete", "list"];
        let discovery = json!({ "resources": [
            { "kind": "Widget", "verbs": verbs },
            { "kind": "Gadget", "verbs": verbs },
            { "kind": "Scale", "verbs": ["get", "patch"] },
        ] });
        assert_eq!(api.undescribed("a.example/v1", &discovery), ["Gadget"]);
    }
}
