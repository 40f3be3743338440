//! Keeps the creates and the deletes of a type from running at the same time.
//!
//! A create that is in flight may take over the very object that a delete is about to remove, and no row would show it
//! yet. Most deletes wait for all creates anyway; those of delete-first replacements cannot. Only running steps hold
//! others back, so these waits form no cycle. The state is volatile, like the schedule.
//!
//! Two types of a provider may manage the same objects, so those that look alike count as one type.

use crate::progress::Progress;
use formwork_core_model::{Action, LookupRule, PinnedType, Plan, Step, StepId, TypeName};
use formwork_rules::Law;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeSet;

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

/// The types of a plan that may manage the same objects: those of one provider that require the same properties.
#[derive(Debug, Default)]
pub(crate) struct Families(FxHashMap<TypeName, TypeName>);

impl Families {
    pub(crate) fn new(plan: &Plan) -> Self {
        let mut first = FxHashMap::default();
        let mut families = Self::default();
        for (type_name, pinned) in plan.types.iter().filter(|(_, pinned)| pinned.abilities.plans) {
            let properties = pinned.schema.properties.iter();
            let required: BTreeSet<&str> =
                properties.filter(|(_, property)| property.hint.required).map(|(name, _)| &**name).collect();
            if !required.is_empty() {
                let family = *first.entry((namespace_of(type_name), required)).or_insert(type_name);
                families.0.insert(type_name.clone(), family.clone());
            }
        }
        families
    }

    /// The type that stands for all of a type's family.
    pub(crate) fn representative<'a>(&'a self, type_name: &'a TypeName) -> &'a TypeName {
        self.0.get(type_name).unwrap_or(type_name)
    }
}

/// The start of a type's name, which all types of its provider share.
pub fn namespace_of(type_name: &TypeName) -> &str {
    type_name.as_str().split("::").next().unwrap_or_default()
}

/// Whose turn it is, by family.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    families: Families,
    by_family: FxHashMap<TypeName, Turn>,
}

/// Whether a type's create may overwrite an object. A type with a lookup or tokens of its own rejects such a create.
fn may_overwrite(pinned: &PinnedType) -> bool {
    pinned.capabilities.lookup == LookupRule::None || pinned.abilities.plans
}

impl Turns {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self { families: Families::new(plan), by_family: FxHashMap::default() }
    }

    /// Registers a step as running if it is its side's turn, and returns whether it may start. If not, it is queued
    /// again when the running steps of its type have ended.
    pub(crate) fn take(&mut self, progress: &Progress, step: &Step) -> bool {
        let side = match step.action {
            Action::Create | Action::Replace | Action::Resolve => Side::Creates,
            Action::Delete { .. } | Action::Cleanup { .. } => Side::Deletes,
            _ => return true,
        };
        if !progress.pinned(&step.type_name).is_some_and(may_overwrite) || !Law::OneOwner.is_enforced() {
            return true;
        }
        let turn = self.by_family.entry(self.families.representative(&step.type_name).clone()).or_default();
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

    /// Notes that a step no longer runs, and returns the steps that no longer wait.
    pub(crate) fn end(&mut self, step: &Step) -> Vec<StepId> {
        let Some(turn) = self.by_family.get_mut(self.families.representative(&step.type_name)) else {
            return Vec::new();
        };
        if turn.running.remove(&step.id) && turn.running.is_empty() {
            std::mem::take(&mut turn.waiting)
        } else {
            Vec::new()
        }
    }
}
