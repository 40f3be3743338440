//! Checks a plan's invariants, using only the plan itself.
//!
//! The steps of a stack run in waves: deletes wait for all creates and updates.

use formwork_core_model::{
    Action, BaseRow, Condition, DeletionPolicy, Guard, InputLeaf, Inputs, OnFailure, Plan, PlannedStack,
    RowRef, StackId, Step, StepId, Undo,
};
use rustc_hash::{FxHashMap, FxHashSet};

/// A violation of one of a plan's invariants.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanFault {
    /// A step's id is not its index.
    #[error("step {found} is at index {index}")]
    Id {
        /// The step's index in the plan.
        index: usize,
        /// The id that it has instead.
        found: StepId,
    },
    /// A step waits for a later step, for itself, or for one that does not exist.
    #[error("step {step} waits for {on}, which does not come before it")]
    Order {
        /// The step.
        step: StepId,
        /// The step that it waits for.
        on: StepId,
    },
    /// A step waits for one of a later wave of its stack.
    #[error("step {step} waits for {on}, which is in a later wave")]
    Wave {
        /// The step.
        step: StepId,
        /// The step that it waits for.
        on: StepId,
    },
    /// A condition that can never hold, or names a step that cannot meet it.
    #[error("the condition of step {step} cannot hold")]
    Condition {
        /// The step.
        step: StepId,
    },
    /// A step of a stack that the plan does not list.
    #[error("step {step} belongs to stack `{stack}`, which the plan does not change")]
    Stack {
        /// The step.
        step: StepId,
        /// Its stack.
        stack: StackId,
    },
    /// A step that calls a provider to create, change or read an object, but whose type the plan does not
    /// pin.
    #[error("step {step} is of type `{type_name}`, which the plan does not pin")]
    Type {
        /// The step.
        step: StepId,
        /// Its type.
        type_name: String,
    },
    /// A step whose row has no base, or a base that contradicts it.
    #[error("step {step} has no base that fits its row")]
    Base {
        /// The step.
        step: StepId,
    },
    /// A base whose step does not exist, or has another row or label.
    #[error("base {index} names step {step}, which is not about it")]
    StrayBase {
        /// Index into the bases.
        index: usize,
        /// The step it names.
        step: StepId,
    },
    /// A step without the guard that its action demands.
    #[error("step {step} ({action}) lacks its guard")]
    Guard {
        /// The step.
        step: StepId,
        /// Its action.
        action: &'static str,
    },
    /// A step that needs inputs and has none, or has inputs that it cannot use.
    #[error("step {step} ({action}) has inputs where it should not, or none where it should")]
    Inputs {
        /// The step.
        step: StepId,
        /// Its action.
        action: &'static str,
    },
    /// An input that refers to a row whose step does not come earlier.
    #[error("step {step} refers to a row that nothing before it provides")]
    Unbound {
        /// The step.
        step: StepId,
    },
    /// An undo that is not legal for the step.
    #[error("step {step} ({action}) cannot have this undo")]
    Undo {
        /// The step.
        step: StepId,
        /// Its action.
        action: &'static str,
    },
    /// A deletion or replacement of a protected resource.
    #[error("step {step} would delete or replace a protected resource")]
    Protected {
        /// The step.
        step: StepId,
    },
    /// A deletion for a replacement that does not follow.
    #[error("step {step} deletes for a replacement that does not follow")]
    NoReplacement {
        /// The step.
        step: StepId,
    },
    /// A replacement whose old object is neither deleted first nor cleaned up afterwards, or is both.
    #[error("step {step} replaces an object that is not disposed of exactly once")]
    NoCleanup {
        /// The step.
        step: StepId,
    },
    /// A step with an effect and no reason.
    #[error("step {step} has no cause")]
    Cause {
        /// The step.
        step: StepId,
    },
}

/// Checks a plan on its own. Linear in the size of the plan.
///
/// # Errors
/// Every violated invariant, in the order of the steps.
pub fn check(plan: &Plan) -> Result<(), Vec<PlanFault>> {
    let mut checker = Checker::new(plan);
    for (index, step) in plan.steps.iter().enumerate() {
        if step.id.index() != index {
            checker.faults.push(PlanFault::Id { index, found: step.id });
            continue;
        }
        checker.check_placement(step);
        checker.check_content(step);
        checker.check_replacement(step);
        checker.mark_visited(step);
    }
    for (index, base) in plan.bases.iter().enumerate() {
        checker.check_base(index, base);
    }
    if checker.faults.is_empty() { Ok(()) } else { Err(checker.faults) }
}

struct Checker<'p> {
    plan: &'p Plan,
    stacks: FxHashMap<&'p StackId, &'p PlannedStack>,
    existing: FxHashSet<&'p formwork_core_model::RowId>,
    /// Labels whose base requires that there is no row.
    absent: FxHashSet<(&'p StackId, &'p formwork_core_model::Label)>,
    /// Rows that move to another stack or target.
    moved: FxHashSet<&'p RowRef>,
    /// Rows whose `Resolve` step has been visited.
    resolved: FxHashSet<&'p RowRef>,
    /// For each row, the visited step that deletes its object ahead of a replacement.
    deleted: FxHashMap<&'p RowRef, StepId>,
    /// Rows that some step replaces, with the step.
    replaced: FxHashMap<&'p RowRef, StepId>,
    /// Rows of the steps visited so far.
    visited_rows: FxHashSet<&'p RowRef>,
    /// Steps that a cleanup waits for.
    cleaned: FxHashSet<StepId>,
    faults: Vec<PlanFault>,
}

impl<'p> Checker<'p> {
    fn new(plan: &'p Plan) -> Self {
        // A create counts as a replacement too: it follows the delete of an object that an earlier,
        // unresolved create may have left.
        let replaces = plan
            .steps
            .iter()
            .filter(|step| matches!(step.action, Action::Replace | Action::Create) && !step.recreates_lost());
        let cleanups = plan.steps.iter().filter(|step| matches!(step.action, Action::Cleanup { .. }));
        Self {
            plan,
            stacks: plan.stacks.iter().map(|stack| (&stack.id, stack)).collect(),
            existing: plan.bases.iter().filter_map(|base| base.row.as_ref()).map(|(id, _)| id).collect(),
            absent: (plan.bases.iter().filter(|base| base.row.is_none()))
                .map(|base| (&base.stack, &base.label))
                .collect(),
            moved: plan
                .steps
                .iter()
                .filter(|step| step.move_source().is_some())
                .map(|step| &step.row)
                .collect(),
            resolved: FxHashSet::default(),
            deleted: FxHashMap::default(),
            replaced: replaces.map(|step| (&step.row, step.id)).collect(),
            visited_rows: FxHashSet::default(),
            cleaned: cleanups
                .filter_map(|step| match step.when {
                    Condition::Replaced(on) => Some(on),
                    _ => None,
                })
                .collect(),
            faults: Vec::new(),
        }
    }

    /// Checks a step's order, wave, condition, stack, type and base.
    fn check_placement(&mut self, step: &'p Step) {
        for on in &step.after_steps {
            match self.before(step, *on) {
                None => self.faults.push(PlanFault::Order { step: step.id, on: *on }),
                Some(earlier) if earlier.stack == step.stack && earlier.wave > step.wave => {
                    self.faults.push(PlanFault::Wave { step: step.id, on: *on });
                }
                Some(_) => {}
            }
        }
        if !self.can_hold(step) {
            self.faults.push(PlanFault::Condition { step: step.id });
        }
        if !self.stacks.contains_key(&step.stack) {
            self.faults.push(PlanFault::Stack { step: step.id, stack: step.stack.clone() });
        }
        let calls = matches!(
            step.action,
            Action::Create | Action::Update | Action::Replace | Action::Read | Action::Adopt { .. }
        );
        if calls && !self.plan.types.contains_key(&step.type_name) {
            let type_name = step.type_name.to_string();
            self.faults.push(PlanFault::Type { step: step.id, type_name });
        }
        let based = match &step.row {
            RowRef::Existing(id) => self.existing.contains(id),
            RowRef::New(_) => self.absent.contains(&(&step.stack, &step.label)),
        };
        if !based {
            self.faults.push(PlanFault::Base { step: step.id });
        }
    }

    /// The step `on`, if it exists and comes before `step`.
    fn before(&self, step: &Step, on: StepId) -> Option<&'p Step> {
        if on < step.id { self.plan.step(on) } else { None }
    }

    /// Whether a step's condition names earlier steps that are able to meet it.
    fn can_hold(&self, step: &Step) -> bool {
        match &step.when {
            Condition::Always => true,
            Condition::Lost => {
                step.action == Action::Create
                    && step.rereads_after.iter().any(|row| self.visited_rows.contains(row))
            }
            Condition::RefChanged(on) => {
                !on.is_empty() && on.iter().all(|(on, _)| self.before(step, *on).is_some())
            }
            Condition::Collided(on) => {
                self.before(step, *on).is_some_and(|on| on.row == step.row && on.action == Action::Replace)
            }
            Condition::Replaced(on) => self.before(step, *on).is_some_and(|on| {
                on.row == step.row && matches!(on.action, Action::Update | Action::Replace | Action::Resolve)
            }),
        }
    }

    /// Checks a step's guard, inputs, undo, deletion policy and cause.
    fn check_content(&mut self, step: &'p Step) {
        let action = step.action.name();
        if !self.is_guarded(step) {
            self.faults.push(PlanFault::Guard { step: step.id, action });
        }
        let inputs_fit = match step.action {
            Action::Create | Action::Update | Action::Replace => step.has_inputs(),
            Action::Record | Action::Read => true,
            _ => step.inputs.is_none(),
        };
        if !inputs_fit {
            self.faults.push(PlanFault::Inputs { step: step.id, action });
        }
        if let Some(inputs) = &step.inputs
            && !self.is_bound(inputs)
        {
            self.faults.push(PlanFault::Unbound { step: step.id });
        }
        if !self.may_undo(step) {
            self.faults.push(PlanFault::Undo { step: step.id, action });
        }
        let removes = step.deletes_object() || step.action == Action::Replace;
        if removes && step.deletion_policy == DeletionPolicy::Protect {
            self.faults.push(PlanFault::Protected { step: step.id });
        }
        if step.cause.0.is_empty() && step.action != Action::NoOp {
            self.faults.push(PlanFault::Cause { step: step.id });
        }
    }

    /// Whether a step has the guard that its action requires. It needs none after a `Resolve`, or after the
    /// delete of a delete-first replacement, because the row's generation is then known only at run time.
    fn is_guarded(&self, step: &Step) -> bool {
        let excused = self.resolved.contains(&step.row);
        match step.action {
            Action::Create => excused || matches!(step.guard, Guard::Absent { .. }),
            Action::Update | Action::Delete { .. } | Action::Adopt { .. } => {
                excused || matches!(step.guard, Guard::Unchanged { .. })
            }
            Action::Replace => {
                excused
                    || self.deleted.contains_key(&step.row)
                    || matches!(step.guard, Guard::Unchanged { .. })
            }
            _ => true,
        }
    }

    /// Whether every row that the inputs refer to is available: it has an earlier step, or it is an existing
    /// row whose current object the plan does not touch.
    fn is_bound(&self, inputs: &Inputs) -> bool {
        inputs.leaves().flat_map(InputLeaf::references).all(|reference| {
            self.visited_rows.contains(&reference.row)
                || matches!(&reference.row, RowRef::Existing(id) if !self.existing.contains(id))
                || self.is_only_cleaned(&reference.row)
        })
    }

    /// Whether a row has steps, and all of them delete objects that were deposed earlier.
    fn is_only_cleaned(&self, row: &RowRef) -> bool {
        let mut steps = self.plan.steps.iter().filter(|step| step.row == *row).peekable();
        steps.peek().is_some() && steps.all(|step| matches!(step.action, Action::Cleanup { .. }))
    }

    /// Whether a step's undo fits its action, its deletion policy and its stack's rollback setting.
    fn may_undo(&self, step: &Step) -> bool {
        let adopts = matches!(step.action, Action::Adopt { .. });
        let rolls_back =
            self.stacks.get(&step.stack).is_some_and(|stack| stack.on_failure == OnFailure::RollBack);
        match step.undo {
            Undo::Nothing => {
                !(step.action == Action::Create || adopts) || !rolls_back || step.recreates_lost()
            }
            Undo::Release => rolls_back && adopts,
            Undo::DeleteCreated => {
                rolls_back && step.action == Action::Create && step.deletion_policy == DeletionPolicy::Delete
            }
            Undo::KeepRetained => {
                rolls_back && step.action == Action::Create && step.deletion_policy != DeletionPolicy::Delete
            }
        }
    }

    /// Checks that a replacement disposes of its old object exactly once.
    fn check_replacement(&mut self, step: &'p Step) {
        match step.action {
            Action::Delete { replacing: true } => {
                let replacement = self.replaced.get(&step.row).and_then(|later| self.plan.step(*later));
                if !replacement.is_some_and(|later| later.after_steps.contains(&step.id)) {
                    self.faults.push(PlanFault::NoReplacement { step: step.id });
                }
            }
            Action::Replace => {
                let deleted = self.deleted.contains_key(&step.row);
                // Exactly one of the two must happen: a delete before, or a cleanup after.
                if deleted == self.cleaned.contains(&step.id) {
                    self.faults.push(PlanFault::NoCleanup { step: step.id });
                }
            }
            _ => {}
        }
    }

    /// Records the facts about a step that the checks of later steps need.
    fn mark_visited(&mut self, step: &'p Step) {
        self.visited_rows.insert(&step.row);
        match step.action {
            Action::Resolve => {
                self.resolved.insert(&step.row);
            }
            Action::Delete { replacing: true } => {
                self.deleted.insert(&step.row, step.id);
            }
            _ => {}
        }
    }

    /// Checks that a base names a step of the same row, or of the same label if there was no row.
    fn check_base(&mut self, index: usize, base: &BaseRow) {
        let fits = self.plan.step(base.step).is_some_and(|step| {
            // A row that moves has two bases: itself in its old stack, and the absence of its label in the
            // new one.
            let is_own = step.stack == base.stack;
            match (&step.row, &base.row) {
                (RowRef::Existing(id), Some((row, _))) => {
                    id == row
                        && (is_own || self.moved.contains(&step.row) && self.stacks.contains_key(&base.stack))
                }
                (RowRef::Existing(_), None) => {
                    is_own && step.label == base.label && self.moved.contains(&step.row)
                }
                (RowRef::New(_), None) => is_own && step.label == base.label,
                (RowRef::New(_), Some(_)) => false,
            }
        });
        if !fits {
            self.faults.push(PlanFault::StrayBase { index, step: base.step });
        }
    }
}
