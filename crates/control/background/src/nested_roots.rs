//! Keeps the objects in the directory of another target out of the records of discovery.
//!
//! One target's root may be inside another's.

use formwork_commands::records::unmanaged::UnmanagedDoc;
use formwork_deploy::shared::roots::Root;
use std::path::PathBuf;

/// The roots of a scanned target, and their relation to those of the other targets.
pub(crate) struct NestedRoots<'h> {
    own: Vec<Root<'h>>,
    /// The directories of the roots below them.
    inner: Vec<PathBuf>,
    /// Whether another root is above one of them. Its stacks know the scanned objects by other ids.
    pub(crate) has_outer: bool,
}

impl<'h> NestedRoots<'h> {
    pub(crate) fn new(own: Vec<Root<'h>>) -> Self {
        Self { own, inner: Vec::new(), has_outer: false }
    }

    /// Whether the scanned target has no root.
    pub(crate) fn is_empty(&self) -> bool {
        self.own.is_empty()
    }

    /// Compares the root of another target with them.
    pub(crate) fn add(&mut self, other: &Root<'_>) {
        for own in self.own.iter().filter(|own| own.directory != other.directory) {
            self.has_outer |= own.directory.starts_with(&other.directory);
            if other.directory.starts_with(&own.directory) {
                self.inner.push(other.directory.clone());
            }
        }
    }

    /// Whether an object of the scanned target is inside a root below it.
    pub(crate) fn is_in_inner(&self, doc: &UnmanagedDoc) -> bool {
        self.own.iter().filter(|own| own.holds(&doc.type_name)).any(|own| {
            let path = own.path_of(doc.native_id.as_str());
            self.inner.iter().any(|inner| path.starts_with(inner) && path != *inner)
        })
    }
}
