//! `LOCAL::FS::File`.

use super::content::{Content, Spelling, Spellings, show};
use super::located::{
    Needed, attributes, capabilities, gone, into_directory, location, page_of, path_of, present,
    show_attributes, show_location, unmoved,
};
use super::named_files::{self, NATIVE_IDS};
use super::owner_only;
use crate::confined::{Attributes, FilePath, Found, Kind, Status};
use crate::fault::Fault;
use crate::fields::{self, Extent, Fields};
use crate::local_type::{LocalType, Object, Page, Site, View};
use formwork_model::{ClientToken, Json, Path, TypeAbilities, TypeCapabilities};
use formwork_plugin::{ListResult, PropertyProblem};
use serde_json::Map;

/// The permissions of a file for which none are declared.
const MODE: u32 = 0o644;
/// The same for a secret one.
const SECRET_MODE: u32 = 0o600;

pub(crate) struct FileType;

struct Declared {
    path: FilePath,
    content: Content,
    attributes: Attributes,
}

fn declared(fields: &mut Fields<'_>) -> Option<Declared> {
    let path = location(fields);
    let content = Content::declared(fields);
    let attributes = attributes(fields, Needed::Read);
    Some(Declared { path: path?, content: content?, attributes })
}

impl FileType {
    pub(super) fn find(site: &Site, id: &str) -> Result<Option<(FilePath, Found)>, Fault> {
        let Some(path) = path_of(id).filter(|path| !path.is_root()) else { return Ok(None) };
        let found = present(site.root.parent_of(&path).and_then(|parent| parent.open_file(path.name())))?;
        Ok(found.map(|found| (path, found)))
    }

    pub(super) fn show(
        site: &Site,
        path: &FilePath,
        found: Found,
        prior: Option<&Json>,
    ) -> Result<Json, Fault> {
        let mut shown = Map::new();
        show_location(path, &mut shown);
        show_attributes(found.status, &mut shown);
        show(found, Spellings::new(&site.root).get(path)?.as_ref(), prior, &mut shown)?;
        Ok(Json::Object(shown))
    }

    /// The object as it is now, for an answer.
    fn object(site: &Site, path: &FilePath, declared: &Json) -> Result<Object, Fault> {
        let id = path.as_str().to_owned();
        let Some((path, found)) = Self::find(site, &id)? else { return Err(gone("file", &id)) };
        let properties = Self::show(site, &path, found, Some(declared))?;
        Ok(Object { native_id: id, properties })
    }

    /// What a file keeps of its attributes when it is written anew.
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

    fn create(&self, site: &Site, properties: &Json, _: Option<ClientToken>) -> Result<Object, Fault> {
        let Declared { path, content, mut attributes } = fields::read("a file", properties, declared)?;
        let is_secret = content.spelling == Spelling::Secret;
        attributes.mode.get_or_insert(if is_secret { SECRET_MODE } else { MODE });
        let parent = into_directory(site.root.parent_of(&path))?;
        if let Some(status) = parent.status(path.name())? {
            let what = match status.kind {
                Kind::File => "a file",
                Kind::Directory => "a directory",
                Kind::Symlink => "a symbolic link",
                Kind::Other => "a special file",
            };
            return Err(Fault::exists(format!("{what} already exists at `{path}`")));
        }
        Spellings::new(&site.root)
            .around(&path, &content, || parent.make_file(path.name(), content.bytes.expose(), attributes))?;
        Self::object(site, &path, properties).map_err(Fault::after_effect)
    }

    fn read(&self, site: &Site, id: &str, view: View<'_>) -> Result<Option<Json>, Fault> {
        let found = Self::find(site, id)?;
        found.map(|(path, found)| Self::show(site, &path, found, view.prior)).transpose()
    }

    fn update(&self, site: &Site, id: &str, properties: &Json) -> Result<Object, Fault> {
        let (_, found) = Self::find(site, id)?.ok_or_else(|| gone("file", id))?;
        let Declared { path, content, attributes } = fields::read("a file", properties, declared)?;
        unmoved(&path, id)?;
        let attributes = Self::kept(found.status, attributes);
        let parent = site.root.parent_of(&path)?;
        Spellings::new(&site.root).around(&path, &content, || {
            parent.replace_file(path.name(), content.bytes.expose(), attributes)
        })?;
        Self::object(site, &path, properties)
    }

    fn update_keeping(
        &self,
        site: &Site,
        id: &str,
        properties: &Json,
        kept: &[Path],
    ) -> Result<Object, Fault> {
        // An update lacks the content only if that is ignored and no longer has the declared form.
        let mut names = Spelling::ALL.map(Spelling::property).into_iter();
        if names.any(|name| properties.get(name).is_some() && !kept.contains(&Path::of([name]))) {
            return self.update(site, id, properties);
        }
        let (_, found) = Self::find(site, id)?.ok_or_else(|| gone("file", id))?;
        let mut others = properties.as_object().cloned().unwrap_or_default();
        others.retain(|name, _| Spelling::ALL.iter().all(|spelling| spelling.property() != name));
        let (path, attributes) = fields::read("a file", &others.into(), |fields: &mut Fields<'_>| {
            let path = location(fields);
            let attributes = attributes(fields, Needed::Read);
            Some((path?, attributes))
        })?;
        unmoved(&path, id)?;
        found.set(attributes, &path)?;
        Self::object(site, &path, properties)
    }

    fn delete(&self, site: &Site, id: &str) -> Result<bool, Fault> {
        let Some(path) = path_of(id).filter(|path| !path.is_root()) else { return Ok(false) };
        let mut existed = false;
        // It need not be readable to be removed.
        if let Some(parent) = present(site.root.parent_of(&path).map(Some))?
            && parent.status(path.name())?.is_some_and(|status| status.kind == Kind::File)
        {
            parent.unlink(path.name())?;
            existed = true;
        }
        Spellings::new(&site.root).forget(&path)?;
        Ok(existed)
    }

    fn list(&self, site: &Site, page: Page<'_>) -> Result<ListResult, Fault> {
        if let Some(ids) = page.parameters.get(NATIVE_IDS) {
            return named_files::page(site, ids, page);
        }
        let mut listed = page_of(site, Kind::File, page)?;
        owner_only::describe(&site.root, &mut listed);
        Ok(listed)
    }
}
