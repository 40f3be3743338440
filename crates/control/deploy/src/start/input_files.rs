//! Stores the files that an operation uploads, and notes them among the last versions of their resources.

use crate::prepare::PreparedPlan;
use formwork_core_model::{Metadata, ProjectId, RowId};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::services::blocking::BlockingPool;
use formwork_store_core::{DomainError, DomainTx, FileVersions, ObjectWrite, Record as _, StoredFile};
use std::collections::BTreeMap;

/// The writes that begin an operation. They take the bytes out of its attachments. `minted` has the ids of its new rows.
pub(super) async fn writes(
    services: &Services,
    prepared: &mut PreparedPlan,
    minted: &[RowId],
) -> Result<Vec<ObjectWrite>, ControlError> {
    let contents = std::mem::take(&mut prepared.attachments.files);
    let project = &prepared.plan.project;
    let mut writes = Vec::new();
    for (digest, content) in &contents {
        let encrypt = || StoredFile::writes(&services.key, project, digest, content.expose());
        writes.extend(BlockingPool::default().run(encrypt).await);
    }

    // A replacement has several steps for one row.
    let mut sent: BTreeMap<&RowId, Vec<&str>> = BTreeMap::new();
    for step in &prepared.plan.steps {
        if step.action.has_effect() && services.catalog.hints().upload(&step.type_name).is_some() {
            let Some(row) = step.row.id(minted) else { unreachable!("each new row has a minted id") };
            sent.entry(row).or_default().extend(digests(&step.metadata));
        }
    }
    let changed = prepared.rows.iter().filter(|row| sent.contains_key(&row.id));
    let mut present: BTreeMap<&RowId, Vec<&str>> =
        changed.map(|row| (&row.id, digests(row.declared_metadata()))).collect();
    for (row, sent) in sent {
        let present = present.remove(row).unwrap_or_default();
        if !present.is_empty() || !sent.is_empty() {
            writes.push(FileVersions::write_next(&*services.reader, project, row, &present, &sent).await?);
        }
    }
    Ok(writes)
}

fn digests(metadata: &Metadata) -> Vec<&str> {
    metadata.files.values().map(String::as_str).collect()
}

/// Deletes the files of a project.
pub fn delete_all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    for query in [FileVersions::query(), StoredFile::query()] {
        for object in tx.list(&query.in_project(project))?.items {
            tx.delete(&object.id)?;
        }
    }
    Ok(())
}
