//! Deletes that must not run because a create of the same type failed, in any stack.
//!
//! A create and a delete of the same type may concern the same object, if the user moved a resource in a way
//! that the planner could not recognise. If the create fails, the delete would destroy an object that is
//! still declared. The types of one [family](Families) count as one.
//!
//! - A delete that the plan puts after its stack's creates also waits for the creates of its type in all other stacks.
//! - The removal of a resource is skipped if one of them did not succeed, for whatever reason.
//! - Every other delete is skipped once one of them has failed with `ALREADY_EXISTS`.
//!
//! Nor does the delete before a replacement run if the create is already known to be impossible.

use crate::progress::Progress;
use crate::turns::Families;
use formwork_core_model::{Action, Failure, OperationErrorCode, Plan, Step, StepId};
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// The progress of the creates of each type that the plan also deletes. Volatile, like the schedule.
#[derive(Debug, Default)]
pub(crate) struct DeleteGuard {
    /// The role of each step of such a type, and the index of the type.
    steps: FxHashMap<StepId, (Role, usize)>,
    types: Vec<CreateProgress>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Create,
    /// A delete in a wave after the creates.
    LateDelete,
    /// A delete in the first wave. Creates may wait for it, so it cannot wait for them.
    EarlyDelete,
}

/// The unfinished and the failed creates of one type, and the deletes that wait for them.
#[derive(Debug, Default)]
struct CreateProgress {
    pending: usize,
    failed: BTreeSet<StepId>,
    waiting: Vec<StepId>,
}

impl DeleteGuard {
    /// Gives a role to each delete, and to each first-wave create or replacement of a type that the plan also deletes.
    pub(crate) fn new(plan: &Plan) -> Self {
        let mut guard = Self::default();
        let families = Families::new(plan);
        let mut types = FxHashMap::default();
        for step in plan.steps.iter().filter(|step| step.deletes_object()) {
            let next = types.len();
            let role = if step.wave > 0 { Role::LateDelete } else { Role::EarlyDelete };
            guard.steps.insert(
                step.id,
                (role, *types.entry(families.representative(&step.type_name)).or_insert(next)),
            );
        }
        guard.types.resize_with(types.len(), CreateProgress::default);
        let creates =
            |step: &&Step| matches!(step.action, Action::Create | Action::Replace) && step.wave == 0;
        for step in plan.steps.iter().filter(creates) {
            if let Some(&kind) = types.get(families.representative(&step.type_name)) {
                guard.steps.insert(step.id, (Role::Create, kind));
                guard.types[kind].pending += 1;
            }
        }
        guard
    }

    /// Whether a step has to wait. [`done`](Self::done) returns it when the wait is over.
    pub(crate) fn holds_back(&mut self, step: StepId) -> bool {
        let Some(&(Role::LateDelete, kind)) = self.steps.get(&step) else { return false };
        let creates = &mut self.types[kind];
        if creates.pending > 0 {
            creates.waiting.push(step);
        }
        creates.pending > 0
    }

    /// Notes the end of a step, and returns the deletes that no longer wait.
    pub(crate) fn done(&mut self, step: StepId, succeeded: bool) -> Vec<StepId> {
        let Some(&(Role::Create, kind)) = self.steps.get(&step) else { return Vec::new() };
        let creates = &mut self.types[kind];
        creates.pending -= 1;
        if !succeeded {
            creates.failed.insert(step);
        }
        if creates.pending == 0 { std::mem::take(&mut creates.waiting) } else { Vec::new() }
    }

    /// Why a delete must not run, if a failed create of its type forbids it.
    pub(crate) fn blocked_by_create(&self, progress: &Progress, step: &Step) -> Option<Failure> {
        let &(role, kind) = self.steps.get(&step.id).filter(|(role, _)| *role != Role::Create)?;
        let is_removal = role == Role::LateDelete && step.action == Action::Delete { replacing: false };
        let collided = |create: StepId| {
            let failure = progress.facts.steps[create.index()].forward.failure.as_deref();
            failure.is_some_and(|failure| failure.code == OperationErrorCode::AlreadyExists.as_str())
        };
        let create = self.types[kind].failed.iter().find(|create| is_removal || collided(**create))?;
        Some(progress.skip_reason(*create))
    }
}
