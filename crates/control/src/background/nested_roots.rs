//! Keeps the objects in the directory of another target out of the records of discovery.

use crate::access::host_config::{Config, keys_of};
use crate::forma::unmanaged::UnmanagedDoc;
use formwork_core_model::{PluginHints, Row};
use formwork_rules::Wildcards;
use std::path::{Path, PathBuf};

/// A directory of a target in which objects are found by their paths.
pub(super) struct Root<'h> {
    /// Its path, with links resolved.
    directory: PathBuf,
    /// The patterns of the types whose native ids are relative to it.
    types: &'h [String],
}

impl<'h> Root<'h> {
    /// The roots of a target.
    pub(super) fn all_of(target: &Row, hints: &'h PluginHints) -> Vec<Self> {
        let Some(object) = &target.current else { return Vec::new() };
        let config = Config::stored(&object.sent);
        let Some(namespace) = config.text(&["namespace"]) else { return Vec::new() };
        let settings = hints.host_settings(&namespace).iter().filter(|setting| !setting.root_of.is_empty());
        let roots = settings.filter_map(|setting| {
            let directory = Path::new(&config.text(&keys_of(&setting.key))?).canonicalize().ok()?;
            Some(Self { directory, types: &setting.root_of })
        });
        roots.collect()
    }

    /// The part of this root that another one takes, if that is below it.
    pub(super) fn nested(&self, other: &Self) -> Option<NestedRoot<'h>> {
        let relative = other.directory.strip_prefix(&self.directory).ok()?;
        (other.directory != self.directory)
            .then(|| NestedRoot { relative: relative.to_owned(), types: self.types })
    }
}

/// The root of another target, below that of the scanned one.
pub(super) struct NestedRoot<'h> {
    /// Its path, relative to the scanned root.
    relative: PathBuf,
    /// The patterns of the scanned root's types.
    types: &'h [String],
}

impl NestedRoot<'_> {
    /// Whether an object of the scanned target is inside it.
    pub(super) fn contains(&self, doc: &UnmanagedDoc) -> bool {
        let directory = Path::new(doc.native_id.as_str()).parent();
        self.types.iter().any(|pattern| Wildcards::TrailingStar.matches(pattern, doc.type_name.as_str()))
            && directory.is_some_and(|directory| directory.starts_with(&self.relative))
    }
}
