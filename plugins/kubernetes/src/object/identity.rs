//! Resource types and native ids: `name`, `namespace/name`, or `apiVersion/kind/namespace/name` for a custom resource.

use super::text;
use crate::failure::{Cause, Failure};
use crate::kinds::{self, CUSTOM_RESOURCE, Kind};
use formwork_core_model::{Json, NativeId, TypeName};
use std::fmt;

/// A resource type of the plugin.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Type {
    BuiltIn(&'static Kind),
    Custom,
}

impl Type {
    /// Looks a type up by its name, such as `K8S::Apps::Deployment`.
    pub(crate) fn named(name: &TypeName) -> Result<Self, Failure> {
        match kinds::by_type(name.as_str()) {
            Some(kind) => Ok(Self::BuiltIn(kind)),
            None if name.as_str() == CUSTOM_RESOURCE => Ok(Self::Custom),
            None => Err(Failure::new(Cause::Invalid, format!("the plugin has no type `{name}`"))),
        }
    }
}

/// The kind, namespace and name that identify an object in a cluster.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    pub(crate) of: Type,
    pub(crate) api_version: String,
    pub(crate) kind: String,
    /// Empty for an object outside namespaces.
    pub(crate) namespace: String,
    pub(crate) name: String,
}

impl Identity {
    pub(crate) fn built_in(kind: &'static Kind, namespace: &str, name: &str) -> Self {
        Self { of: Type::BuiltIn(kind), ..Self::new(kind.api_version, kind.kind, namespace, name) }
    }

    /// The identity of an object of any kind.
    pub(crate) fn new(api_version: &str, kind: &str, namespace: &str, name: &str) -> Self {
        let [api_version, kind, namespace, name] = [api_version, kind, namespace, name].map(str::to_owned);
        Self { of: Type::Custom, api_version, kind, namespace, name }
    }

    /// The identity that a manifest gives its object, with an empty text for each part that it lacks.
    pub(crate) fn from_manifest(manifest: &Json) -> Self {
        let [namespace, name] = ["namespace", "name"].map(|field| text(&manifest["metadata"][field]));
        Self::new(text(&manifest["apiVersion"]), text(&manifest["kind"]), namespace, name)
    }

    /// Parses the native id of an object of a type.
    pub(crate) fn parse(of: Type, id: &NativeId) -> Result<Self, Failure> {
        let parts: Vec<&str> = id.as_str().split('/').collect();
        let identity = match (of, &parts[..]) {
            (Type::BuiltIn(kind), [name]) if !kind.namespaced => Some(Self::built_in(kind, "", name)),
            (Type::BuiltIn(kind), [namespace, name]) if kind.namespaced && !namespace.is_empty() => {
                Some(Self::built_in(kind, namespace, name))
            }
            (Type::Custom, [api_version @ .., kind, namespace, name]) => {
                Some(Self::new(&api_version.join("/"), kind, namespace, name))
            }
            _ => None,
        };
        identity.filter(|identity| identity.check().is_ok()).ok_or_else(|| {
            let form = match of {
                Type::BuiltIn(kind) if kind.namespaced => "NAMESPACE/NAME",
                Type::BuiltIn(_) => "NAME",
                Type::Custom => "API-VERSION/KIND/NAMESPACE/NAME",
            };
            Failure::new(Cause::Invalid, format!("the id `{id}` does not have the form {form}"))
        })
    }

    /// Rejects a part that would change the meaning of a URL or an id. The server checks the rest.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        let is_segment = |text: &str| !matches!(text, "" | "." | "..") && !text.contains(['/', '%']);
        let (group, version) = self.api_version.split_once('/').unwrap_or(("core", &self.api_version));
        let checks = [
            ("apiVersion", &self.api_version, is_segment(group) && is_segment(version)),
            ("kind", &self.kind, is_segment(&self.kind)),
            ("metadata.name", &self.name, is_segment(&self.name)),
            ("metadata.namespace", &self.namespace, self.namespace.is_empty() || is_segment(&self.namespace)),
        ];
        match checks.into_iter().find(|(_, _, is_valid)| !is_valid) {
            None => Ok(()),
            Some((field, value, _)) if value.is_empty() => {
                Err(Failure::invalid(field, format!("`{field}` must be a string that is not empty")))
            }
            Some((field, value, _)) => {
                Err(Failure::invalid(field, format!("`{value}` is not a valid `{field}`")))
            }
        }
    }

    /// Rejects a namespace for an object that has none. The server would ignore it, so one object could be adopted
    /// under many ids, and the delete of one would remove the object of another.
    pub(crate) fn check_scope(&self, live: &Json) -> Result<(), Failure> {
        if self.namespace.is_empty() || live["metadata"]["namespace"].is_string() {
            return Ok(());
        }
        let message = format!(
            "the kind `{}` has no namespaces; remove `{}` from the id, or in a source add the rule \
             `remove {{ \"metadata.namespace\" }}` for this kind",
            self.kind, self.namespace
        );
        Err(Failure::new(Cause::Invalid, message))
    }

    pub(crate) fn native_id(&self) -> NativeId {
        let Self { api_version, kind, namespace, name, .. } = self;
        NativeId::from(match self.of {
            Type::Custom => format!("{api_version}/{kind}/{namespace}/{name}"),
            Type::BuiltIn(_) if namespace.is_empty() => name.clone(),
            Type::BuiltIn(_) => format!("{namespace}/{name}"),
        })
    }

    /// The same object in another version of its group. The version in a native id is the one it was created with.
    pub(crate) fn in_version(mut self, api_version: Option<&str>) -> Self {
        let is_sibling = |other: &&str| group_of(other) == group_of(&self.api_version);
        if let (Type::Custom, Some(other)) = (self.of, api_version.filter(is_sibling)) {
            other.clone_into(&mut self.api_version);
        }
        self
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.namespace.is_empty() { "" } else { "/" };
        write!(f, "{} `{}{separator}{}`", self.kind, self.namespace, self.name)
    }
}

/// The API version of a group's version.
pub(crate) fn join_version(group: &str, version: &str) -> String {
    if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") }
}

/// The group of an API version; empty for the core group.
pub(crate) fn group_of(api_version: &str) -> &str {
    api_version.split_once('/').map_or("", |(group, _)| group)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(type_name: &str, id: &str) -> Result<Identity, Failure> {
        Identity::parse(Type::named(&type_name.into())?, &id.into())
    }

    #[test]
    fn an_object_outside_namespaces_has_one_id() {
        let accepts = |id, metadata| {
            let live = serde_json::json!({ "metadata": metadata });
            parse(CUSTOM_RESOURCE, id).unwrap().check_scope(&live).is_ok()
        };
        assert!(accepts("example.com/v1/Widget//a", serde_json::json!({})));
        assert!(!accepts("example.com/v1/Widget/shop/a", serde_json::json!({})));
        assert!(accepts("example.com/v1/Widget/shop/a", serde_json::json!({ "namespace": "shop" })));
    }

    #[test]
    fn ids_are_written_as_they_are_read() {
        for (type_name, id) in [
            ("K8S::Core::Namespace", "shop"),
            ("K8S::Rbac::Role", "shop/system:reader"),
            (CUSTOM_RESOURCE, "example.com/v1/Widget/shop/a"),
            (CUSTOM_RESOURCE, "example.com/v1/Widget//a"),
            (CUSTOM_RESOURCE, "v1/ConfigMap/shop/a"),
        ] {
            assert_eq!(parse(type_name, id).unwrap().native_id().as_str(), id);
        }
    }

    #[test]
    fn an_id_cannot_name_a_collection_or_another_path() {
        for id in ["a", "shop/", "/a", "shop/..", "../a", "shop/a/status", "shop/%2e"] {
            let failure = parse("K8S::Core::ConfigMap", id).unwrap_err();
            assert!(failure.message.ends_with("NAMESPACE/NAME"), "{id}: {failure}");
        }
    }
}
