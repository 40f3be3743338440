//! Updates the records of stacks, formations and targets when an operation ends, in the same transaction.

use async_trait::async_trait;
use formwork_commands::operations::announce_end;
use formwork_commands::records::formations::declared_properties::DeclaredProperties;
use formwork_commands::records::formations::retry::FailedDeploy;
use formwork_commands::records::formations::{
    FormationDoc, FormationStatus, PendingDeploy, TYPE as FORMATION, live_link,
};
use formwork_commands::records::stacks::{STACK, absent_roots, confirmed, emptied};
use formwork_commands::records::unmanaged::found_id;
use formwork_commands::template::{Lineage, RevisionSource, forget_revisions, keep_revision};
use formwork_core_model::{
    Action, Json, OperationId, OperationKind, OperationRecord, OperationStatus, ProjectId, StackId,
};
use formwork_deploy::consult::refresh::{needs_refresh, read_log};
use formwork_deploy::observe::drift::known_drift::KnownDrift;
use formwork_deploy::shared::history::interrupted::InterruptedOperation;
use formwork_engine::versions::StackVersions;
use formwork_engine::{ClosedScopes, Ending, Hooks, Reach, Resumption};
use formwork_engine_core::resolve_outputs;
use formwork_services::services::notifier::Notifier;
use formwork_services::services::pending_restores::PendingRestores;
use formwork_store_core::{
    ListQuery, ObjectChange, ObjectWrite, Reader, Record as _, StoreError, StoredRecord,
};
use futures_util::future::try_join5;
use std::sync::Arc;

/// How long a server leaves the interrupted operation of a review open. Its stacks get no drift checks meanwhile.
const REPEAT_WAIT_MILLIS: u64 = 24 * 3_600_000;

/// The engine's hook for the end of an operation. It also runs on recovery, so it uses nothing from the
/// request.
pub(crate) struct Finisher {
    pub(crate) reader: Arc<dyn Reader>,
    pub(crate) notifier: Arc<Notifier>,
    pub(crate) pending_restores: Arc<PendingRestores>,
}

#[async_trait]
impl Hooks for Finisher {
    /// The record writes that are committed together with the end of an operation.
    async fn finishing(&self, ending: &Ending<'_>) -> Result<Vec<ObjectWrite>, StoreError> {
        let mut writes = Vec::new();
        for stack in &ending.plan.stacks {
            let Some(object) = self.reader.object(stack.id.as_str()).await? else { continue };
            if object.type_name == STACK {
                writes.extend(absent_roots::ending_writes(&*self.reader, &object, ending).await?);
                // A forma's stack that the operation has emptied is deleted, with all records about it.
                if let Some(deletion) = emptied(&*self.reader, stack, &object, ending).await? {
                    writes.extend([deletion, formwork_deploy::authorise::forgotten_guest(&stack.id)]);
                    writes.extend(side_record_deletions(&stack.id));
                    writes.push(formwork_deploy::shared::history::confirmations::deletion(&stack.id));
                } else {
                    writes.extend(confirmed(&*self.reader, object, ending).await?);
                }
                continue;
            }
            // Any other stack is a formation.
            let StoredRecord { mut doc, project, original, .. } = FormationDoc::decode(object)?;
            // If this operation is not the pending one, its end has already been recorded.
            let Some(pending) = doc.pending.take().filter(|pending| pending.operation == *ending.operation)
            else {
                continue;
            };
            let lineage = Lineage::new(&doc, &pending, ending);
            record_outcome(&mut doc, &stack.id, pending, ending);
            writes.extend(self.history(&mut doc, &stack.id, project.as_ref(), lineage, ending).await?);
            writes
                .push(ObjectWrite::Update(ObjectChange { expected_version: None, ..doc.change(&original) }));
        }
        // The rest concerns the whole operation: its temporary records, its targets and its notifications.
        writes.extend(forget_adopted(ending));
        let reader = &*self.reader;
        let (restore, closed, targets, scopes, announcements) = try_join5(
            formwork_deploy::shared::restore::ending_write(reader, &self.pending_restores, ending),
            ClosedScopes::deletion(reader, ending.operation),
            formwork_background::target_records::target_records(reader, ending),
            formwork_deploy::locate::place_records::scope_records(reader, ending),
            announce_end(reader, &self.notifier, ending),
        )
        .await?;
        writes.extend(restore);
        writes.extend(formwork_deploy::authorise::host::host_check_done(ending));
        writes.extend(closed);
        writes.extend(formwork_deploy::authorise::forgotten_reach(ending.operation, ending.plan));
        writes.extend([targets, scopes, announcements].into_iter().flatten());
        Ok(writes)
    }

    /// The ids of a project's forma stacks and of its formations that are not deleted.
    async fn stacks(&self, project: &ProjectId) -> Result<Vec<StackId>, StoreError> {
        let mut stacks = Vec::new();
        for (type_name, linked) in [(STACK, None), (FORMATION, Some(live_link()))] {
            let query = ListQuery::of_type(type_name).in_project(project).linked(linked);
            stacks.extend(
                self.reader.objects(&query).await?.items.into_iter().map(|object| StackId::new(object.id)),
            );
        }
        Ok(stacks)
    }

    /// A server resumes what a server began, and settles the rest. An approved operation first waits to be applied again.
    async fn resumption(
        &self,
        record: &OperationRecord,
        idle_millis: u64,
    ) -> Result<Option<Resumption>, StoreError> {
        let operation = InterruptedOperation::load(&*self.reader, record.clone()).await?;
        if operation.is_served {
            return Ok(Some(Resumption::Whole));
        }
        let awaits_repeat = operation.open_review.is_some() && idle_millis < REPEAT_WAIT_MILLIS;
        Ok((!awaits_repeat).then_some(Resumption::SETTLE))
    }

    /// Loads the other stacks whose targets an operation may connect to, which were stored when it started.
    async fn reach(&self, operation: &OperationId) -> Result<Reach, StoreError> {
        formwork_deploy::authorise::stored_reach(&*self.reader, operation).await
    }
}

impl Finisher {
    /// The writes to a formation's revisions: a successful deploy adds one, and a successful delete removes
    /// all, and the record of its drift.
    async fn history(
        &self,
        doc: &mut FormationDoc,
        id: &StackId,
        project: Option<&ProjectId>,
        lineage: Lineage,
        ending: &Ending<'_>,
    ) -> Result<Vec<ObjectWrite>, StoreError> {
        match doc.status {
            FormationStatus::Deleted => Ok([forget_revisions(doc, id), side_record_deletions(id)].concat()),
            FormationStatus::Active => {
                let operation = self.reader.operation(ending.operation).await?;
                let actor = operation.map_or_else(|| "".into(), |operation| operation.actor);
                let deployed = RevisionSource { operation: ending.operation, actor, at: ending.at, lineage };
                Ok(keep_revision(doc, id, project, deployed))
            }
            _ => Ok(Vec::new()),
        }
    }
}

/// Deletes the discovery records of the objects that the operation imported.
fn forget_adopted(ending: &Ending<'_>) -> impl Iterator<Item = ObjectWrite> {
    ending.plan.steps.iter().filter_map(|step| {
        let Action::Adopt { native_id } = &step.action else { return None };
        let row = (ending.rows)(&step.row)?;
        row.has(&step.type_name, native_id).then(|| ObjectWrite::Delete {
            id: found_id(&ending.plan.project, &step.target.name, &step.type_name, native_id),
        })
    })
}

/// Sets a formation's status from the outcome of its pending deploy.
fn record_outcome(doc: &mut FormationDoc, id: &StackId, pending: PendingDeploy, ending: &Ending<'_>) {
    doc.error = ending.failure.cloned();
    doc.failed = None;
    doc.former_ids.update(ending);
    doc.interrupted_renames.update(id, ending, true);
    match (pending.kind, ending.status) {
        (OperationKind::Delete, OperationStatus::Succeeded) => {
            doc.status = FormationStatus::Deleted;
            // Free the name for a new formation.
            doc.name = format!("{}__deleted__{id}", doc.name);
        }
        (OperationKind::Delete, _) => doc.status = FormationStatus::DeleteFailed,
        (_, OperationStatus::Succeeded) => {
            doc.status = FormationStatus::Active;
            doc.resolved_parameters = pending.resolved_parameters;
            doc.template = pending.template.or_else(|| doc.template.take());
            doc.declared_properties = DeclaredProperties::of_kept(pending.kept_secrets);
            update_outputs(doc, id, ending);
        }
        _ => {
            doc.status = FormationStatus::Failed;
            doc.declared_properties.add_failed(ending);
            doc.failed = FailedDeploy::new(pending, ending);
        }
    }
}

/// Recomputes the outputs and metadata after a successful deploy.
fn update_outputs(doc: &mut FormationDoc, id: &StackId, ending: &Ending<'_>) {
    let Some(stack) = ending.plan.stack(id) else { return };
    let (outputs, metadata) = resolve_outputs(stack, ending.rows);
    let outputs = outputs.into_iter().map(|(name, value)| (name.to_string(), value));
    doc.outputs = Some(Json::Object(outputs.collect()));
    doc.resolved_metadata = metadata;
}

/// Deletes the records that are kept beside a stack or a formation.
fn side_record_deletions(id: &StackId) -> Vec<ObjectWrite> {
    vec![
        KnownDrift::deletion(id),
        read_log::deletion(id),
        needs_refresh::deletion(id),
        StackVersions::deletion(id),
    ]
}
