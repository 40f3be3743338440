//! Mirrors, through which the embedding program (the host) supplies packages that would otherwise be downloaded.

use indexmap::IndexMap;
use std::sync::Arc;

use crate::contents::Contents;
use crate::metadata::Dependency;
use crate::uri::PackageId;

/// Supplies some packages. They are trusted: no checksum is compared, and they are neither cached nor recorded in
/// `PklProject.deps.json`.
pub trait Mirror: Send + Sync {
    /// The package, if this mirror supplies it.
    fn find(&self, id: &PackageId) -> Option<Mirrored>;

    /// Whether this mirror's package is used in place of a local dependency (another project on this machine), which is
    /// given by its name and the id that it would be published under.
    fn replaces_local(&self, _name: &str, _id: &PackageId) -> bool {
        false
    }

    /// The URI of one of the package's modules that is the same for every package URI and version that this mirror
    /// answers for. Modules with the same canonical URI are loaded once, so their classes are the same classes.
    fn canonical_uri(&self, _id: &PackageId, _path: &str) -> Option<String> {
        None
    }
}

/// A package of a mirror.
#[derive(Clone)]
pub struct Mirrored {
    /// The package's own dependencies.
    pub dependencies: IndexMap<String, Dependency>,
    /// Its files.
    pub contents: Arc<dyn Contents>,
}

impl Mirrored {
    /// A package that depends on nothing.
    pub fn new(contents: impl Contents + 'static) -> Self {
        Self { dependencies: IndexMap::new(), contents: Arc::new(contents) }
    }
}
