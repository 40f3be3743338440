//! The interface to the installed schema packages.

use crate::extract::{PackageShapes, ResourceDescriptor};
use crate::versions::{Narrowing, SchemaManifest};
use std::collections::BTreeMap;

/// The installed schema packages. [`shapes`](Self::shapes), [`types`](Self::types) and [`published`](Self::published)
/// evaluate Pkl and may be slow.
pub trait Schemas: Send + Sync {
    /// The versions of each namespace whose package has several.
    fn versions(&self) -> BTreeMap<String, SchemaManifest>;

    /// Returns the classes in the selected modules of a namespace's packages.
    ///
    /// # Errors
    /// A message if the modules cannot be evaluated.
    fn shapes(&self, namespace: &str, narrowing: &Narrowing) -> Result<Vec<PackageShapes>, String>;

    /// Returns the types declared in the selected modules of a namespace's packages.
    ///
    /// # Errors
    /// A message if the modules cannot be evaluated.
    fn types(&self, namespace: &str, narrowing: &Narrowing) -> Result<Vec<ResourceDescriptor>, String>;

    /// The URI under which the package of this name is published.
    ///
    /// # Errors
    /// A message if the package is not installed or not published.
    fn published(&self, name: &str) -> Result<String, String>;

    /// Whether every class of the forma being checked is known to be from this version, so that none can lack anything.
    fn has_all_classes(&self, _version: &str) -> bool {
        false
    }

    /// The command that adds a version to a namespace's package, if there is one.
    fn adding_command(&self, _namespace: &str) -> Option<String> {
        None
    }
}
