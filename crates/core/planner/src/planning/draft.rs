//! A plan under construction. The other modules of `planning` add their steps to it.

use super::consult::Consultation;
use super::in_the_way::Obstacles;
use super::links::Links;
use super::request_index::RequestIndex;
use crate::{ImportKey, Opinions};
use formwork_core_model::{Action, Guard, Json, Metadata, Patch, Undo};
use formwork_core_model::{
    BaseRow, Cause, Condition, DeletionPolicy, Diagnostics, Digest, Label, NativeId, PinnedType, RowRef,
    Secret, SecretSlots, SlotId, StackId, Step, StepId, Stored, TargetRev, TypeName,
};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

/// The planned outcome of a declared resource, as needed to plan the resources that refer to it.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, not states")]
pub(crate) struct PlannedOutcome {
    /// The resource's last step.
    pub(crate) step: StepId,
    pub(crate) identity: NativeIdEffect,
    /// Whether its properties keep their currently known values.
    pub(crate) settled: bool,
    /// Whether its existing object is certainly replaced.
    pub(crate) replaced: bool,
    /// Whether its object is deleted before the replacement is created.
    pub(crate) goes_first: bool,
    /// Whether its replacement is declared with the id of the old object.
    pub(crate) keeps_id: bool,
}

/// The effect of the plan on a resource's native id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NativeIdEffect {
    /// It stays: an update in place does not change it.
    Stays,
    /// It changes, but the object stays: an update renames it.
    Renamed,
    /// It may change: the replacement is conditional, or is discovered only during an update.
    MayChange,
    /// It changes.
    Changes,
}

/// The deletion of an object that is, or will be, deposed.
pub(crate) struct CleanupDraft {
    /// The declared resource it belonged to.
    pub(crate) node: Option<u32>,
    /// The row it belongs to, as an index into the request's.
    pub(crate) row: usize,
    pub(crate) native_id: Option<NativeId>,
    pub(crate) type_name: TypeName,
    pub(crate) target: TargetRev,
    pub(crate) policy: DeletionPolicy,
    pub(crate) when: Condition,
    pub(crate) before: Option<Stored>,
    pub(crate) cause: Cause,
}

/// The plaintexts of the secrets in a plan's inputs, one slot for each distinct secret. Slots are named after
/// the digest, so that they cannot collide with those that a row keeps from an earlier plan.
#[derive(Default)]
pub(crate) struct Slots {
    pub(crate) secrets: SecretSlots,
}

impl Slots {
    /// Stores a secret's plaintext, unless it is there already, and returns its slot.
    pub(crate) fn keep(&mut self, digest: Digest, plaintext: impl FnOnce() -> Secret<Json>) -> SlotId {
        let slot = SlotId::new(digest.short());
        self.secrets.entry(slot.clone()).or_insert_with(plaintext);
        slot
    }
}

/// A plan under construction.
pub(crate) struct PlanDraft<'w, 'a> {
    /// The request, with its declarations matched to rows.
    pub(crate) world: &'w RequestIndex<'a>,
    pub(crate) links: &'w Links,
    pub(crate) consultation: Consultation<'w>,
    pub(crate) steps: Vec<Step>,
    pub(crate) bases: Vec<BaseRow>,
    pub(crate) slots: Slots,
    /// The errors and warnings so far.
    pub(crate) found: &'w mut Diagnostics,
    /// The outcome of each declared resource, once it is planned.
    pub(crate) planned_outcomes: Vec<Option<PlannedOutcome>>,
    /// Whether any replacement so far is delete-first.
    pub(crate) any_goes_first: bool,
    /// The step that resolves each row's open intent.
    pub(crate) resolving: FxHashMap<usize, StepId>,
    /// The step that moves each row that moves.
    pub(crate) move_steps: FxHashMap<usize, StepId>,
    pub(crate) cleanups: Vec<CleanupDraft>,
    pub(super) obstacles: Obstacles,
    pub(crate) types: BTreeMap<TypeName, PinnedType>,
    pinned: FxHashSet<usize>,
    /// Rows that have a base already.
    based: FxHashSet<usize>,
    /// The declared resource that adopts each object.
    pub(crate) adopted: BTreeMap<ImportKey, u32>,
    /// The safeguards that the source declares for rows which the plan removes.
    pub(crate) undeclared_policies: FxHashMap<usize, DeletionPolicy>,
}

impl<'w, 'a> PlanDraft<'w, 'a> {
    pub(crate) fn new(
        world: &'w RequestIndex<'a>,
        links: &'w Links,
        opinions: &'w Opinions,
        found: &'w mut Diagnostics,
    ) -> Self {
        Self {
            world,
            links,
            consultation: Consultation::new(opinions),
            steps: Vec::with_capacity(world.nodes.len()),
            bases: Vec::with_capacity(world.nodes.len()),
            slots: Slots::default(),
            found,
            planned_outcomes: vec![None; world.nodes.len()],
            any_goes_first: false,
            resolving: FxHashMap::default(),
            move_steps: FxHashMap::default(),
            cleanups: Vec::new(),
            obstacles: Obstacles::of(world),
            types: BTreeMap::new(),
            pinned: FxHashSet::default(),
            based: FxHashSet::default(),
            adopted: BTreeMap::new(),
            undeclared_policies: world.policies_of_undeclared(),
        }
    }

    /// The id of the next step.
    pub(crate) fn next_id(&self) -> StepId {
        StepId(crate::graph::narrow(self.steps.len()))
    }

    /// Adds a step and assigns its id. The first step of a row also adds the row's base.
    pub(crate) fn push(&mut self, mut step: Step, row: Option<usize>) -> StepId {
        let id = self.next_id();
        step.id = id;
        if let Some(row) = row {
            self.follow_move(&mut step, row);
        }
        step.after_steps.sort_unstable();
        step.after_steps.dedup();
        // Consecutive steps of a new row, such as an adoption and its update, share one base.
        let follows = || self.steps.last().is_some_and(|before| before.row == step.row);
        if row.map_or_else(|| !follows(), |row| self.based.insert(row)) {
            let rows = self.world.request.rows;
            let stack = row.map_or(&step.stack, |row| &rows[row].stack).clone();
            let label = step.label.clone();
            let row = row.map(|row| (rows[row].id.clone(), rows[row].revision));
            let beside = if row.is_none() { self.world.rows_labelled(&stack, &label) } else { Vec::new() };
            self.bases.push(BaseRow { step: id, stack, label, row, beside });
        }
        self.steps.push(step);
        id
    }

    /// Copies a type's schema and capabilities into the plan (*pins* it), once. `kind` is the type's index.
    pub(crate) fn pin(&mut self, kind: usize) {
        if !self.pinned.insert(kind) {
            return;
        }
        let entry = self.world.kind(kind);
        if let Some(rules) = &entry.rules {
            self.types.insert(entry.name.clone(), PinnedType::of(&**rules));
        }
    }

    /// Pins a type by name, for an object in a row. Returns whether the catalog has the type.
    pub(crate) fn pin_name(&mut self, name: &TypeName) -> bool {
        let Some(kind) = self.world.kind_of(name) else { return false };
        self.pin(kind);
        self.world.kind(kind).rules.is_some()
    }

    /// The steps that must have succeeded before a declared resource is touched.
    pub(crate) fn after(&self, node: u32) -> Vec<StepId> {
        let dependencies = self.links.nodes.of(node as usize);
        let mut after = Vec::with_capacity(dependencies.len() + 1);
        after.extend(
            dependencies
                .iter()
                .filter_map(|on| self.planned_outcomes[*on as usize])
                .map(|planned_outcome| planned_outcome.step),
        );
        if !self.resolving.is_empty() {
            let row = self.world.node(node).row;
            after.extend(row.and_then(|row| self.resolving.get(&row)));
        }
        after
    }
}

/// A step for a row, with all other fields empty.
pub(crate) fn blank_step(
    stack: &StackId,
    label: &Label,
    row: RowRef,
    type_name: TypeName,
    target: TargetRev,
    action: Action,
) -> Step {
    Step {
        id: StepId(0),
        row,
        stack: stack.clone(),
        label: label.clone(),
        type_name,
        action,
        when: Condition::Always,
        guard: Guard::None,
        inputs: None,
        before: None,
        after: None,
        patch: Patch::None,
        undo: Undo::Nothing,
        target,
        deletion_policy: DeletionPolicy::Delete,
        after_steps: Vec::new(),
        wave: 0,
        references: Vec::new(),
        metadata: Metadata::default(),
        ownership: None,
        hooks: None,
        unchanged: Vec::new(),
        recorded: None,
        rereads_after: Vec::new(),
        position: 0,
        cause: Cause::default(),
        place: None,
    }
}
