//! Lists the files that only their owner may read without their content. Discovery stores the properties that a list
//! has instead of reading the file, and others can see what it stores.

use super::located::{path_of, show_attributes, show_location};
use crate::confined::{FilePath, Root, Status};
use formwork_model::Json;
use formwork_plugin::ListResult;
use serde_json::Map;

/// The permission of the group and of others to read a file.
const READABLE: u32 = 0o044;
/// Their permission to enter a directory.
const SEARCHABLE: u32 = 0o011;

/// Adds the properties of each owner-only file to a page. Like those of a secret file, they have no size and no digest.
pub(super) fn describe(root: &Root, page: &mut ListResult) {
    for id in &page.native_ids {
        let Some(path) = path_of(id.as_str()) else { continue };
        let Some(status) = owner_only(root, &path) else { continue };
        let mut shown = Map::new();
        show_location(&path, &mut shown);
        show_attributes(status, &mut shown);
        page.resource_properties.insert(id.clone(), Json::Object(shown));
    }
}

/// A file's status, if its own mode or that of a directory between it and the root keeps all other users out.
fn owner_only(root: &Root, path: &FilePath) -> Option<Status> {
    let mut directory = root.directory(&FilePath::root()).ok()?;
    let mut is_closed = false;
    for name in path.parent().names() {
        directory = directory.enter(name).ok()?;
        is_closed |= directory.own_status().ok()?.mode & SEARCHABLE == 0;
    }
    directory.status(path.name()).ok()?.filter(|status| is_closed || status.mode & READABLE == 0)
}
