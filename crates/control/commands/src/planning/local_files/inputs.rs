//! Makes the files that a plan sends its inputs. It carries the bytes of uploads, and has only the digests of the others.

use super::{LocalFiles, NamedFile, checksums_beside};
use crate::planning::options::PlanOptions;
use formwork_core_model::Catalog as _;
use formwork_core_model::{Action, FileContent, InputFile, Patch, Plan, Planned, Row, RowId, Step};
use formwork_deploy::shared::file_checksums::Checksums;
use formwork_engine_core::namespace_of;
use formwork_planner::PlanOutput;
use formwork_secret::for_each_text;
use formwork_services::error::ControlError;
use formwork_services::services::blocking::BlockingPool;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::PathBuf;

/// The most bytes that a plan carries. The limit of a plan file has room for them.
const MAX_CARRIED_BYTES: usize = 128 << 20;

/// A file that a step sends.
struct SentFile {
    /// The step's index.
    step: usize,
    file: NamedFile,
    /// Its digest in a declaration that was rebuilt from a row.
    declared: Option<String>,
}

impl LocalFiles<'_> {
    /// Lists the inputs of a plan, and gives each step the digests of its files. An undo sends the stored files of its
    /// declarations. `carried` has the files that an approved plan was shown with, and gets those of this one.
    ///
    /// # Errors
    /// The store fails, or this disk has another file in the place of an upload that the client did not send.
    pub(crate) async fn record(
        &self,
        output: &mut PlanOutput,
        options: &PlanOptions,
        carried: &mut BTreeMap<PathBuf, FileContent>,
    ) -> Result<(), ControlError> {
        let PlanOutput { plan, attachments, .. } = output;
        let is_undo = options.puts_back;
        let shown = std::mem::take(carried);
        let mut room = MAX_CARRIED_BYTES;
        let (sent, written) = self.sent_files(plan);
        for SentFile { step, file, declared } in sent {
            let is_uploaded = self.is_uploaded(&plan.steps[step].type_name, &file);
            let mut content = match declared {
                Some(digest) if is_undo && is_uploaded => self.stored(&digest).await?,
                _ => None,
            };
            if written.contains(&file.location) && content.is_none() {
                continue;
            }
            let read = || {
                let step = &plan.steps[step];
                // The file on this disk comes first only if the step has its checksum, as when a data source has just built it.
                let received = options.uploads.get(&self.path(&step.target.name, &file.name));
                let received = received.filter(|_| is_uploaded && !self.has_checksum(step, &file, None));
                let is_input = content.is_some() || self.is_input(plan, step, &file, received);
                if is_input && is_uploaded && content.is_none() {
                    let known = carried.get(&file.location).or(shown.get(&file.location));
                    let known = known.or(received.filter(|bytes| bytes.expose().len() <= room)).cloned();
                    content = known.or_else(|| self.checksums.content(&file.location, room));
                    if let Some(content) = &content
                        && carried.insert(file.location.clone(), content.clone()).is_none()
                    {
                        room = room.saturating_sub(content.expose().len());
                    }
                }
                let digest = match &content {
                    Some(content) => Checksums::digest_of_content(&self.services.key, &file.name, content),
                    None => self.digest(&file)?,
                };
                Some((digest, is_input))
            };
            let Some((digest, is_input)) = BlockingPool::default().run(read).await else {
                let step = &plan.steps[step];
                if is_uploaded && !is_undo && self.is_lacking(plan, step, &file) {
                    let (label, path) = (step.label.clone(), self.path(&step.target.name, &file.name));
                    plan.files.push(InputFile {
                        label,
                        name: file.name,
                        path,
                        digest: String::new(),
                        is_carried: false,
                    });
                }
                continue;
            };
            if is_input && is_uploaded && !shown.contains_key(&file.location) {
                self.check_unsent(&plan.steps[step], &file, options).await?;
            }
            let step = &mut plan.steps[step];
            step.metadata.files.insert(file.property.pointer(), digest.clone());
            if is_input {
                let is_carried = content.is_some();
                attachments.files.extend(content.map(|content| (digest.clone(), content)));
                let path = self.path(&step.target.name, &file.name);
                plan.files.push(InputFile {
                    label: step.label.clone(),
                    name: file.name,
                    path,
                    digest,
                    is_carried,
                });
            }
        }
        Ok(())
    }

    /// Fails if the client sent only the checksum of an upload, and neither that nor the step's is of the file on this disk.
    async fn check_unsent(
        &self,
        step: &Step,
        file: &NamedFile,
        options: &PlanOptions,
    ) -> Result<(), ControlError> {
        let name = InputFile::checksum_name(&self.path(&step.target.name, &file.name));
        let Some(checksum) = options.uploads.get(&name) else { return Ok(()) };
        let is_meant = || {
            self.checksums.is_of(&String::from_utf8_lossy(checksum.expose()), &file.location)
                || self.has_checksum(step, file, None)
                || !self.checksums.is_readable(&file.location)
        };
        if BlockingPool::default().run(is_meant).await {
            return Ok(());
        }
        Err(ControlError::validation(format!(
            "`{}`, which `{}` uploads, is too large to send, and the server has another file at that path. \
             Put yours there.",
            file.name, step.label
        )))
    }

    /// The files that the steps send, and those that they are known to write. Each step keeps only the digests of its other files.
    fn sent_files(&self, plan: &mut Plan) -> (Vec<SentFile>, HashSet<PathBuf>) {
        let with_files = self.rows.iter().filter(|row| !row.declared_metadata().files.is_empty());
        let stored: HashMap<&RowId, _> =
            with_files.map(|row| (&row.id, &row.declared_metadata().files)).collect();
        let mut sent = Vec::new();
        let mut written = HashSet::new();
        for (index, step) in plan.steps.iter_mut().enumerate() {
            let is_write = matches!(step.action, Action::Create | Action::Update | Action::Replace);
            let declared = step.metadata.files.clone();
            if (is_write || step.action == Action::Record)
                && declared.is_empty()
                && let Some(files) = step.row.existing().and_then(|id| stored.get(id))
            {
                step.metadata.files.clone_from(files);
            }
            // A data source that is read during the apply may write an archive.
            let runs = is_write || step.action == Action::Read;
            let Some(properties) = step.after.as_ref().filter(|_| runs).map(Planned::masked) else {
                continue;
            };
            written.extend(self.written(&step.type_name, &step.target.name, &properties));
            if !is_write {
                continue;
            }
            let named = self.named(&step.type_name, &step.target.name, &properties);
            let (fresh, kept): (Vec<_>, Vec<_>) =
                named.into_iter().partition(|file| self.sends(step, &file.property));
            step.metadata
                .files
                .retain(|pointer, _| kept.iter().any(|file| file.property.pointer() == *pointer));
            for file in fresh {
                let declared = declared.get(&file.property.pointer()).cloned();
                sent.push(SentFile { step: index, file, declared });
            }
        }
        (sent, written)
    }

    /// Whether the present content of a file is the one to send. It is not if the apply may build the file first, unless the
    /// step declares that content's checksum. `received` is the content that came with the request, in place of the file.
    fn is_input(&self, plan: &Plan, step: &Step, file: &NamedFile, received: Option<&FileContent>) -> bool {
        if received.is_none() && !file.location.exists() {
            // An approved plan may have been shown with it.
            return self.is_uploaded(&step.type_name, file);
        }
        (received.is_some() || self.checksums.is_comparable(&file.location))
            && (!self.may_be_built(plan, step, file) || self.has_checksum(step, file, received))
    }

    /// Whether a step declares the checksum of the `received` content, or without one that of the file on this disk.
    fn has_checksum(&self, step: &Step, file: &NamedFile, received: Option<&FileContent>) -> bool {
        let properties = step.after.as_ref().map_or_default(Planned::masked);
        checksums_beside(&properties, file).iter().any(|(_, text)| match received {
            Some(content) => Checksums::is_of_content(text, content),
            None => self.checksums.is_of(text, &file.location),
        })
    }

    /// Whether a step is sure to read an upload that is missing, and that the apply will not build. With no file to send, any
    /// step of another provider that it refers to is taken for the builder.
    fn is_lacking(&self, plan: &Plan, step: &Step, file: &NamedFile) -> bool {
        let is_named = step.after.as_ref().and_then(|after| after.at(&file.property)?.into_plain()).is_some();
        let has_hint = self.catalog.hints().content_attribute(step.type_name.as_str()).is_some();
        let is_read = step.action != Action::Update || has_hint && matches!(&step.patch, Patch::Final(_));
        let is_builder = |other: &Step| {
            step.references.contains(&other.row)
                && !other.is_target()
                && namespace_of(&other.type_name) != namespace_of(&step.type_name)
                && (other.action.has_effect() || self.catalog.abilities_of(&other.type_name).data_source)
        };
        is_named
            && is_read
            && !file.location.exists()
            // Some providers look for such a file in the home directory.
            && !file.name.starts_with('~')
            && !self.may_be_built(plan, step, file)
            && !plan.steps.iter().any(is_builder)
    }

    /// Whether the step's own module writes a file, or a step that it waits for may. That is a module, a step that mentions the
    /// file's name, or one under `dependsOn`. The cloud that gets an upload builds no local file.
    fn may_be_built(&self, plan: &Plan, step: &Step, file: &NamedFile) -> bool {
        let file_name = file.location.file_name().unwrap_or_default().to_string_lossy();
        let mentions_it = |other: &Step| {
            let mut is_mentioned = false;
            let properties = other.after.as_ref().map_or_default(Planned::masked);
            for_each_text(&properties, &mut |text| is_mentioned |= text.contains(&*file_name));
            is_mentioned
                && self.catalog.hints().upload(&other.type_name).is_none_or(|name| properties[name].is_null())
        };
        let has_depends_on = !step.metadata.lifecycle().depends_on.is_empty();
        let cloud = self.is_uploaded(&step.type_name, file).then(|| namespace_of(&step.type_name));
        let is_awaited_builder = |other: &Step| {
            has_depends_on && !other.is_target() && cloud != Some(namespace_of(&other.type_name))
        };
        let runs = |other: &&Step| other.action.has_effect() || other.action == Action::Read;
        let mut earlier = plan.steps.iter().filter(runs).filter(|other| step.references.contains(&other.row));
        earlier.any(|other| {
            is_awaited_builder(other) || self.catalog.is_group(&other.type_name) || mentions_it(other)
        }) || self.is_written_inside(step, file)
    }

    /// Whether an object or a data source in the step's module has written a file.
    fn is_written_inside(&self, step: &Step, file: &NamedFile) -> bool {
        let is_own = |row: &&Row| Some(&row.id) == step.row.existing();
        let object = self.rows.iter().find(is_own).and_then(|row| row.current.as_ref());
        object.is_some_and(|object| self.written_inside(object).iter().any(|(_, own)| *own == file.location))
    }
}
