//! Keeps the files of other LOCAL targets, and the content of private ones, out of the records of discovery.

use crate::forma::unmanaged::UnmanagedDoc;
use formwork_model::{Json, Row, Stored};
use std::path::{Path, PathBuf};

/// The properties of a file that tell of its content.
const CONTENT: [&str; 4] = ["content", "contentBase64", "sha256", "size"];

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

/// Removes the content of a file that only its owner may read, and returns whether there was any. The plugin lists none,
/// but those of earlier releases did.
pub(crate) fn withhold_content(doc: &mut UnmanagedDoc) -> bool {
    let (true, Stored::Plain(Json::Object(properties))) =
        (doc.type_name.as_str() == "LOCAL::FS::File", &mut doc.properties)
    else {
        return false;
    };
    let mode =
        properties.get("mode").and_then(Json::as_str).and_then(|mode| u32::from_str_radix(mode, 8).ok());
    let count = properties.len();
    if mode.is_some_and(|mode| mode & 0o044 == 0) {
        properties.retain(|name, _| !CONTENT.contains(&name.as_str()));
    }
    properties.len() < count
}
