//! The secrets of objects that leave the state and stay at their providers.
//!
//! Only a row knows that a value in an ordinary property is secret. The paths of such values are kept when the row
//! gives up its object, so that discovery goes on masking them. Their digests are kept too, in case the object gets
//! another id.

use formwork_core_model::{
    Action, DeletionPolicy, Digest, NativeId, Object, Path, Plan, PlannedLeaf, PluginHints, ProjectId, Row,
    RowId, Segment, Step, TargetRev, TypeName, Undo, secret_paths_of, sha256_hex,
};
use formwork_engine::FormerSecrets;
use formwork_services::error::ControlError;
use formwork_store_core::{DomainError, DomainTx, ListQuery, ObjectWrite, Reader, Record};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, HashSet};

/// The maximum number of records that one query lists.
const MAX_RECORDS: usize = 1_000_000;

/// The stored paths of one object's secrets.
#[derive(Debug, Serialize, Deserialize)]
struct FormerSecretsDoc {
    type_name: TypeName,
    native_id: NativeId,
    paths: Vec<Path>,
    #[serde(default)]
    digests: Vec<(Path, Digest)>,
}

impl Record for FormerSecretsDoc {
    const TYPE: &'static str = "former_secrets";
}

impl FormerSecretsDoc {
    /// The writes that delete the record `id`, and store this one in its place unless it has no paths.
    fn replacing(&self, id: String, project: &ProjectId) -> impl Iterator<Item = ObjectWrite> + use<> {
        let insert =
            (!self.paths.is_empty()).then(|| ObjectWrite::Insert(self.new_object(&id, Some(project))));
        std::iter::once(ObjectWrite::Delete { id }).chain(insert)
    }
}

fn query(project: &ProjectId) -> ListQuery {
    FormerSecretsDoc::query().in_project(project).page(MAX_RECORDS, 0)
}

/// The secrets of the objects that a project has given up. An object may be reachable through several targets, so they
/// hold for all.
pub async fn load(reader: &dyn Reader, project: &ProjectId) -> Result<FormerSecrets, ControlError> {
    let mut all = FormerSecrets::default();
    add_stored(&mut all, reader, project).await?;
    Ok(all)
}

/// Like [`load`], for secrets of which some are known already.
pub async fn add_stored(
    all: &mut FormerSecrets,
    reader: &dyn Reader,
    project: &ProjectId,
) -> Result<(), ControlError> {
    for record in reader.objects(&query(project)).await?.items {
        let doc = FormerSecretsDoc::from_document(&record.id, &record.doc)?;
        all.add(&doc.type_name, &doc.native_id, doc.paths);
        all.add_digests(&doc.type_name, &doc.digests);
    }
    Ok(())
}

/// Adds the digests of the secrets of managed objects, which discovery finds as unmanaged once they are renamed
/// outside.
pub fn add_managed(all: &mut FormerSecrets, rows: &[Row], hints: &PluginHints) {
    for object in rows.iter().flat_map(|row| row.deposed.iter().chain(&row.current)) {
        all.add_digests(&object.type_name, &secret_digests(object, hints));
    }
}

/// The digests of an object's secrets, with their paths. Content that can be given in several properties is listed
/// under each of them, since a read may return any.
fn secret_digests(object: &Object, hints: &PluginHints) -> Vec<(Path, Digest)> {
    let mut digests = BTreeSet::new();
    for properties in [&object.sent, &object.echo] {
        properties.for_each_leaf(&mut |path, leaf| {
            let Some(digest) = leaf.digest() else { return };
            digests.insert((path.clone(), digest));
            for content in hints.contents(&object.type_name) {
                let spellings = content.spelling_paths();
                if spellings.contains(path) {
                    digests.extend(spellings.into_iter().map(|spelling| (spelling, digest)));
                }
            }
        });
    }
    digests.into_iter().collect()
}

/// Deletes the records of a project.
pub fn delete_all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    for record in tx.list(&query(project))?.items {
        tx.delete(&record.id)?;
    }
    Ok(())
}

/// The writes for the objects that a plan may give up. They begin its operation, so no discovery comes before them.
pub(crate) fn writes(plan: &Plan, rows: &[Row], hints: &PluginHints) -> Vec<ObjectWrite> {
    let leaving = plan.steps.iter().filter(|step| match step.action {
        Action::Forget => !plan.is_data_source(&step.type_name),
        Action::Cleanup { .. } | Action::Delete { .. } => step.deletion_policy != DeletionPolicy::Delete,
        _ => false,
    });
    let leaving: HashSet<&RowId> = leaving.filter_map(|step| step.row.existing()).collect();
    let rows = rows.iter().filter(|row| leaving.contains(&row.id));
    let mut writes = Vec::new();
    for object in rows.flat_map(|row| row.deposed.iter().chain(&row.current)) {
        if object.target == TargetRev::default() {
            continue;
        }
        let id = record_id(plan, &object.target, &object.type_name, &object.native_id);
        // The object may have been given up before, with other secrets.
        writes.push(ObjectWrite::Delete { id: release_id(&id) });
        let doc = FormerSecretsDoc {
            type_name: object.type_name.clone(),
            native_id: object.native_id.clone(),
            paths: secret_paths(object, hints),
            digests: secret_digests(object, hints),
        };
        writes.extend(doc.replacing(id, &plan.project));
    }
    // A rollback gives up an imported object again, possibly after secrets were sent to it.
    for step in plan.steps.iter().filter(|step| step.undo == Undo::Release) {
        let Action::Adopt { native_id } = &step.action else { continue };
        let paths = declared_secret_paths(plan, step, hints);
        if !paths.is_empty() {
            let id = release_id(&record_id(plan, &step.target, &step.type_name, native_id));
            let doc = FormerSecretsDoc {
                type_name: step.type_name.clone(),
                native_id: native_id.clone(),
                paths,
                digests: Vec::new(),
            };
            writes.extend(doc.replacing(id, &plan.project));
        }
    }
    writes
}

fn record_id(plan: &Plan, target: &TargetRev, type_name: &TypeName, native_id: &NativeId) -> String {
    let whose = serde_json::json!([plan.project, target.name, type_name, native_id]);
    format!("fsec_{}", &sha256_hex(whose.to_string().as_bytes())[..24])
}

/// The id of the record for an imported object that a rollback may release. That record is separate from `record`,
/// because the object still has the secrets that it had when it was given up earlier.
fn release_id(record: &str) -> String {
    format!("{record}_import")
}

/// The paths at which a plan may send secrets to the object that a step imports.
fn declared_secret_paths(plan: &Plan, import: &Step, hints: &PluginHints) -> Vec<Path> {
    let mut paths = import.before.as_ref().map_or_default(secret_paths_of);
    let own = plan.steps.iter().skip(import.id.index()).filter(|step| step.row == import.row);
    for declared in own.filter_map(|step| step.after.as_ref()) {
        declared.for_each_leaf(&mut |path, leaf| {
            if !matches!(leaf, PlannedLeaf::Unknown { secret: false, .. }) {
                paths.push(path.clone());
            }
        });
    }
    with_related_paths(&paths, &import.type_name, hints)
}

/// The paths of an object's secrets.
pub fn secret_paths(object: &Object, hints: &PluginHints) -> Vec<Path> {
    let secrets: Vec<Path> = [&object.sent, &object.echo].into_iter().flat_map(secret_paths_of).collect();
    with_related_paths(&secrets, &object.type_name, hints)
}

/// The paths of secrets with their other spellings and checksums. A list counts as a whole, because its elements may
/// move.
fn with_related_paths(secrets: &[Path], type_name: &TypeName, hints: &PluginHints) -> Vec<Path> {
    let mut paths = BTreeSet::new();
    for path in secrets {
        let keys = path.segments().iter().take_while(|segment| matches!(segment, Segment::Key(_)));
        paths.insert(keys.cloned().collect::<Path>());
    }
    for content in hints.contents(type_name) {
        if content.spelling_paths().iter().any(|path| paths.contains(path)) {
            paths.extend(content.property_paths());
            paths.extend(content.checksum_paths());
        }
    }
    paths.into_iter().collect()
}
