//! The one undo, which serves `--on-failure restore` and `rollback`.
//!
//! A command selects the [`Changes`] to take back: `restore/` from one journal, and `rollback/` from a stack's history.
//! [`Undoer::undo`] declares each resource as it was (`declare.rs`), with its earlier values (`values.rs`) and secrets
//! (`secrets.rs`, `generators.rs`), and plans that. A resource stays as it is if an earlier file is not at hand (`files.rs`), if its object has
//! gained data or may be older than its create (`older_objects.rs`), or if another that stays needs it (`needs.rs`). The rest is
//! then planned again. An [`UndoScope`] has the part in which the commands differ.
//!
//! A formation returns to a revision by deploying its template again. `revision.rs` completes that template, and
//! `older_objects.rs` checks its plan.

mod added;
mod adjustment;
mod before;
mod change;
mod declare;
mod drift;
mod files;
mod generators;
mod needs;
pub(crate) mod older_objects;
mod references;
pub mod restore;
pub(crate) mod revision;
pub mod rollback;
mod secrets;
mod values;

use crate::planning::desired_state::PlannedState;
use crate::planning::options::PlanOptions;
use crate::planning::{FormaPlanInput, FormaPlanner};
use async_trait::async_trait;
use change::{Changes, Reason, StayCause};
use declare::Declarations;
use formwork_core_model::{ErrorCode, ProjectId, Subject};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_services::error::ControlError;
use references::ChangedReferences;
use secrets::EarlierSecrets;
use std::ops::ControlFlow;

/// The errors with which planning and the guards refuse a generator's new value.
const REFUSALS: [ErrorCode; 3] =
    [ErrorCode::ValidationFailed, ErrorCode::Drifted, ErrorCode::SecretUnavailable];

/// The resources that an undo plans.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// Only those that it takes back, in any stacks.
    Changed,
    /// All of one stack. The others are declared as they are now.
    Stack,
}

/// A command's part in its undo: how it loads and starts a plan, and which refusals it plans around.
#[async_trait]
trait UndoScope: Sync {
    type Output: Send;

    /// Loads the input for some declarations, or ends an undo that needs no plan.
    async fn load(
        &self,
        changes: &Changes,
        declarations: Declarations,
    ) -> Result<ControlFlow<Self::Output, (FormaPlanInput, PlanOptions)>, ControlError>;

    /// Adds the command's records to a plan, passes it through the guards, and shows or starts it.
    async fn finish(
        &self,
        changes: &Changes,
        planned: PlannedState,
        references: ChangedReferences,
    ) -> Result<Self::Output, ControlError>;

    /// Takes something out of the undo after an error, or returns that error.
    fn narrow(&self, changes: &mut Changes, error: ControlError) -> Result<(), ControlError>;
}

/// Takes changes back for one caller.
struct Undoer<'a> {
    planner: &'a FormaPlanner,
    caller: &'a AuthorisedCaller,
    project: &'a ProjectId,
    extent: Extent,
    /// The earlier secrets that the command has at hand.
    secrets: &'a EarlierSecrets,
}

impl Undoer<'_> {
    /// Takes back as much of the changes as it safely can.
    async fn undo<S: UndoScope>(&self, mut changes: Changes, scope: &S) -> Result<S::Output, ControlError> {
        secrets::open_present(&self.planner.services, &mut changes).await?;
        if let Some(unreturned) = Box::pin(self.return_generators(&mut changes)).await? {
            match Box::pin(self.rounds(changes, scope)).await {
                // Without the generators' return, the rest may still go through.
                Err(error) if REFUSALS.contains(&error.code) => changes = unreturned,
                ended => return ended,
            }
        }
        Box::pin(self.rounds(changes, scope)).await
    }

    /// Plans until nothing refuses the undo. Each round but the last leaves more as it is.
    async fn rounds<S: UndoScope>(&self, mut changes: Changes, scope: &S) -> Result<S::Output, ControlError> {
        loop {
            needs::keep_needed(&mut changes);
            generators::check_all_follow(&changes)?;
            match Box::pin(self.attempt(&mut changes, scope)).await {
                Ok(Some(output)) => return Ok(output),
                Ok(None) => {}
                Err(error) if keep_data(&mut changes, &error) => {}
                Err(error) => scope.narrow(&mut changes, error)?,
            }
        }
    }

    /// Plans and finishes the undo; `None` if a further resource has turned out to stay.
    async fn attempt<S: UndoScope>(
        &self,
        changes: &mut Changes,
        scope: &S,
    ) -> Result<Option<S::Output>, ControlError> {
        let Some((declarations, mut adjustments)) = self.declare(changes).await? else { return Ok(None) };
        let (mut input, options) = match scope.load(changes, declarations).await? {
            ControlFlow::Continue(loaded) => loaded,
            ControlFlow::Break(output) => return Ok(Some(output)),
        };
        values::keep_later_changes(changes, &mut input, &mut adjustments, &self.planner.services.catalog);
        let references = Box::pin(self.pin_references(&mut input, &mut adjustments)).await;
        let options = PlanOptions { keeps_safeguards: true, puts_back: true, ..options };
        let mut planned = self.planner.plan_desired(self.caller, input, options).await?;
        adjustment::record_unadjusted(&mut planned.output.plan, &planned.input.desired, &adjustments);
        if let Some(view) = &planned.input.view {
            view.unmask(&mut planned.output.plan);
        }
        if Box::pin(files::leave_unreturnable(self.planner, changes, &planned)).await? {
            return Ok(None);
        }
        adjustment::ignore_again(changes, &mut planned.output.plan);
        scope.finish(changes, planned, references).await.map(Some)
    }
}

/// Keeps the objects that the guards have found to hold data. Returns whether there were any.
fn keep_data(changes: &mut Changes, error: &ControlError) -> bool {
    let mut has_kept = false;
    for diagnostic in &error.diagnostics {
        if diagnostic.precise_code == Some(ErrorCode::UnmanagedContents)
            && let Some(Subject::Row(row)) = diagnostic.subject.as_deref()
            && let Some(change) = changes.get_mut(row).filter(|change| !change.is_forced)
        {
            has_kept |= change.keep_object(Reason::new(StayCause::Data, &diagnostic.message));
        }
    }
    has_kept
}
