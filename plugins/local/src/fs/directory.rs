//! The resource type `LOCAL::FS::Directory`: a directory with its mode and owner. Only an empty one is deleted.

use super::located::{
    OwnerAccess, attributes, capabilities, check_not_moved, gone, location, none_if_missing, page_of,
    path_of, show_attributes, show_location, with_parent_hint,
};
use crate::confined::{Attributes, Directory, FilePath, Kind};
use crate::fault::Fault;
use crate::fields::{self, Extent, Fields, text};
use crate::local_type::{Creation, LocalContext, LocalType, Object, Page, ReadOptions};
use formwork_model::{Json, NativeId, TypeCapabilities};
use formwork_plugin::{ListResult, OperationErrorCode, PropertyProblem, UpdateRequest};
use serde_json::Map;

/// The permissions of a directory for which none are declared.
const MODE: u32 = 0o755;
/// How many entries the error for a directory that is not empty names.
const MAX_NAMED: usize = 3;

pub(crate) struct DirectoryType;

struct DeclaredDirectory {
    path: FilePath,
    attributes: Attributes,
}

/// Parses the properties of a directory.
fn declared(fields: &mut Fields<'_>) -> Option<DeclaredDirectory> {
    let path = location(fields);
    let attributes = attributes(fields, OwnerAccess::Enter);
    Some(DeclaredDirectory { path: path?, attributes })
}

/// As [`declared`], for an update, whose path may also be the root.
fn desired(fields: &mut Fields<'_>) -> Option<DeclaredDirectory> {
    let path = fields.required("path", |value| FilePath::parse(text(value)?));
    let directory = fields.optional("directory", |value| FilePath::parse(text(value)?));
    if let (Some(path), Some(directory)) = (&path, directory)
        && (path.parent() != directory || path.is_root())
    {
        fields.report("directory", "must be the parent directory of `path`");
    }
    let attributes = attributes(fields, OwnerAccess::Enter);
    Some(DeclaredDirectory { path: path?, attributes })
}

impl DirectoryType {
    /// Opens the directory with a native id; `None` if there is no directory at that path.
    pub(super) fn find(context: &LocalContext, id: &str) -> Result<Option<Directory>, Fault> {
        let Some(path) = path_of(id) else { return Ok(None) };
        if !path.is_root() {
            // A link in the place of the directory is something else; one on the way to it is refused.
            let status =
                none_if_missing(context.root.parent_of(&path).and_then(|parent| parent.status(path.name())))?;
            if status.is_none_or(|status| status.kind != Kind::Directory) {
                return Ok(None);
            }
        }
        none_if_missing(context.root.directory(&path).map(Some))
    }

    /// A directory's properties: its location, mode and owner.
    fn show(directory: &Directory) -> Result<Json, Fault> {
        let mut shown = Map::new();
        show_location(directory.path(), &mut shown);
        show_attributes(directory.own_status()?, &mut shown);
        Ok(Json::Object(shown))
    }

    /// A directory's id and properties, for the response to a write.
    fn object(directory: &Directory) -> Result<Object, Fault> {
        let properties = Self::show(directory)?;
        Ok(Object { native_id: directory.path().as_str().to_owned(), properties })
    }
}

impl LocalType for DirectoryType {
    fn capabilities(&self) -> TypeCapabilities {
        capabilities(&["mode", "owner", "group"])
    }

    fn problems(&self, properties: &Json, extent: Extent) -> Vec<PropertyProblem> {
        fields::problems(properties, extent, declared)
    }

    fn create(&self, context: &LocalContext, request: Creation<'_>) -> Result<Object, Fault> {
        let DeclaredDirectory { path, mut attributes } =
            fields::read("a directory", request.properties, declared)?;
        attributes.mode.get_or_insert(MODE);
        let parent = with_parent_hint(context.root.parent_of(&path))?;
        parent.make_directory(path.name(), attributes)?;
        parent.enter(path.name()).and_then(|made| Self::object(&made)).map_err(Fault::after_effect)
    }

    fn read(&self, context: &LocalContext, id: &str, _: ReadOptions<'_>) -> Result<Option<Json>, Fault> {
        Self::find(context, id)?.map(|directory| Self::show(&directory)).transpose()
    }

    fn update(&self, context: &LocalContext, request: &UpdateRequest) -> Result<Object, Fault> {
        let id = request.native_id.as_str();
        let directory = Self::find(context, id)?.ok_or_else(|| gone("directory", id))?;
        let DeclaredDirectory { path, attributes } =
            fields::read("a directory", request.desired_properties.expose(), desired)?;
        check_not_moved(&path, id)?;
        directory.set_attributes(attributes)?;
        Self::object(&directory)
    }

    fn delete(&self, context: &LocalContext, id: &str) -> Result<bool, Fault> {
        let Some(directory) = Self::find(context, id)? else { return Ok(false) };
        let path = directory.path().clone();
        if path.is_root() {
            return Err(Fault::invalid("the target's root cannot be deleted"));
        }
        let entries = directory.entries()?;
        if !entries.is_empty() {
            let mut named: Vec<_> =
                entries.iter().take(MAX_NAMED).map(|entry| format!("`{}`", entry.name)).collect();
            if entries.len() > MAX_NAMED {
                named.push(format!("{} more", entries.len() - MAX_NAMED));
            }
            let message = format!("the directory `{path}` is not empty: it contains {}", named.join(", "));
            return Err(Fault::invalid(message));
        }
        // Only the unfinished files of a process that was killed are left.
        directory.remove_temporaries()?;
        let removed = context.root.parent_of(&path).and_then(|parent| parent.remove_directory(path.name()));
        match removed {
            Err(fault) if fault.code == OperationErrorCode::NotFound => Ok(false),
            removed => removed.map(|()| true),
        }
    }

    /// The root is listed too, so that its entries have a parent like all others.
    fn list(&self, context: &LocalContext, page: Page<'_>) -> Result<ListResult, Fault> {
        let root = FilePath::root();
        // The root comes first on the first page of an unfiltered list. As a page token, it means the beginning.
        if page.after.is_some() || !page.parameters.is_empty() {
            let after = page.after.filter(|after| *after != root.as_str());
            return page_of(context, Kind::Directory, Page { after, ..page });
        }
        if page.limit <= 1 {
            let native_ids = vec![NativeId::from(root.as_str())];
            return Ok(ListResult::page(native_ids, Some(root.as_str().to_owned())));
        }
        let mut found = page_of(context, Kind::Directory, Page { limit: page.limit - 1, ..page })?;
        found.native_ids.insert(0, NativeId::from(root.as_str()));
        Ok(found)
    }
}
