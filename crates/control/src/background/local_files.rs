//! Keeps the files of other LOCAL targets out of the records of discovery.

use crate::forma::unmanaged::UnmanagedDoc;
use formwork_core_model::Row;
use std::path::{Path, PathBuf};

/// The root of a LOCAL target, with links resolved.
pub(super) fn root_of(target: &Row) -> Option<PathBuf> {
    let properties = target.current.as_ref()?.sent.masked();
    let is_local = properties["namespace"].as_str()?.eq_ignore_ascii_case("LOCAL");
    Path::new(properties["config"]["Root"].as_str().filter(|_| is_local)?).canonicalize().ok()
}

/// Whether an object is inside one of these directories, which are relative to its target's root.
pub(super) fn is_inside(doc: &UnmanagedDoc, nested: &[PathBuf]) -> bool {
    let directory = Path::new(doc.native_id.as_str()).parent();
    doc.type_name.as_str().starts_with("LOCAL::FS::")
        && directory.is_some_and(|directory| nested.iter().any(|root| directory.starts_with(root)))
}
