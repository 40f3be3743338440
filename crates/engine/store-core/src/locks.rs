//! The locks that an operation holds from its beginning to its end, and which of them exclude each other.
//!
//! A lock is stored as a lease. The lease of a stack has the stack's id and outlives its holder, because its fence must
//! keep rising. Any other lease has its operation in its id, so that several operations can share a target, and is
//! deleted when the operation ends.

use formwork_core_model::{
    Action, Label, OnFailure, OperationId, Plan, ProjectId, Row, RowId, RowStatus, StackId, Step, StepId,
    is_target_stack, target_stack,
};
use std::collections::BTreeMap;

/// The start of the id of a lease that is not a stack's.
const PREFIX: &str = "lock:";

/// A lock on a stack or on a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lock {
    /// A stack or a formation. Operations of older versions hold the stack of all targets in this way.
    Stack(StackId),
    /// One target of a project.
    Target {
        /// The project.
        project: ProjectId,
        /// The target.
        label: Label,
        /// The reason for the lock.
        access: TargetAccess,
    },
}

/// An operation's access to a target, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TargetAccess {
    /// It relies on the target's configuration. Any number of operations may do so.
    Use,
    /// It creates the target and never undoes that, so others may use the target as soon as it exists.
    Create,
    /// It changes or deletes the target, or may roll its creation back.
    Change,
}

impl TargetAccess {
    const ALL: [Self; 3] = [Self::Use, Self::Create, Self::Change];

    fn as_str(self) -> &'static str {
        match self {
            Self::Use => "use",
            Self::Create => "create",
            Self::Change => "change",
        }
    }

    /// Whether two operations cannot have these accesses at the same time. Only a use may accompany a use or a create.
    fn excludes(self, other: Self) -> bool {
        !matches!((self, other), (Self::Use, Self::Use | Self::Create) | (Self::Create, Self::Use))
    }
}

impl Lock {
    /// The lock that a lease stands for.
    pub fn of_lease(id: &StackId) -> Self {
        let target = || {
            let mut parts = id.as_str().strip_prefix(PREFIX)?.splitn(4, '/').skip(1);
            let access = parts.next()?;
            let project = parts.next()?;
            let label = parts.next()?;
            let access = TargetAccess::ALL.into_iter().find(|known| known.as_str() == access)?;
            Some(Self::Target { project: project.into(), label: label.into(), access })
        };
        target().unwrap_or_else(|| Self::Stack(id.clone()))
    }

    /// The id of the lease by which an operation holds the lock.
    pub(crate) fn lease_id(&self, operation: &OperationId) -> StackId {
        match self {
            Self::Stack(stack) => stack.clone(),
            Self::Target { project, label, access } => {
                StackId::new(format!("{PREFIX}{operation}/{}/{project}/{label}", access.as_str()))
            }
        }
    }

    /// Whether two operations cannot hold these locks at the same time.
    pub(crate) fn excludes(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Stack(left), Self::Stack(right)) => left == right,
            (Self::Stack(stack), Self::Target { project, .. })
            | (Self::Target { project, .. }, Self::Stack(stack)) => *stack == target_stack(project),
            (
                Self::Target { project, label, access },
                Self::Target { project: its_project, label: its_label, access: its_access },
            ) => project == its_project && label == its_label && access.excludes(*its_access),
        }
    }

    /// The access that it gives to the row with this stack and label.
    pub(crate) fn access_to(&self, row_stack: &StackId, row_label: &Label) -> Option<TargetAccess> {
        match self {
            Self::Stack(stack) => (stack == row_stack).then_some(TargetAccess::Change),
            Self::Target { project, label, access } => {
                (label == row_label && *row_stack == target_stack(project)).then_some(*access)
            }
        }
    }
}

/// The id of a lease that excludes nothing. It fences an operation that needs no lock.
pub(crate) fn own_lease(operation: &OperationId) -> StackId {
    StackId::new(format!("{PREFIX}{operation}"))
}

/// Whether a lease ends with its operation.
pub(crate) fn is_temporary(lease: &StackId) -> bool {
    lease.as_str().starts_with(PREFIX)
}

/// The locks of a plan, and its assumptions about targets, which must hold when they are taken.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Locks {
    /// The locks.
    pub wanted: Vec<Lock>,
    /// The targets that it uses: the first step that does, the target's row, and its revision at planning time.
    pub used: Vec<(StepId, RowId, u64)>,
    /// The steps that delete a target, with its row. The plan must have a step for every resource on it.
    pub deleted: Vec<(StepId, RowId)>,
}

impl Locks {
    /// The locks of whole stacks.
    pub fn of_stacks(stacks: impl IntoIterator<Item = StackId>) -> Self {
        Self { wanted: stacks.into_iter().map(Lock::Stack).collect(), ..Self::default() }
    }

    /// The locks of a plan that was made from `rows`: its stacks, and each shared target that it uses or changes.
    pub fn from_plan(plan: &Plan, rows: &[Row]) -> Self {
        let stacks = plan.stacks.iter().map(|stack| &stack.id).filter(|id| !is_target_stack(id));
        let mut locks = Self::of_stacks(stacks.cloned());
        let targets: Vec<&Row> = rows.iter().filter(|row| row.is_target()).collect();
        let mut accesses: BTreeMap<&Label, TargetAccess> = BTreeMap::new();
        // The shared targets on which the plan's steps act.
        for ((stack, name), step) in uses(plan) {
            let named = || targets.iter().copied().filter(|row| row.label.as_str() == name);
            // A formation's own targets are covered by the lock of its stack.
            let is_own = named().any(|row| row.stack == *stack);
            if let Some(row) = named().find(|row| !is_own && is_target_stack(&row.stack))
                && accesses.insert(&row.label, TargetAccess::Use).is_none()
            {
                locks.used.push((step, row.id.clone(), row.revision));
            }
        }
        // The targets that the plan itself declares. One that is renamed is locked under both labels.
        for step in plan.steps.iter().filter(|step| is_target_stack(&step.stack)) {
            let row = targets.iter().copied().find(|row| step.row.existing() == Some(&row.id));
            let access = access_of(plan, step, row);
            for label in std::iter::once(&step.label).chain(row.map(|row| &row.label)) {
                let known = accesses.entry(label).or_insert(access);
                *known = access.max(*known);
            }
            if let (Action::Delete { .. }, Some(row)) = (&step.action, row) {
                locks.deleted.push((step.id, row.id.clone()));
            }
        }
        locks.wanted.extend(accesses.into_iter().map(|(label, access)| Lock::Target {
            project: plan.project.clone(),
            label: label.clone(),
            access,
        }));
        locks
    }
}

/// The first step of each stack that does something at each target, by the target's name.
fn uses(plan: &Plan) -> BTreeMap<(&StackId, &str), StepId> {
    let mut uses = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| step.action != Action::NoOp) {
        let left = step.move_source().and_then(|source| source.target);
        for name in std::iter::once(step.target.name.as_str()).chain(left).filter(|name| !name.is_empty()) {
            uses.entry((&step.stack, name)).or_insert(step.id);
        }
    }
    uses
}

/// The access that a step needs to the target that it is about.
fn access_of(plan: &Plan, step: &Step, row: Option<&Row>) -> TargetAccess {
    let rolls_back = || plan.stacks.iter().any(|stack| stack.on_failure != OnFailure::Continue);
    match step.action {
        // On a failed row, even this step writes: it clears the failure.
        Action::NoOp if row.is_none_or(|row| row.status != RowStatus::Failed) => TargetAccess::Use,
        Action::Create if !rolls_back() => TargetAccess::Create,
        _ => TargetAccess::Change,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_names_its_lock_whatever_the_label() {
        for label in ["eu", "a/b", "use/proj/x", ""] {
            for access in TargetAccess::ALL {
                let lock = Lock::Target { project: "proj".into(), label: label.into(), access };
                assert_eq!(Lock::of_lease(&lock.lease_id(&"op".into())), lock);
            }
        }
        assert_eq!(Lock::of_lease(&"stk_1".into()), Lock::Stack("stk_1".into()));
    }
}
