//! What must be known of the schema packages that are installed.

use crate::extract::{PackageShapes, ResourceDescriptor};
use crate::versions::{Narrowing, SchemaManifest};
use std::collections::BTreeMap;

/// The schema packages that formae are written with. All but [`versions`](Self::versions) evaluate modules, which may
/// take a while.
pub trait Schemas: Send + Sync {
    /// The versions of each namespace whose package has several.
    fn versions(&self) -> BTreeMap<String, SchemaManifest>;

    /// What the classes of a namespace's packages are made of, as far as their modules count.
    ///
    /// # Errors
    /// Why that can't be found out, in words.
    fn shapes(&self, namespace: &str, narrowing: &Narrowing) -> Result<Vec<PackageShapes>, String>;

    /// The types that a namespace's packages declare, as far as their modules count.
    ///
    /// # Errors
    /// Why that can't be found out, in words.
    fn types(&self, namespace: &str, narrowing: &Narrowing) -> Result<Vec<ResourceDescriptor>, String>;

    /// The URI under which the package of this name is published.
    ///
    /// # Errors
    /// Why there is none, in words.
    fn published(&self, name: &str) -> Result<String, String>;
}
