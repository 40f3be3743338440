//! The records of `--on-failure restore`. A note says that a restore may still be needed, and a report then takes its
//! place.
//!
//! **Architecture invariant:** an apply's note is stored in the transaction that begins the apply. It is deleted in the
//! one that ends the apply successfully, or in the one that stores the report. That begins the restore, if there is
//! one.

mod report;

pub use report::{
    ReportDoc, ReportEntry, RestoreOutcome, RestoreReport, RestoreStatus, RestoredResource, report_of,
    succeeded_steps,
};

use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{
    Json, Label, OperationId, OperationStatus, OwnerId, Plan, ProjectId, Sealed, StackId, is_target_stack,
};
use formwork_engine::Ending;
use formwork_services::error::ControlError;
use formwork_services::services::pending_restores::PendingRestores;
use formwork_store_core::{DomainTx, ObjectWrite, Reader, Record, Store, StoreError, StoredRecord};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The reason for skipping the restore of an apply that was canceled by force.
pub const GIVEN_UP: &str = "the apply was canceled by force";

/// The note on an apply that is running, or has failed and waits for its restore.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RestoreNote {
    pub apply: OperationId,
    pub project: ProjectId,
    /// The stacks that no other operation may change meanwhile.
    pub stacks: BTreeSet<StackId>,
    /// The targets that no other operation may change meanwhile.
    targets: BTreeSet<Label>,
    /// The facts from before the apply that neither the state nor the history has.
    pub inputs: Sealed,
    /// The process that was attending the apply when that failed.
    pub attendant: Option<OwnerId>,
    /// Whether the apply was canceled by force.
    pub is_given_up: bool,
}

impl Record for RestoreNote {
    const TYPE: &'static str = "restore_note";
}

impl RestoreNote {
    /// The write that stores the note of an apply that begins.
    pub(crate) fn insertion(apply: &OperationId, plan: &Plan, inputs: Sealed) -> ObjectWrite {
        let stacks = plan.stacks.iter().map(|stack| stack.id.clone());
        let note = Self {
            apply: apply.clone(),
            project: plan.project.clone(),
            stacks: stacks.filter(|stack| !is_target_stack(stack)).collect(),
            targets: changed_targets(plan),
            inputs,
            attendant: None,
            is_given_up: false,
        };
        ObjectWrite::Insert(note.new_object(&note_id(apply), None))
    }

    /// The note on an apply, if it still has one.
    pub async fn for_apply(
        reader: &dyn Reader,
        apply: &OperationId,
    ) -> Result<Option<StoredRecord<Self>>, StoreError> {
        Self::load(reader, &note_id(apply)).await
    }

    /// The notes of all projects, oldest first.
    pub async fn all(reader: &dyn Reader) -> Result<Vec<Self>, StoreError> {
        let objects = reader.objects(&Self::query()).await?.items;
        // A damaged note must not stop every other operation.
        let notes =
            objects.into_iter().map(Self::decode).filter_map(formwork_services::records::damaged::reported);
        Ok(notes.map(|record| record.doc).collect())
    }

    /// Whether a plan changes one of its stacks or targets.
    pub(crate) fn overlaps(&self, plan: &Plan) -> bool {
        plan.project == self.project
            && (plan.stacks.iter().any(|stack| self.stacks.contains(&stack.id))
                || !self.targets.is_disjoint(&changed_targets(plan)))
    }
}

/// The write to an apply's note when the apply ends, if it has one. Success deletes the note. Otherwise the note
/// records which process is attending the apply, and whether it was canceled by force.
pub async fn ending_write(
    reader: &dyn Reader,
    pending_restores: &PendingRestores,
    ending: &Ending<'_>,
) -> Result<Option<ObjectWrite>, StoreError> {
    let apply = ending.operation;
    if ending.plan.restore != Some(RestoreRole::Apply) {
        return Ok(None);
    }
    if ending.status == OperationStatus::Succeeded {
        return Ok(Some(ObjectWrite::Delete { id: note_id(apply) }));
    }
    let Some(mut note) = RestoreNote::for_apply(reader, apply).await? else { return Ok(None) };
    note.doc.attendant = pending_restores.has(apply).then(|| pending_restores.owner.clone());
    note.doc.is_given_up = reader.cancel_request(apply).await? == Some(true);
    Ok(Some(ObjectWrite::Update(note.doc.change(&note.original))))
}

/// The write that ends an apply's note. It goes with the insertion of the report, which succeeds once.
pub fn note_removal(apply: &OperationId) -> ObjectWrite {
    ObjectWrite::Delete { id: note_id(apply) }
}

/// Stores a report that needs no operation, with these further writes. Does nothing if the apply has no note any more.
pub async fn close(
    store: &dyn Store,
    apply: &OperationId,
    report: &ReportDoc,
    mut writes: Vec<ObjectWrite>,
) -> Result<(), ControlError> {
    writes.extend([report.insertion(apply), note_removal(apply)]);
    let note = note_id(apply);
    let job = Box::new(move |tx: &mut dyn DomainTx| {
        if tx.get(&note)?.is_some() {
            for write in writes {
                write.apply(tx)?;
            }
        }
        Ok(Json::Null)
    });
    store.domain(None, None, job).await?;
    Ok(())
}

fn changed_targets(plan: &Plan) -> BTreeSet<Label> {
    let steps = plan.steps.iter().filter(|step| is_target_stack(&step.stack) && step.changes_state());
    steps.map(|step| step.label.clone()).collect()
}

fn note_id(apply: &OperationId) -> String {
    format!("rsn_{apply}")
}
