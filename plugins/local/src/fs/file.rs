//! The resource type `LOCAL::FS::File`: a regular file with its content, mode and owner.

use super::content::{Content, ContentForm, FileNotes, show};
use super::located::{
    OwnerAccess, attributes, capabilities, check_not_moved, gone, location, none_if_missing, page_of,
    path_of, show_attributes, show_location, with_parent_hint,
};
use crate::confined::{Attributes, FilePath, Kind, OpenFile, Root, Status};
use crate::fault::Fault;
use crate::fields::{self, Extent, Fields};
use crate::local_type::{Creation, LocalContext, LocalType, Object, Page, ReadOptions};
use formwork_model::{Json, Path, TypeAbilities, TypeCapabilities};
use formwork_plugin::{ListResult, PropertyProblem, UpdateRequest};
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

    /// Replaces the file. `gains_secret` says that its content was public, and now has a secret in it.
    fn rewrite(
        context: &LocalContext,
        id: &str,
        properties: &Json,
        gains_secret: bool,
    ) -> Result<Object, Fault> {
        let (_, found) = Self::find(context, id)?.ok_or_else(|| gone("file", id))?;
        let DeclaredFile { path, content, mut attributes } = fields::read("a file", properties, declared)?;
        check_not_moved(&path, id)?;
        // A file that becomes secret must not keep the default of a public one.
        let becomes_secret = gains_secret
            || content.form == ContentForm::Secret
                && FileNotes::new(&context.root)
                    .get(&path)?
                    .is_none_or(|note| note.form != ContentForm::Secret);
        if becomes_secret && found.status.mode == MODE {
            attributes.mode.get_or_insert(SECRET_MODE);
        }
        let attributes = Self::kept(found.status, attributes);
        let parent = context.root.parent_of(&path)?;
        FileNotes::new(&context.root).write_with_note(&path, &content, || {
            parent.replace_file(path.name(), content.bytes.expose(), attributes)
        })?;
        Self::object(context, &path, properties)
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

    fn create(&self, context: &LocalContext, request: Creation<'_>) -> Result<Object, Fault> {
        let Creation { properties, secret_paths, .. } = request;
        let DeclaredFile { path, content, mut attributes } = fields::read("a file", properties, declared)?;
        let is_secret = content.form == ContentForm::Secret
            || secret_paths.contains(&Path::of([content.form.property()]));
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

    /// Updates the file, but changes only its mode and owner if its content is kept or absent.
    fn update(&self, context: &LocalContext, request: &UpdateRequest) -> Result<Object, Fault> {
        let id = request.native_id.as_str();
        let properties = request.desired_properties.expose();
        // An update lacks the content only if that is ignored and no longer has the declared form.
        let names = ContentForm::ALL.map(ContentForm::property);
        let is_written =
            |name: &&str| properties.get(name).is_some() && !request.kept_paths.contains(&Path::of([*name]));
        if let Some(name) = names.into_iter().find(is_written) {
            // The prior properties lack the earlier secrets.
            let was_public = names.iter().any(|name| request.prior_properties.get(name).is_some());
            let gains_secret = was_public && request.secret_paths.contains(&Path::of([name]));
            return Self::rewrite(context, id, properties, gains_secret);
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
            return named_files(context, ids, page);
        }
        let mut listed = page_of(context, Kind::File, page)?;
        // Give private files properties without content, so that discovery does not read it.
        describe_private(&context.root, &mut listed);
        Ok(listed)
    }
}

/// The list parameter that names the wanted files.
const NATIVE_IDS: &str = "$nativeIds";

/// The size of the largest file in a page, in bytes.
const LARGEST_FILE: u64 = 64 << 10;
/// The bytes of content after which a page ends. Escaped as JSON, it still fits into a message.
const PAGE_BYTES: u64 = 1 << 20;

/// A page of the named files with their properties. Its token is the position of the next name.
///
/// Files that are large, missing or unreadable are left out. The caller reads each of those, and so learns why.
fn named_files(context: &LocalContext, ids: &Json, page: Page<'_>) -> Result<ListResult, Fault> {
    let ids = ids.as_array().and_then(|ids| ids.iter().map(Json::as_str).collect::<Option<Vec<_>>>());
    let ids = ids.ok_or_else(|| Fault::invalid(format!("`{NATIVE_IDS}` must be an array of strings")))?;
    if page.parameters.len() > 1 {
        return Err(Fault::invalid(format!("`{NATIVE_IDS}` must be the only list parameter")));
    }
    let start = page.after.map_or(Ok(0), str::parse::<usize>);
    let start = start.map_err(|_| Fault::invalid(format!("the page token is not one for `{NATIVE_IDS}`")))?;
    let mut files = Vec::new();
    let mut bytes = 0;
    for (position, id) in ids.into_iter().enumerate().skip(start) {
        if position - start == page.limit || bytes >= PAGE_BYTES {
            return Ok(ListResult::detailed_page(files, Some(position.to_string())));
        }
        if let Ok(Some((path, found))) = FileType::find(context, id)
            && let size @ ..=LARGEST_FILE = found.status.size
            && let Ok(properties) = FileType::show(context, &path, found, None)
        {
            bytes += size;
            files.push((id.into(), properties));
        }
    }
    Ok(ListResult::detailed_page(files, None))
}

/// The permission of others to read a file.
const READABLE: u32 = 0o004;
/// Their permission to enter a directory.
const SEARCHABLE: u32 = 0o001;

/// Adds the properties of each private file to a page. Like those of a secret file, they have no size and no digest.
///
/// Discovery takes the properties that a list has instead of reading the file, and `extract` then treats its content as a secret.
fn describe_private(root: &Root, page: &mut ListResult) {
    for id in &page.native_ids {
        let Some(path) = path_of(id.as_str()) else { continue };
        let Some(status) = private_status(root, &path) else { continue };
        let mut shown = Map::new();
        show_location(&path, &mut shown);
        show_attributes(status, &mut shown);
        page.resource_properties.insert(id.clone(), Json::Object(shown));
    }
}

/// A file's status, if its own mode or that of a directory between it and the root keeps other users out.
fn private_status(root: &Root, path: &FilePath) -> Option<Status> {
    let mut directory = root.directory(&FilePath::root()).ok()?;
    let mut is_closed = false;
    for name in path.parent().names() {
        directory = directory.enter(name).ok()?;
        is_closed |= directory.own_status().ok()?.mode & SEARCHABLE == 0;
    }
    directory.status(path.name()).ok()?.filter(|status| is_closed || status.mode & READABLE == 0)
}
