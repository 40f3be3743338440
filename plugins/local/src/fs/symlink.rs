//! The resource type `LOCAL::FS::Symlink`. Its destination is only a string: the plugin never follows it.

use super::located::{
    capabilities, check_not_moved, gone, location, none_if_missing, page_of, path_of, show_location,
    with_parent_hint,
};
use crate::confined::{FilePath, Kind};
use crate::fault::Fault;
use crate::fields::{self, Extent, Fields, text};
use crate::local_type::{Creation, LocalContext, LocalType, Object, Page, ReadOptions};
use formwork_model::{Json, TypeCapabilities};
use formwork_plugin::{ListResult, PropertyProblem, UpdateRequest};
use serde_json::Map;

/// The longest target, in bytes.
const LONGEST: usize = 4_095;

pub(crate) struct SymlinkType;

struct DeclaredSymlink {
    path: FilePath,
    target: String,
}

/// Parses the properties of a symbolic link.
fn declared(fields: &mut Fields<'_>) -> Option<DeclaredSymlink> {
    let path = location(fields);
    let target = fields.required("pointsTo", target);
    Some(DeclaredSymlink { path: path?, target: target? })
}

/// Parses `pointsTo`, the link's destination.
fn target(value: &Json) -> Result<String, String> {
    match text(value)? {
        text if text.is_empty() || text.len() > LONGEST || text.contains('\0') => {
            Err(format!("must have between 1 and {LONGEST} bytes and no NUL"))
        }
        text => Ok(text.to_owned()),
    }
}

/// A link's properties: its location and its destination.
fn shown(path: &FilePath, target: String) -> Json {
    let mut shown = Map::new();
    show_location(path, &mut shown);
    shown.insert("pointsTo".to_owned(), target.into());
    Json::Object(shown)
}

/// The path and the destination of the link with a native id; `None` if there is no link at that path.
fn find(context: &LocalContext, id: &str) -> Result<Option<(FilePath, String)>, Fault> {
    let Some(path) = path_of(id).filter(|path| !path.is_root()) else { return Ok(None) };
    let target =
        none_if_missing(context.root.parent_of(&path).and_then(|parent| parent.read_link(path.name())))?;
    Ok(target.map(|target| (path, target)))
}

impl LocalType for SymlinkType {
    fn capabilities(&self) -> TypeCapabilities {
        capabilities(&["pointsTo"])
    }

    fn problems(&self, properties: &Json, extent: Extent) -> Vec<PropertyProblem> {
        fields::problems(properties, extent, declared)
    }

    fn create(&self, context: &LocalContext, request: Creation<'_>) -> Result<Object, Fault> {
        let DeclaredSymlink { path, target } = fields::read("a symbolic link", request.properties, declared)?;
        with_parent_hint(context.root.parent_of(&path))?.make_symlink(path.name(), &target)?;
        Ok(Object { native_id: path.as_str().to_owned(), properties: shown(&path, target) })
    }

    fn read(&self, context: &LocalContext, id: &str, _: ReadOptions<'_>) -> Result<Option<Json>, Fault> {
        Ok(find(context, id)?.map(|(path, target)| shown(&path, target)))
    }

    fn update(&self, context: &LocalContext, request: &UpdateRequest) -> Result<Object, Fault> {
        let id = request.native_id.as_str();
        let (_, current) = find(context, id)?.ok_or_else(|| gone("symbolic link", id))?;
        let DeclaredSymlink { path, target } =
            fields::read("a symbolic link", request.desired_properties.expose(), declared)?;
        check_not_moved(&path, id)?;
        if target != current {
            context.root.parent_of(&path)?.replace_symlink(path.name(), &target)?;
        }
        Ok(Object { native_id: id.to_owned(), properties: shown(&path, target) })
    }

    fn delete(&self, context: &LocalContext, id: &str) -> Result<bool, Fault> {
        match find(context, id)? {
            Some((path, _)) => {
                let parent = context.root.parent_of(&path)?;
                // A link on the way to Formwork's own files must not be removed.
                parent.check_link(path.name())?;
                parent.unlink(path.name())?;
                Ok(true)
            }
            None => Ok(false),
        }
    }

    fn list(&self, context: &LocalContext, page: Page<'_>) -> Result<ListResult, Fault> {
        page_of(context, Kind::Symlink, page)
    }
}
