//! A set of types, looked up by name. `registry` builds the only one, and passes it to the modules below it.

use super::{PlatformType, TypeEntry};
use formwork_core_model::{ActorId, Catalog, InstanceKey, TypeName, TypeRules};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use indexmap::IndexMap;
use std::sync::Arc;

/// What every write needs besides its transaction.
#[derive(Clone, Copy)]
pub struct Env<'a> {
    pub(crate) catalog: &'a PlatformCatalog,
    /// The key that secrets are encrypted with.
    pub key: &'a InstanceKey,
}

/// Reacts to a write within its transaction. A reaction may write too, so the code that writes calls it
/// through this trait.
pub(crate) trait WriteObserver: Send + Sync {
    /// Follows the creation of an object, and returns the object as it is afterwards.
    fn created(
        &self,
        tx: &mut dyn DomainTx,
        env: Env<'_>,
        object: StoredObject,
        actor: &ActorId,
    ) -> Result<StoredObject, DomainError>;

    /// Follows a change to an object.
    fn changed(
        &self,
        tx: &mut dyn DomainTx,
        env: Env<'_>,
        before: &StoredObject,
        after: &StoredObject,
    ) -> Result<(), DomainError>;
}

/// The types of the platform.
pub struct PlatformCatalog {
    /// The types, and after them the records that only the routes make.
    entries: IndexMap<&'static str, Arc<TypeEntry>>,
    /// The number of entries, from the first, that a template may declare.
    declarable_count: usize,
    observer: &'static dyn WriteObserver,
}

impl PlatformCatalog {
    /// Builds the catalogue from the types that templates can declare, and the record types, which they cannot.
    pub(crate) fn new(
        declarable: &[&'static dyn PlatformType],
        records: &[&'static dyn PlatformType],
        observer: &'static dyn WriteObserver,
    ) -> Self {
        let entries = declarable.iter().chain(records).map(|kind| TypeEntry::new(*kind));
        let entries = entries.map(|entry| (entry.name(), Arc::new(entry))).collect();
        Self { entries, declarable_count: declarable.len(), observer }
    }

    pub(crate) fn entry(&self, name: &str) -> Option<&Arc<TypeEntry>> {
        self.entries.get(name)
    }

    /// The entry of a type that must exist: an unknown name is a fault.
    pub(crate) fn require(&self, name: &str) -> Result<&TypeEntry, DomainError> {
        let entry = self.entry(name).map(|entry| &**entry);
        entry.ok_or_else(|| DomainError::Fault(format!("`{name}` is not a type of the platform").into()))
    }

    /// The entry of a type, if templates may declare it.
    pub(crate) fn declarable(&self, name: &str) -> Option<&Arc<TypeEntry>> {
        let (index, _, entry) = self.entries.get_full(name)?;
        (index < self.declarable_count).then_some(entry)
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = &Arc<TypeEntry>> {
        self.entries.values()
    }

    pub(crate) fn observer(&self) -> &'static dyn WriteObserver {
        self.observer
    }
}

impl Catalog for PlatformCatalog {
    /// The rules of a type that templates may declare.
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let entry = self.declarable(name.as_str())?;
        Some(Arc::clone(entry) as Arc<dyn TypeRules>)
    }

    /// The names of the types that templates may declare.
    fn names(&self) -> Vec<TypeName> {
        self.entries.keys().take(self.declarable_count).map(|name| TypeName::from(*name)).collect()
    }
}
