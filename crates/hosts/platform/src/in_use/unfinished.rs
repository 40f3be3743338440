//! Lists the unfinished work of a project without reading its history. Unfinished records have a mark: a link in the
//! store's index, by which they can be listed.

use crate::automation::queue::{self, Kind};
use crate::marks::{PAUSED, UNFINISHED_RUN, marked};
use formwork_core_model::ProjectId;
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, StoredObject};

/// The runs, paused generations, pending approvals, queued firings and open tasks of a project.
pub(super) fn all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<Vec<StoredObject>, DomainError> {
    let mut all = Vec::new();
    for (type_name, mark) in
        [("orchestration_run", UNFINISHED_RUN), ("generation", PAUSED), ("approval", PAUSED)]
    {
        all.extend(tx.list(&marked(type_name, mark, usize::MAX).in_project(project))?.items);
    }
    for kind in [Kind::EvalRun, Kind::Firing] {
        for entry in queue::of_kind(tx, kind)? {
            let record = tx.get(&entry.record)?.filter(|record| record.project.as_ref() == Some(project));
            // The deletes of a destroy or a rollback cause events, whose firings must not keep it from ending.
            all.extend(record.filter(|record| record.doc["properties"]["source"] != "event"));
        }
    }
    for workflow in tx.list(&ListQuery::of_type("workflow").in_project(project))?.items {
        let linked = Some(Link { field: "open_in".to_owned(), to: workflow.id });
        all.extend(tx.list(&ListQuery { linked, ..ListQuery::of_type("task").in_project(project) })?.items);
    }
    Ok(all)
}
