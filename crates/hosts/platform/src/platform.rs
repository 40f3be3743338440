//! The platform over a store, and the questions about its types that need no store.

use crate::call_hooks::CallHooks;
use crate::definition::{PlatformCatalog, TypeEntry};
use crate::findings::Findings;
use crate::node::Node;
use crate::properties::{self, Completeness, check_properties};
use crate::registry;
use crate::types::api_key::{self, ApiKeyRecord};
use formwork_core_model::{Diagnostics, InstanceKey, Json, TypeName};
use formwork_secret::Secret;
use formwork_store_core::{Store, StoreError};
use std::sync::Arc;

/// The platform's types over a store.
pub struct Platform {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) key: InstanceKey,
    pub(crate) call_hooks: Option<Arc<dyn CallHooks>>,
}

impl Platform {
    /// The platform over this store; secrets are sealed and compared under this key.
    pub fn new(store: Arc<dyn Store>, key: InstanceKey) -> Arc<Self> {
        Arc::new(Self { store, key, call_hooks: None })
    }

    /// The same platform for one REST call, whose transaction also runs the hooks of `call_hooks`.
    #[must_use]
    pub fn with_hooks(&self, call_hooks: Arc<dyn CallHooks>) -> Self {
        Self { store: self.store.clone(), key: self.key.clone(), call_hooks: Some(call_hooks) }
    }

    /// The platform's types. It needs no store.
    pub fn catalog() -> Arc<PlatformCatalog> {
        Arc::clone(registry::catalog())
    }

    /// The type's name in the resource names (SRNs) that access policies match.
    pub fn srn_type(name: &TypeName) -> Option<&'static str> {
        registry::catalog().entry(name.as_str()).map(|entry| entry.definition().srn_type)
    }

    /// The property that holds the parent's id, for a type that access policies address by its parent's SRN.
    pub fn srn_parent(name: &TypeName) -> Option<&'static str> {
        registry::catalog().entry(name.as_str()).and_then(|entry| entry.srn_parent())
    }

    /// The object that a new one cannot exist without, and whose project it therefore shares: the first
    /// required property that refers to one type.
    pub fn owner(name: &TypeName) -> Option<(TypeName, String)> {
        let schema = registry::catalog().entry(name.as_str())?.stored_schema();
        schema.properties.iter().find_map(|(name, property)| match &property.refers_to[..] {
            [to] if property.hint.required_on_create => Some((to.clone(), name.to_string())),
            _ => None,
        })
    }

    /// The properties of a type that say where its model comes from; if an object names none of them, it
    /// takes its project's default route. None for types without a model.
    pub fn model_bindings(name: &TypeName) -> &'static [&'static str] {
        registry::catalog().entry(name.as_str()).map_or(&[], |entry| entry.kind().model_bindings())
    }

    /// Whether a property's value limits what an object may do or keep, as an API key's policies do.
    pub fn is_restriction(name: &TypeName, property: &str, value: &Json) -> bool {
        Self::declarable(name).is_some_and(|entry| entry.kind().imposes_limit(property, value))
    }

    /// Whether a type's objects belong to no project, so that only the admin role reaches them.
    pub fn is_global(name: &TypeName) -> bool {
        registry::catalog().entry(name.as_str()).is_some_and(|entry| entry.is_global())
    }

    /// Checks properties against a type's static rules; references are not looked up. Missing required
    /// properties are reported too, except those in `optional`.
    pub fn check(type_name: &TypeName, properties: &Json, optional: &[&str]) -> Diagnostics {
        let mut found = Diagnostics::default();
        let Some(entry) = registry::catalog().entry(type_name.as_str()) else { return found };
        let mut findings = Findings::default();
        let node = Node::Plain(properties);
        check_properties(entry, node, Completeness::Partial, &mut findings);
        for name in properties::missing(entry, node).into_iter().filter(|name| !optional.contains(name)) {
            findings.missing(name);
        }
        entry.kind().check(node, &mut findings);
        found.extend(findings.into_diagnostics());
        found
    }

    /// Finds an API key's record. It takes one lookup by the key's digest, however many keys there are, and
    /// one read of the key's record. An attacker can't compute digests, so how long a lookup takes
    /// tells nothing; the digests are compared in constant time.
    ///
    /// # Errors
    /// Faults of the store.
    pub async fn find_api_key(&self, plain: &Secret<String>) -> Result<Option<ApiKeyRecord>, StoreError> {
        let reader = self.store.reader();
        api_key::find(&*reader, &self.key, plain).await
    }

    /// The entry of a type, if templates may declare it.
    pub(crate) fn declarable(name: &TypeName) -> Option<&'static TypeEntry> {
        registry::catalog().declarable(name.as_str()).map(Arc::as_ref)
    }
}
