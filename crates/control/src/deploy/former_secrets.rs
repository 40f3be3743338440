//! The secrets of objects that leave the state and stay at their providers.
//!
//! Only a row knows that a value in an ordinary property is secret. Its paths are kept when the row gives up the object, so
//! that discovery goes on concealing them.

use crate::ControlError;
use formwork_core_model::{
    Action, DeletionPolicy, NativeId, Object, Path, Plan, PluginHints, ProjectId, Row, RowId, Segment,
    TargetRev, TypeName, secret_paths_of, sha256_hex,
};
use formwork_engine::FormerSecrets;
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
}

impl Record for FormerSecretsDoc {
    const TYPE: &'static str = "former_secrets";
}

fn query(project: &ProjectId) -> ListQuery {
    FormerSecretsDoc::query().in_project(project).page(MAX_RECORDS, 0)
}

/// The secrets of the objects that a project has given up. An object may be reachable through several targets, so they
/// hold for all.
pub(crate) async fn load(reader: &dyn Reader, project: &ProjectId) -> Result<FormerSecrets, ControlError> {
    let mut all = FormerSecrets::default();
    for record in reader.objects(&query(project)).await?.items {
        let doc = FormerSecretsDoc::from_document(&record.id, &record.doc)?;
        all.add(&doc.type_name, &doc.native_id, doc.paths);
    }
    Ok(all)
}

/// Deletes the records of a project.
pub(crate) fn delete_all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    for record in tx.list(&query(project))?.items {
        tx.delete(&record.id)?;
    }
    Ok(())
}

/// The writes for the objects that a plan may give up. They begin its operation, so no discovery comes before them.
pub(super) fn writes(plan: &Plan, rows: &[Row], hints: &PluginHints) -> Vec<ObjectWrite> {
    let leaving = plan.steps.iter().filter(|step| match step.action {
        Action::Forget => plan.types.get(&step.type_name).is_none_or(|pinned| !pinned.abilities.data_source),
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
        let whose = serde_json::json!([plan.project, object.target.name, object.type_name, object.native_id]);
        let id = format!("fsec_{}", &sha256_hex(whose.to_string().as_bytes())[..24]);
        // The object may have been given up before, with other secrets.
        writes.push(ObjectWrite::Delete { id: id.clone() });
        let paths = secret_paths(object, hints);
        if !paths.is_empty() {
            let doc = FormerSecretsDoc {
                type_name: object.type_name.clone(),
                native_id: object.native_id.clone(),
                paths,
            };
            writes.push(ObjectWrite::Insert(doc.new_object(&id, Some(&plan.project))));
        }
    }
    writes
}

/// The paths of an object's secrets. A list counts as a whole, because its elements may move.
pub(crate) fn secret_paths(object: &Object, hints: &PluginHints) -> Vec<Path> {
    let mut paths = BTreeSet::new();
    for path in [&object.sent, &object.echo].into_iter().flat_map(secret_paths_of) {
        let keys = path.segments().iter().take_while(|segment| matches!(segment, Segment::Key(_)));
        paths.insert(keys.cloned().collect::<Path>());
    }
    for content in hints.contents(&object.type_name) {
        if content.spelling_paths().iter().any(|path| paths.contains(path)) {
            paths.extend(content.property_paths());
            paths.extend(content.checksum_paths());
        }
    }
    paths.into_iter().collect()
}
