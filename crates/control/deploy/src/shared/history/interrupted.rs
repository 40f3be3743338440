//! The facts by which a command decides whether, and how far, it resumes an operation whose process is gone.

use crate::shared::history::{Provenance, StartedIn};
use formwork_core_model::restore::restored_apply;
use formwork_core_model::{Label, NativeId, OperationRecord, Plan, StepId, TypeName};
use formwork_engine::PendingUndo;
use formwork_store_core::{Reader, StoreError, is_restored};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// An unfinished operation that no process runs.
#[derive(Clone, Debug)]
pub struct InterruptedOperation {
    /// Its record.
    pub record: OperationRecord,
    /// The id of the project whose command started it, if that is recorded.
    pub project: Option<String>,
    /// The environment of that command, if it had one.
    pub environment: Option<String>,
    /// The project and environment that the command selected itself, if the two above come from the saved plan that it
    /// applied.
    started_in: Option<StartedIn>,
    /// Whether ending it changes no object, because it comes from a backup or is canceled by force.
    pub is_inert: bool,
    /// Whether a cancel of it is requested.
    pub is_canceled: bool,
    /// Whether a server began it, and so would resume it.
    pub is_served: bool,
    /// The id of its review, or the hash of its saved plan, if applying that again goes on with it.
    pub saved_as: Option<String>,
    /// The review whose approval its remaining steps still have. Settling it would end that approval.
    pub open_review: Option<String>,
}

impl InterruptedOperation {
    /// Reads where an operation was started, and whether its cancellation was requested.
    pub fn load(reader: &dyn Reader, record: OperationRecord) -> BoxFuture<'_, Result<Self, StoreError>> {
        Box::pin(async move {
            // A restore belongs to the command that began its apply.
            let apply = restored_apply(&record.id).unwrap_or_else(|| record.id.clone());
            let about = Provenance::load(reader, &record.project, &apply).await?;
            let cancel = reader.cancel_request(&record.id).await.ok().flatten();
            // `Some(true)` is a forced cancel.
            let is_inert = cancel == Some(true) || is_restored(&record);
            let is_canceled = cancel.is_some();
            // A coding assistant cannot apply a plan twice.
            let is_repeatable = !is_inert && !is_canceled && about.report.mcp_client.is_none();
            let has_approved_steps = is_repeatable && apply == record.id && !record.status.is_final();
            let open_review = about.review_id.clone().filter(|_| has_approved_steps);
            let saved_as = about.review_id.or(about.saved_plan.map(|hash| hash.to_string()));
            Ok(Self {
                record,
                project: about.report.project,
                environment: about.report.environment,
                started_in: about.started_in,
                is_inert,
                is_canceled,
                is_served: about.is_served,
                saved_as: saved_as.filter(|_| is_repeatable),
                open_review,
            })
        })
    }

    /// Whether a command without a server may resume it, in this project and environment. The command's credentials may
    /// be for another account if either differs from the recorded one.
    pub fn may_be_resumed_in(&self, project: Option<&str>, environment: Option<&str>) -> bool {
        let fits = |recorded: Option<&str>, own: Option<&str>| recorded.is_none() || recorded == own;
        let is_repeated = (self.started_in.as_ref()).is_some_and(|own| {
            own.project.as_deref() == project && own.environment.as_deref() == environment
        });
        self.is_inert
            || is_repeated
            || fits(self.project.as_deref(), project) && fits(self.environment.as_deref(), environment)
    }
}

/// The rest of an interrupted operation's rollback.
#[derive(Clone, Debug, Default)]
pub struct PendingRollback {
    /// For a restore: whether it has anything left to do.
    pub is_due: bool,
    /// The steps that it undoes by a delete.
    pub steps: BTreeSet<StepId>,
    /// The objects of those steps. Targets are left out, since they are only records.
    pub deletes: Vec<RollbackDelete>,
}

/// An object that a rollback would delete.
#[derive(Clone, Debug)]
pub struct RollbackDelete {
    /// The name of its stack or formation.
    pub stack: Arc<str>,
    /// Its type.
    pub type_name: TypeName,
    /// Its resource's label.
    pub label: Label,
    /// Its id; `None` if its create was in flight.
    pub native_id: Option<NativeId>,
}

impl PendingRollback {
    /// Describes the pending undos of a plan as steps and objects to delete.
    pub fn from_plan(plan: &Plan, undos: Vec<PendingUndo>) -> Self {
        let mut rollback = Self::default();
        for PendingUndo { step, native_id } in undos {
            let Some(step) = plan.step(step) else { continue };
            rollback.steps.insert(step.id);
            if step.is_target() {
                continue;
            }
            let stack = plan.stack(&step.stack);
            rollback.deletes.push(RollbackDelete {
                stack: stack.map_or_default(|stack| Arc::clone(&stack.key.name)),
                type_name: step.type_name.clone(),
                label: step.label.clone(),
                native_id,
            });
        }
        rollback
    }
}
