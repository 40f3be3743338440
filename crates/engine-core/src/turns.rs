//! Keeps the creates and the deletes of a type from running at the same time.
//!
//! A create that is in flight may take over the very object that a delete is about to remove, and no row would show it
//! yet. Most deletes wait for all creates anyway; those of delete-first replacements cannot. Only running steps hold
//! others back, so these waits form no cycle. The state is volatile, like the schedule.

use crate::operation::Operation;
use formwork_core_model::{Action, LookupRule, PinnedType, Step, StepId, TypeName};
use formwork_rules::Law;
use rustc_hash::{FxHashMap, FxHashSet};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Side {
    #[default]
    Creates,
    Deletes,
}

/// The running steps of one type, which are all on one side, and the steps that wait for them.
#[derive(Debug, Default)]
struct Turn {
    side: Side,
    running: FxHashSet<StepId>,
    waiting: Vec<StepId>,
}

/// Whose turn it is, by type.
#[derive(Debug, Default)]
pub(crate) struct Turns(FxHashMap<TypeName, Turn>);

/// Whether a type's create may overwrite an object. A type with a lookup or tokens of its own rejects such a create.
fn may_overwrite(pinned: &PinnedType) -> bool {
    pinned.capabilities.lookup == LookupRule::None || pinned.abilities.plans
}

impl Operation {
    /// Whether a step may start. If not, it is queued again when the running steps of its type have ended.
    pub(crate) fn take_turn(&mut self, step: &Step) -> bool {
        let side = match step.action {
            Action::Create | Action::Replace | Action::Resolve => Side::Creates,
            Action::Delete { .. } | Action::Cleanup { .. } => Side::Deletes,
            _ => return true,
        };
        if !self.pinned(&step.type_name).is_some_and(may_overwrite) || !Law::OneOwner.is_enforced() {
            return true;
        }
        let turn = self.schedule.turns.0.entry(step.type_name.clone()).or_default();
        // No further object is deleted while the replacements of others wait.
        let joins = turn.side == side && (side == Side::Creates || turn.waiting.is_empty());
        if !joins && !turn.running.is_empty() {
            turn.waiting.push(step.id);
            return false;
        }
        turn.side = side;
        turn.running.insert(step.id);
        true
    }

    /// Notes that a step no longer runs.
    pub(crate) fn end_turn(&mut self, step: StepId) {
        let Some(turn) = self.plan.step(step).and_then(|step| self.schedule.turns.0.get_mut(&step.type_name))
        else {
            return;
        };
        if turn.running.remove(&step) && turn.running.is_empty() {
            for waiting in std::mem::take(&mut turn.waiting) {
                self.schedule.requeue(waiting);
            }
        }
    }
}
