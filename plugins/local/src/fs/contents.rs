//! Lists the contents of the directories that a plan deletes. Only an empty directory can be deleted, so they block it.

use super::DirectoryType;
use super::located::path_of;
use crate::confined::FilePath;
use crate::fault::Fault;
use crate::local_type::LocalContext;
use formwork_plugin::{Contents, Fate, ManagedObject};
use std::collections::{BTreeMap, BTreeSet};

/// The type of directories.
pub(crate) const DIRECTORY: &str = "LOCAL::FS::Directory";

/// Whether an object is a directory that is deleted.
pub(crate) fn is_deleted_directory(object: &ManagedObject) -> bool {
    object.fate == Fate::Deleted && object.resource_type.as_str() == DIRECTORY
}

/// The contents of each deleted directory among `objects`.
pub(crate) fn contents(context: &LocalContext, objects: &[ManagedObject]) -> Vec<Contents> {
    let paths: Vec<Option<FilePath>> = objects.iter().map(path).collect();
    let managed: BTreeSet<&str> = paths.iter().flatten().map(FilePath::as_str).collect();
    // First the unmanaged entries of each deleted directory. One that is already gone has no contents.
    let mut absent = Vec::new();
    let mut by_path = BTreeMap::new();
    for (index, (object, path)) in objects.iter().zip(&paths).enumerate() {
        if !is_deleted_directory(object) {
            continue;
        }
        let Some(path) = path else { continue };
        let mut contents = Contents::of(index);
        contents.blocks = true;
        match entries(context, path) {
            Ok(None) => {
                absent.push(contents);
                continue;
            }
            Ok(Some(entries)) => {
                for entry in entries.iter().filter(|entry| !managed.contains(entry.as_str())) {
                    contents.add_unmanaged(format!("`{entry}`"));
                }
            }
            Err(fault) => contents.warnings.push(format!("fails unless it is empty: {}", fault.message)),
        }
        by_path.insert(path.as_str(), contents);
    }
    for (index, (object, path)) in objects.iter().zip(&paths).enumerate() {
        if object.fate != Fate::Remains {
            continue;
        }
        // A remaining object blocks the delete of every directory above it.
        let Some(mut path) = path.clone() else { continue };
        while !path.is_root() {
            path = path.parent();
            if let Some(contents) = by_path.get_mut(path.as_str()) {
                contents.managed.push(index);
            }
        }
    }
    by_path.into_values().chain(absent).collect()
}

/// The path of an existing or a planned object in the file system.
fn path(object: &ManagedObject) -> Option<FilePath> {
    if !object.resource_type.as_str().starts_with("LOCAL::FS::") {
        return None;
    }
    match &object.native_id {
        Some(id) => path_of(id.as_str()),
        None => path_of(object.desired_properties["path"].as_str()?),
    }
}

/// The paths in a directory; `None` if it does not exist.
fn entries(context: &LocalContext, path: &FilePath) -> Result<Option<Vec<FilePath>>, Fault> {
    let Some(directory) = DirectoryType::find(context, path.as_str())? else { return Ok(None) };
    Ok(Some(directory.entries()?.iter().map(|entry| path.within(&entry.name)).collect()))
}
