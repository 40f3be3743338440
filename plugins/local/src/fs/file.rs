//! The resource type `LOCAL::FS::File`: a regular file with its content, mode and owner.

use super::content::{Content, ContentForm, FileNotes, show};
use super::located::{
    OwnerAccess, attributes, capabilities, check_not_moved, gone, location, none_if_missing, page_of,
    path_of, show_attributes, show_location, with_parent_hint,
};
use super::named_files::{self, NATIVE_IDS};
use super::owner_only;
use crate::confined::{Attributes, FilePath, Kind, OpenFile, Status};
use crate::fault::Fault;
use crate::fields::{self, Extent, Fields};
use crate::local_type::{LocalContext, LocalType, Object, Page, ReadOptions};
use formwork_model::{ClientToken, Json, Path, TypeAbilities, TypeCapabilities};
use formwork_plugin::{ListResult, PropertyProblem};
use serde_json::Map;

/// The permissions of a file for which none are declared.
const MODE: u32 = 0o644;
/// The same for a secret one.
const SECRET_MODE: u32 = 0o600;

pub(crate) struct FileType;

struct DeclaredFile {
    path: FilePath,
    content: Content,
    attributes: Attributes,
}

/// Parses the properties of a file.
fn declared(fields: &mut Fields<'_>) -> Option<DeclaredFile> {
    let path = location(fields);
    let content = Content::declared(fields);
    let attributes = attributes(fields, OwnerAccess::Read);
    Some(DeclaredFile { path: path?, content: content?, attributes })
}

impl FileType {
    /// Opens the file with a native id; `None` if there is no regular file at that path.
    pub(super) fn find(context: &LocalContext, id: &str) -> Result<Option<(FilePath, OpenFile)>, Fault> {
        let Some(path) = path_of(id).filter(|path| !path.is_root()) else { return Ok(None) };
        let found =
            none_if_missing(context.root.parent_of(&path).and_then(|parent| parent.open_file(path.name())))?;
        Ok(found.map(|found| (path, found)))
    }

    /// A file's properties: its location, mode and owner, and its content unless that is secret.
    pub(super) fn show(
        context: &LocalContext,
        path: &FilePath,
        found: OpenFile,
        prior: Option<&Json>,
    ) -> Result<Json, Fault> {
        let mut shown = Map::new();
        show_location(path, &mut shown);
        show_attributes(found.status, &mut shown);
        show(found, FileNotes::new(&context.root).get(path)?.as_ref(), prior, &mut shown)?;
        Ok(Json::Object(shown))
    }

    /// Reads the file back for the response.
    fn object(context: &LocalContext, path: &FilePath, declared: &Json) -> Result<Object, Fault> {
        let id = path.as_str().to_owned();
        let Some((path, found)) = Self::find(context, &id)? else { return Err(gone("file", &id)) };
        let properties = Self::show(context, &path, found, Some(declared))?;
        Ok(Object { native_id: id, properties })
    }

    /// The attributes of a rewritten file: the declared ones, and otherwise its current ones.
    fn kept(current: Status, wanted: Attributes) -> Attributes {
        Attributes {
            mode: Some(wanted.mode.unwrap_or(current.mode)),
            owner: Some(wanted.owner.unwrap_or(current.owner)),
            group: Some(wanted.group.unwrap_or(current.group)),
        }
    }
}

impl LocalType for FileType {
    fn capabilities(&self) -> TypeCapabilities {
        capabilities(&["content", "contentBase64", "mode", "owner", "group", "size", "sha256"])
    }

    fn abilities(&self) -> TypeAbilities {
        TypeAbilities::default().with_reads_by_list()
    }

    fn problems(&self, properties: &Json, extent: Extent) -> Vec<PropertyProblem> {
        fields::problems(properties, extent, declared)
    }

    fn create(
        &self,
        context: &LocalContext,
        properties: &Json,
        _: Option<ClientToken>,
    ) -> Result<Object, Fault> {
        let DeclaredFile { path, content, mut attributes } = fields::read("a file", properties, declared)?;
        let is_secret = content.form == ContentForm::Secret;
        attributes.mode.get_or_insert(if is_secret { SECRET_MODE } else { MODE });
        let parent = with_parent_hint(context.root.parent_of(&path))?;
        // Fail before the note is written, which would otherwise apply to the existing file.
        if let Some(status) = parent.status(path.name())? {
            let what = match status.kind {
                Kind::File => "a file",
                Kind::Directory => "a directory",
                Kind::Symlink => "a symbolic link",
                Kind::Other => "a special file",
            };
            return Err(Fault::exists(format!("{what} already exists at `{path}`")));
        }
        FileNotes::new(&context.root).write_with_note(&path, &content, || {
            parent.make_file(path.name(), content.bytes.expose(), attributes)
        })?;
        Self::object(context, &path, properties).map_err(Fault::after_effect)
    }

    fn read(
        &self,
        context: &LocalContext,
        id: &str,
        options: ReadOptions<'_>,
    ) -> Result<Option<Json>, Fault> {
        let found = Self::find(context, id)?;
        found.map(|(path, found)| Self::show(context, &path, found, options.prior)).transpose()
    }

    fn update(&self, context: &LocalContext, id: &str, properties: &Json) -> Result<Object, Fault> {
        let (_, found) = Self::find(context, id)?.ok_or_else(|| gone("file", id))?;
        let DeclaredFile { path, content, mut attributes } = fields::read("a file", properties, declared)?;
        check_not_moved(&path, id)?;
        // A file that becomes secret must not keep the default of a public one.
        if content.form == ContentForm::Secret
            && found.status.mode == MODE
            && FileNotes::new(&context.root).get(&path)?.is_none_or(|note| note.form != ContentForm::Secret)
        {
            attributes.mode.get_or_insert(SECRET_MODE);
        }
        let attributes = Self::kept(found.status, attributes);
        let parent = context.root.parent_of(&path)?;
        FileNotes::new(&context.root).write_with_note(&path, &content, || {
            parent.replace_file(path.name(), content.bytes.expose(), attributes)
        })?;
        Self::object(context, &path, properties)
    }

    /// Updates the file, but changes only its mode and owner if its content is among the `kept` paths or is absent.
    fn update_keeping(
        &self,
        context: &LocalContext,
        id: &str,
        properties: &Json,
        kept: &[Path],
    ) -> Result<Object, Fault> {
        // An update lacks the content only if that is ignored and no longer has the declared form.
        let mut names = ContentForm::ALL.map(ContentForm::property).into_iter();
        if names.any(|name| properties.get(name).is_some() && !kept.contains(&Path::of([name]))) {
            return self.update(context, id, properties);
        }
        let (_, found) = Self::find(context, id)?.ok_or_else(|| gone("file", id))?;
        let mut others = properties.as_object().cloned().unwrap_or_default();
        others.retain(|name, _| ContentForm::ALL.iter().all(|form| form.property() != name));
        let (path, attributes) = fields::read("a file", &others.into(), |fields: &mut Fields<'_>| {
            let path = location(fields);
            let attributes = attributes(fields, OwnerAccess::Read);
            Some((path?, attributes))
        })?;
        check_not_moved(&path, id)?;
        found.set_attributes(attributes, &path)?;
        Self::object(context, &path, properties)
    }

    fn delete(&self, context: &LocalContext, id: &str) -> Result<bool, Fault> {
        let Some(path) = path_of(id).filter(|path| !path.is_root()) else { return Ok(false) };
        let mut existed = false;
        // It need not be readable to be removed.
        if let Some(parent) = none_if_missing(context.root.parent_of(&path).map(Some))?
            && parent.status(path.name())?.is_some_and(|status| status.kind == Kind::File)
        {
            parent.unlink(path.name())?;
            existed = true;
        }
        // The note is removed even if the file was already gone.
        FileNotes::new(&context.root).forget(&path)?;
        Ok(existed)
    }

    /// Lists the files below the root, or reads those that the parameter `$nativeIds` names.
    fn list(&self, context: &LocalContext, page: Page<'_>) -> Result<ListResult, Fault> {
        if let Some(ids) = page.parameters.get(NATIVE_IDS) {
            return named_files::page(context, ids, page);
        }
        let mut listed = page_of(context, Kind::File, page)?;
        // Give private files properties without content, so that discovery does not read and store it.
        owner_only::describe(&context.root, &mut listed);
        Ok(listed)
    }
}
