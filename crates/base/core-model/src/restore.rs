//! The facts about `--on-failure restore` that the planner, the engine and plugins share. A restore is an operation of its
//! own, which is planned after an apply has failed.

use crate::{NativeId, Object, OperationId, Plan, Row, RowId, StackId, Step, TargetName, TypeName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The end of a restore's id, after the id of its apply.
pub const SUFFIX: &str = "_restore";

/// The part that a plan has in a restore.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RestoreRole {
    /// An apply that stops at its first failure, and is then restored.
    Apply,
    /// The restore of such an apply.
    Restore {
        /// The replaced objects that their rows get back before any step starts.
        reinstated: Vec<Reinstatement>,
    },
}

/// The return of a row to an object that a replacement has deposed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Reinstatement {
    /// The row.
    pub row: RowId,
    /// The object's type.
    pub type_name: TypeName,
    /// Its target.
    pub target: TargetName,
    /// Its id.
    pub native_id: NativeId,
}

impl Reinstatement {
    /// The return of a row to one of its objects.
    pub fn from_object(row: &RowId, object: &Object) -> Self {
        Self {
            row: row.clone(),
            type_name: object.type_name.clone(),
            target: object.target.name.clone(),
            native_id: object.native_id.clone(),
        }
    }

    /// Whether it is about this object.
    pub fn is_of(&self, object: &Object) -> bool {
        object.type_name == self.type_name
            && object.target.name == self.target
            && object.native_id == self.native_id
    }

    /// Makes the object the row's current one, and deposes its replacement. A second call changes nothing.
    pub fn apply_to(&self, row: &mut Row) {
        let Some(position) = row.deposed.iter().position(|object| self.is_of(object)) else { return };
        let object = row.deposed.remove(position);
        row.type_name = object.type_name.clone();
        row.deposed.extend(row.current.replace(object));
        // The failure is that of the replacement.
        row.failure = None;
        row.status = crate::RowStatus::Updated;
    }
}

/// The id of the restore of an apply. An apply has at most one.
pub fn restore_id(apply: &OperationId) -> OperationId {
    format!("{apply}{SUFFIX}").into()
}

/// The apply that an operation restores; `None` if it is no restore.
pub fn restored_apply(operation: &OperationId) -> Option<OperationId> {
    operation.as_str().strip_suffix(SUFFIX).map(OperationId::from)
}

/// The steps of a plan with a [`RestoreRole`] that wait until all others have succeeded, in whatever stack.
#[derive(Debug, Default)]
pub struct LastSteps {
    stacks: BTreeSet<StackId>,
}

impl LastSteps {
    /// Finds the stacks whose later waves no other step waits for.
    pub fn from_plan(plan: &Plan) -> Self {
        if plan.restore.is_none() {
            return Self::default();
        }
        // Start with all stacks, and drop each one whose later waves a step outside the set waits for. Dropping a
        // stack puts more steps outside the set, so repeat until nothing changes.
        let mut last = Self { stacks: plan.stacks.iter().map(|stack| stack.id.clone()).collect() };
        loop {
            let others = plan.steps.iter().filter(|step| !last.contains(step));
            let mut awaited = others.flat_map(|step| waits_of(plan, step)).filter_map(|on| plan.step(on));
            let Some(needed) = awaited.find(|on| last.contains(on)) else { return last };
            last.stacks.remove(&needed.stack);
        }
    }

    /// Whether a step waits until all others have succeeded.
    pub fn contains(&self, step: &Step) -> bool {
        step.wave > 0 && self.stacks.contains(&step.stack)
    }
}

/// The steps that a step waits for, as far as they may be in later waves. Only such a step waits for those at a barrier.
fn waits_of(plan: &Plan, step: &Step) -> Vec<crate::StepId> {
    let order = plan.order.as_ref().filter(|_| step.wave > 0);
    let mut waits = order.map_or_default(|order| order.awaited_by(step.id));
    waits.extend(&step.after_steps);
    waits
}
