//! The local files that properties name, such as a function's archive. A plugin reads them itself, so no row has their content.
//!
//! They are [inputs] of the plan that sends them. A row keeps their keyed digests, by which an undo finds the earlier content.

mod inputs;

use super::FormaPlanner;
use formwork_core_model::setting_names::{holds_checksum, may_name_sent_file};
use formwork_core_model::{
    Action, Catalog as _, FileContent, Json, Object, Patch, Path, Plan, ProjectId, Row, RowId, RowObject,
    Segment, Step, Stored, TargetName, TypeName,
};
use formwork_deploy::shared::file_checksums::Checksums;
use formwork_services::services::Services;
use formwork_services::services::blocking::BlockingPool;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{StoreError, StoredFile};
use std::collections::{BTreeMap, HashSet};
use std::path::PathBuf;

/// The setting of a target with the directory in which its relative paths start.
const WORKING_DIRECTORY: &str = "workingDirectory";

/// A file that a property names.
pub(crate) struct NamedFile {
    pub(crate) property: Path,
    /// The property's value.
    pub(crate) name: String,
    location: PathBuf,
}

/// A step that would send an earlier declaration, or after which an undo would.
pub(crate) struct Resend<'a> {
    pub(crate) step: &'a Step,
    /// The row with that declaration.
    pub(crate) earlier: &'a Row,
    /// The properties of the later one, if there is one.
    pub(crate) later: Option<Json>,
}

/// Finds and compares the files of one plan.
pub(crate) struct LocalFiles<'a> {
    catalog: &'a TypeCatalog,
    services: &'a Services,
    project: ProjectId,
    rows: &'a [Row],
    checksums: Checksums,
    /// The working directories that targets set, by their labels.
    directories: BTreeMap<String, PathBuf>,
}

impl<'a> LocalFiles<'a> {
    pub(crate) fn new(planner: &'a FormaPlanner, plan: &Plan, rows: &'a [Row]) -> Self {
        let stored = rows.iter().filter(|row| row.is_target());
        let stored = stored.filter_map(|row| Some((&row.label, row.current.as_ref()?.sent.masked())));
        let planned = plan.steps.iter().filter(|step| step.is_target());
        let planned = planned.filter_map(|step| Some((&step.label, step.after.as_ref()?.masked())));
        let mut directories = BTreeMap::new();
        for (label, properties) in stored.chain(planned) {
            let directory = properties["config"][WORKING_DIRECTORY].as_str().unwrap_or_default();
            directories.insert(label.to_string(), PathBuf::from(directory));
        }
        Self {
            catalog: &planner.services.catalog,
            services: &planner.services,
            project: plan.project.clone(),
            rows,
            checksums: Checksums::from_services(&planner.services),
            directories,
        }
    }

    /// For each resend that lacks one, the first file whose earlier content is neither stored nor on disk. A file that one of them writes
    /// returns with its resource.
    pub(crate) async fn changed<'r>(&self, resends: &'r [Resend<'r>]) -> Vec<(&'r Resend<'r>, NamedFile)> {
        let mut sent = Vec::new();
        for resend in resends {
            let Some(object) = &resend.earlier.current else { continue };
            let mut named = self.named(&object.type_name, &object.target.name, &object.sent.masked());
            named.retain(|file| self.sends(resend.step, &file.property));
            if let Some(upload) = self.stored_upload(resend.earlier).await {
                named.retain(|file| file.property != upload);
            }
            if !named.is_empty() {
                sent.push((resend, named));
            }
        }
        if sent.is_empty() {
            return Vec::new();
        }
        let writers: HashSet<&RowId> =
            resends.iter().filter_map(|resend| resend.step.row.existing()).collect();
        let present = self.rows.iter().filter(|row| writers.contains(&row.id));
        let rows = present.chain(resends.iter().map(|resend| resend.earlier));
        let written: HashSet<PathBuf> = rows.flat_map(|row| self.written_by(row)).collect();
        let is_changed = |resend: &Resend<'_>, file: &NamedFile| {
            if written.contains(&file.location) {
                return false;
            }
            match resend.earlier.declared_metadata().files.get(&file.property.pointer()) {
                Some(recorded) => self.digest(file).as_ref() != Some(recorded),
                None => contradicts_checksum(resend, file, &self.checksums),
            }
        };
        let read = || {
            let first = |(resend, named): (&'r Resend<'r>, Vec<NamedFile>)| {
                Some((resend, named.into_iter().find(|file| is_changed(resend, file))?))
            };
            sent.into_iter().filter_map(first).collect()
        };
        BlockingPool::default().run(read).await
    }

    /// The property with the file that a row has uploaded, if that file is stored and can be read.
    async fn stored_upload(&self, row: &Row) -> Option<Path> {
        let property = Path::of([self.catalog.hints().upload(&row.type_name)?]);
        self.stored(row.declared_metadata().files.get(&property.pointer())?).await.ok()??;
        Some(property)
    }

    /// The first file whose checksum a step does not return to the earlier one, since that follows another resource. `present`
    /// has the properties that were last sent.
    pub(crate) fn unreturned(
        &self,
        earlier: &Row,
        step: &Step,
        present: Option<&Stored>,
    ) -> Option<NamedFile> {
        let object = earlier.current.as_ref()?;
        let planned = |path: &Path| match &step.after {
            Some(after) => after.at(path)?.comparable(),
            None => Some(present?.at(path)?.comparable()),
        };
        let differs = |(path, text): (Path, String)| {
            planned(&path).is_some_and(|value| value.as_str().is_some_and(|own| own != text))
        };
        let named = self.named(&object.type_name, &object.target.name, &object.sent.masked());
        named.into_iter().find(|file| checksums_beside(&object.sent.masked(), file).into_iter().any(differs))
    }

    /// The first file that was sent with another content since the earlier row, and that a step does not send again.
    pub(crate) fn overwritten(&self, earlier: &Row, present: &Row, step: &Step) -> Option<NamedFile> {
        let [then, now] = [earlier, present].map(|row| &row.declared_metadata().files);
        let object = earlier.current.as_ref().filter(|_| then != now)?;
        let is_unsent = |file: &NamedFile| match step.action {
            Action::NoOp | Action::Record => true,
            _ => !self.sends(step, &file.property),
        };
        let differs = |file: &NamedFile| {
            let pointer = file.property.pointer();
            then.get(&pointer).zip(now.get(&pointer)).is_some_and(|(then, now)| then != now)
        };
        let named = self.named(&object.type_name, &object.target.name, &object.sent.masked());
        named.into_iter().find(|file| is_unsent(file) && differs(file))
    }

    /// The files that some properties may name.
    fn named(&self, type_name: &TypeName, target: &TargetName, properties: &Json) -> Vec<NamedFile> {
        let abilities = self.catalog.abilities_of(type_name);
        let is_group = self.catalog.is_group(type_name);
        let mut found = Vec::new();
        if is_group {
            // The code of a module is stored.
            collect(&properties["inputs"], &mut Path::of(["inputs"]), false, &mut found);
        } else if !abilities.data_source && !target.as_str().is_empty() {
            collect(properties, &mut Path::root(), false, &mut found);
            if let Some(name) =
                self.catalog.hints().upload(type_name).filter(|name| !may_name_sent_file(name))
            {
                collect(&properties[name], &mut Path::of([name]), true, &mut found);
            }
        }
        // Only providers run in the working directory.
        found.retain(|(_, name)| is_group || abilities.plans || name.starts_with('/'));
        let file = |(property, name): (Path, String)| NamedFile {
            property,
            location: self.locate(target, &name),
            name,
        };
        found.into_iter().map(file).collect()
    }

    /// Whether a step may send the file that a property names. Only a type's hint can rule that out for an update.
    fn sends(&self, step: &Step, property: &Path) -> bool {
        let is_in = |name: &String, path: &Path| Path::of([name]).contains(path);
        match (&step.action, &step.patch, self.catalog.hints().content_attribute(step.type_name.as_str())) {
            (Action::Update, Patch::Final(patch), Some(hint))
                if hint.sources.iter().any(|name| is_in(name, property)) =>
            {
                let mut names = hint.sources.iter().chain(&hint.rewritten_by).chain([&hint.attribute]);
                names.any(|name| patch.iter().any(|change| is_in(name, &change.path)))
            }
            _ => true,
        }
    }

    /// The files that a row's objects write.
    fn written_by(&self, row: &Row) -> Vec<PathBuf> {
        let Some(object) = &row.current else { return Vec::new() };
        let target = &object.target.name;
        let own = self.written(&row.type_name, target, &object.sent.masked());
        let inner = self.written_inside(object).into_iter();
        let managed = inner.filter(|(address, _)| !address.split('.').any(|part| part == "data"));
        own.into_iter().chain(managed.map(|(_, file)| file)).collect()
    }

    /// The files that the objects and the data sources inside a row's object write, each with its writer's address.
    fn written_inside<'o>(&self, object: &'o Object) -> Vec<(&'o str, PathBuf)> {
        let file = |inner: RowObject<'o>| {
            let attributes = object.echo.at(&inner.path())?.masked();
            let name = output_of(&attributes, attributes.get("content").is_some())?;
            Some((inner.address, self.locate(&object.target.name, name)))
        };
        self.catalog.inner_objects(object).into_iter().filter_map(file).collect()
    }

    /// The file that an object with these properties writes.
    fn written(&self, type_name: &TypeName, target: &TargetName, properties: &Json) -> Option<PathBuf> {
        let has_content = self.catalog.get(type_name)?.schema().property("content").is_some();
        Some(self.locate(target, output_of(properties, has_content)?))
    }

    /// A name below its target's working directory.
    fn path(&self, target: &TargetName, name: &str) -> PathBuf {
        self.directories.get(target.as_str()).cloned().unwrap_or_default().join(name)
    }

    fn locate(&self, target: &TargetName, name: &str) -> PathBuf {
        let location = self.path(target, name);
        std::path::absolute(&location).unwrap_or(location)
    }

    fn digest(&self, file: &NamedFile) -> Option<String> {
        self.checksums.digest(&self.services.key, &file.name, &file.location)
    }

    /// Whether a type's plugin can be given a copy of a file. Other names are only guessed to be of local files, and their paths
    /// may matter, as that of a container's mount does.
    fn is_uploaded(&self, type_name: &TypeName, file: &NamedFile) -> bool {
        self.catalog.hints().upload(type_name).is_some_and(|name| file.property == Path::of([name]))
    }

    async fn stored(&self, digest: &str) -> Result<Option<FileContent>, StoreError> {
        StoredFile::open(&*self.services.reader, &self.services.key, &self.project, digest).await
    }
}

/// Adds the strings in a value whose properties may name a file. `is_named` says that of the value's own property.
fn collect(value: &Json, path: &mut Path, is_named: bool, found: &mut Vec<(Path, String)>) {
    match value {
        Json::String(name) if is_named && !name.is_empty() => found.push((path.clone(), name.clone())),
        Json::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                path.push(Segment::Index(at));
                collect(item, path, is_named, found);
                path.pop();
            }
        }
        Json::Object(members) => {
            // A container's mount is not sent, and may change all the time.
            for (name, member) in members.iter().filter(|(name, _)| name.as_str() != "mounts") {
                path.push(Segment::Key(name.as_str().into()));
                collect(member, path, may_name_sent_file(name), found);
                path.pop();
            }
        }
        _ => {}
    }
}

/// For a file without a digest, as in the rows of release 0.4.0: whether the later declaration gave the same file another checksum,
/// and the file does not have the earlier one.
fn contradicts_checksum(resend: &Resend<'_>, file: &NamedFile, checksums: &Checksums) -> bool {
    let Some(object) = &resend.earlier.current else { return false };
    let later = |path: &Path| path.get(resend.later.as_ref()?)?.as_str();
    later(&file.property).is_none_or(|name| name == file.name)
        && checksums_beside(&object.sent.masked(), file)
            .iter()
            .any(|(path, text)| later(path) != Some(text.as_str()) && !checksums.is_of(text, &file.location))
}

/// The checksums that are declared beside a file's name, each with its path.
fn checksums_beside(properties: &Json, file: &NamedFile) -> Vec<(Path, String)> {
    let mut parent = file.property.clone();
    parent.pop();
    let beside = parent.get(properties).and_then(Json::as_object);
    let checksums = beside.into_iter().flatten().filter(|(name, _)| holds_checksum(name));
    checksums
        .filter_map(|(name, value)| Some((parent.key(name.as_str()), value.as_str()?.to_owned())))
        .collect()
}

/// The name of the file that an object writes: its `output_path`, or its `filename` if it has a content of its own.
fn output_of(attributes: &Json, has_content: bool) -> Option<&str> {
    attributes["output_path"].as_str().or(attributes["filename"].as_str().filter(|_| has_content))
}
