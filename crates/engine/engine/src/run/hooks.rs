//! Hooks through which `control` takes part in an operation.
//!
//! `control` is the crate above the engine, which keeps the records of stacks and formations.

use crate::{Reach, Resumption};
use async_trait::async_trait;
use formwork_core_model::{
    Action, Event, Failure, OperationId, OperationRecord, OperationStatus, Plan, ProjectId, Row, RowRef,
    StackId, Step, Timestamp,
};
use formwork_engine_core::StackOutcome;
use formwork_store_core::{ObjectWrite, StoreError};
use std::collections::BTreeMap;

/// Callbacks for the records that only `control` knows.
#[async_trait]
pub trait Hooks: Send + Sync + 'static {
    /// Called before an operation's last unit is committed; the returned writes become part of that unit. It is
    /// also called when a recovered operation finishes, and again if the commit failed.
    ///
    /// # Errors
    /// [`StoreError`]. The operation is then recovered from its journal, as after a failed commit.
    async fn finishing(&self, ending: &Ending<'_>) -> Result<Vec<ObjectWrite>, StoreError>;

    /// The stacks of a project, whose rows may have an object that an operation is about to delete.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn stacks(&self, _project: &ProjectId) -> Result<Vec<StackId>, StoreError> {
        Ok(Vec::new())
    }

    /// The other stacks whose targets an operation may connect to, to compare their objects with one that it deletes.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn reach(&self, _operation: &OperationId) -> Result<Reach, StoreError> {
        Ok(Reach::Project)
    }

    /// How a server takes over an operation whose lease expired this long ago; `None` leaves it open.
    ///
    /// # Errors
    /// [`StoreError`].
    async fn resumption(
        &self,
        _record: &OperationRecord,
        _idle_millis: u64,
    ) -> Result<Option<Resumption>, StoreError> {
        Ok(Some(Resumption::Whole))
    }
}

/// An operation that is about to finish.
pub struct Ending<'a> {
    /// The operation's id.
    pub operation: &'a OperationId,
    /// The plan that it executed.
    pub plan: &'a Plan,
    /// Looks up a row in its final state.
    pub rows: &'a (dyn Fn(&RowRef) -> Option<&'a Row> + Send + Sync),
    /// Succeeded or failed.
    pub status: OperationStatus,
    /// Why it failed.
    pub failure: Option<&'a Failure>,
    /// Its last events, which are not stored yet.
    pub events: &'a [Event],
    /// The stacks whose work stands although it failed.
    pub(crate) stacks: BTreeMap<StackId, StackOutcome>,
    /// Whether each step has succeeded, by its index.
    pub(crate) done: Vec<bool>,
    /// Whether it was rebuilt from its journal, as after its process has died.
    pub was_resumed: bool,
    /// The time at which it finishes.
    pub at: Timestamp,
}

impl Ending<'_> {
    /// Whether a step that writes a resource has taken effect, and no rollback has deleted its object again.
    pub fn has_applied(&self, step: &Step) -> bool {
        let is_done = step.action == Action::NoOp || self.done.get(step.id.index()) == Some(&true);
        let has_object = (self.rows)(&step.row).is_none_or(|row| row.current.is_some());
        self.status == OperationStatus::Succeeded || is_done && has_object
    }

    /// Whether all steps of a stack have succeeded, and the creates and updates of the stacks that it comes after.
    pub fn has_finished(&self, stack: &StackId) -> bool {
        self.status == OperationStatus::Succeeded || self.stacks.get(stack) == Some(&StackOutcome::Finished)
    }
}

/// Hooks that add nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoHooks;

#[async_trait]
impl Hooks for NoHooks {
    async fn finishing(&self, _: &Ending<'_>) -> Result<Vec<ObjectWrite>, StoreError> {
        Ok(Vec::new())
    }
}
