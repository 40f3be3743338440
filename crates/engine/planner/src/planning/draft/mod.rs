//! A plan under construction: its steps so far, and the facts that later steps need about them.
//!
//! A draft asks no provider and reports nothing.

mod amend;
mod login;
mod move_step;
mod replace_order;
mod unfinished;

use super::case::DeclaredResource;
use super::cause::declaration_place;
use super::links::Links;
use super::request_index::{Referent, RequestIndex};
use crate::planning::safeguards::disposal_policy;
use formwork_core_model::{
    Action, BaseRow, Cause, Condition, DeletionPolicy, Guard, Label, Metadata, NativeId, Object, Patch, Path,
    PinnedType, Planned, Ref, Row, RowRef, StackId, Step, StepId, TargetName, TargetRev, TypeName, Undo,
};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;
use std::sync::Arc;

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

/// The facts about a resource whose values change their secrecy, for the resources that refer to it.
#[derive(Clone, Default)]
pub(crate) struct SecrecyChanges {
    /// The paths that its declaration makes secret, and that its row has in the clear.
    pub(crate) paths: Vec<Path>,
    /// The properties that keep their values, as they are declared.
    pub(crate) unchanged: Vec<(Arc<str>, Planned)>,
    /// The checksums that an update makes secret, each with the path of its content.
    pub(crate) checksums: Vec<(Path, Path)>,
}

/// The deletion of an object that is, or will be, deposed.
pub(crate) struct CleanupDraft<'a> {
    /// The declared resource it belonged to.
    pub(crate) node: Option<u32>,
    /// The row it belongs to, as an index into the request's.
    pub(crate) row: usize,
    pub(crate) object: &'a Object,
    /// The object's id; `None` if an update only may replace it.
    pub(crate) native_id: Option<NativeId>,
    pub(crate) policy: DeletionPolicy,
    pub(crate) when: Condition,
    pub(crate) cause: Cause,
}

impl<'a> CleanupDraft<'a> {
    /// The unconditional cleanup of an object of a row without a declaration.
    pub(crate) fn new(row: usize, object: &'a Object, policy: DeletionPolicy, cause: Cause) -> Self {
        Self {
            node: None,
            row,
            object,
            native_id: Some(object.native_id.clone()),
            policy: disposal_policy(policy),
            when: Condition::Always,
            cause,
        }
    }
}

/// A plan under construction.
pub(crate) struct PlanDraft<'w, 'a> {
    /// The request, with its declarations matched to rows.
    pub(crate) index: &'w RequestIndex<'a>,
    pub(crate) links: &'w Links,
    pub(crate) steps: Vec<Step>,
    pub(crate) bases: Vec<BaseRow>,
    /// The outcome of each declared resource, once it is planned.
    pub(crate) planned_outcomes: Vec<Option<PlannedOutcome>>,
    /// By declared resource: the values that its declaration makes secret.
    pub(crate) secrecy_changes: FxHashMap<u32, SecrecyChanges>,
    /// Whether any replacement so far is delete-first.
    pub(crate) any_goes_first: bool,
    /// The step that resolves each row's open intent.
    pub(crate) resolving: FxHashMap<usize, StepId>,
    /// The step that moves each row that moves.
    move_steps: FxHashMap<usize, StepId>,
    pub(crate) cleanups: Vec<CleanupDraft<'a>>,
    pub(crate) types: BTreeMap<TypeName, PinnedType>,
    pinned: FxHashSet<usize>,
    /// Rows that have a base already.
    based: FxHashSet<usize>,
}

impl<'w, 'a> PlanDraft<'w, 'a> {
    pub(crate) fn new(index: &'w RequestIndex<'a>, links: &'w Links) -> Self {
        Self {
            index,
            links,
            steps: Vec::with_capacity(index.nodes.len()),
            bases: Vec::with_capacity(index.nodes.len()),
            planned_outcomes: vec![None; index.nodes.len()],
            secrecy_changes: FxHashMap::default(),
            any_goes_first: false,
            resolving: FxHashMap::default(),
            move_steps: FxHashMap::default(),
            cleanups: Vec::new(),
            types: BTreeMap::new(),
            pinned: FxHashSet::default(),
            based: FxHashSet::default(),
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
            let rows = self.index.request.rows;
            let stack = row.map_or(&step.stack, |row| &rows[row].stack).clone();
            let label = step.label.clone();
            let row = row.map(|row| (rows[row].id.clone(), rows[row].revision));
            let beside = if row.is_none() { self.index.rows_labelled(&stack, &label) } else { Vec::new() };
            self.bases.push(BaseRow { step: id, stack, label, row, beside });
        }
        self.steps.push(step);
        id
    }

    /// Adds the step and records its outcome for the resources that refer to this one.
    pub(crate) fn push_with_outcome(
        &mut self,
        case: &DeclaredResource<'_, '_>,
        step: Step,
        identity: NativeIdEffect,
        settled: bool,
    ) -> StepId {
        let replaced = step.action == Action::Replace && step.when == Condition::Always;
        let id = self.push(step, case.node.row);
        self.planned_outcomes[case.index as usize] = Some(PlannedOutcome {
            step: id,
            identity,
            settled,
            replaced,
            goes_first: false,
            keeps_id: false,
        });
        id
    }

    /// Adds the step of a row that is not in the request, with its base and its type.
    pub(crate) fn push_for_excluded(&mut self, step: Step, row: &Row) {
        if let Some(rules) = self.index.request.catalog.get(&step.type_name) {
            self.types.entry(step.type_name.clone()).or_insert_with(|| PinnedType::from_rules(&*rules));
        }
        let id = self.next_id();
        self.steps.push(Step { id, ..step });
        self.bases.push(BaseRow {
            step: id,
            stack: row.stack.clone(),
            label: row.label.clone(),
            row: Some((row.id.clone(), row.revision)),
            beside: Vec::new(),
        });
    }

    /// Copies a type's schema and capabilities into the plan, once. `kind` is the type's index.
    pub(crate) fn pin(&mut self, kind: usize) {
        if !self.pinned.insert(kind) {
            return;
        }
        let entry = self.index.kind(kind);
        if let Some(rules) = &entry.rules {
            self.types.insert(entry.name.clone(), PinnedType::from_rules(&**rules));
        }
    }

    /// Pins a type by name, for an object in a row. Returns whether the catalog has the type.
    pub(crate) fn pin_name(&mut self, name: &TypeName) -> bool {
        let Some(kind) = self.index.kind_of(name) else { return false };
        self.pin(kind);
        self.index.kind(kind).rules.is_some()
    }

    /// The steps that must have succeeded before a declared resource is touched.
    pub(crate) fn after(&self, node: u32) -> Vec<StepId> {
        let dependencies = self.links.nodes.successors(node as usize);
        let mut after = Vec::with_capacity(dependencies.len() + 1);
        after.extend(dependencies.iter().filter_map(|on| Some(self.planned_outcomes[*on as usize]?.step)));
        if !self.resolving.is_empty() {
            let row = self.index.node(node).row;
            after.extend(row.and_then(|row| self.resolving.get(&row)));
        }
        after
    }

    /// A step for a declared resource, with every field that follows from the declaration.
    pub(crate) fn step(&self, case: &DeclaredResource<'_, '_>, action: Action) -> Step {
        let index = self.index;
        let node = case.node;
        let resource = node.resource;
        let stack = &index.stack(node.stack).id;
        let place = if action == Action::NoOp { None } else { declaration_place(index, resource) };
        let row = node.name.clone();
        let type_name = resource.type_name.clone();
        let mut step = blank_step(stack, &resource.label, row, type_name, target_of(case), action);
        step.deletion_policy = resource.deletion_policy;
        step.after_steps = self.after(case.index);
        // It follows the resource's own earlier step, such as a rename or an adoption.
        if let Some(before) = self.planned_outcomes[case.index as usize] {
            step.after_steps.push(before.step);
        }
        step.references = self.references(case.index);
        step.metadata.clone_from(&resource.metadata);
        step.ownership = resource.handling.ownership;
        step.position = node.position;
        step.place = place;
        step
    }

    /// The last step of a declared resource, once it is planned.
    pub(crate) fn last_step(&self, node: u32) -> Option<&Step> {
        self.steps.get(self.planned_outcomes[node as usize]?.step.index())
    }

    /// Whether the plan so far changes the values of a resource.
    pub(crate) fn is_pending(&self, node: u32) -> bool {
        self.planned_outcomes[node as usize].is_some_and(|outcome| !outcome.settled)
    }

    /// The planned outcome of the declared resource that a reference names.
    pub(crate) fn planned_outcome_of(
        &self,
        case: &DeclaredResource<'_, '_>,
        reference: &Ref,
    ) -> Option<PlannedOutcome> {
        match self.index.find(case.node.stack, &reference.to) {
            Referent::Node(node) => self.planned_outcomes[node as usize],
            _ => None,
        }
    }

    /// Whether an earlier step changes a resource that this one depends on, other than its target.
    pub(crate) fn has_pending_dependencies(&self, case: &DeclaredResource<'_, '_>) -> bool {
        let target =
            case.resource().target.as_ref().map(|name| self.index.find_target(case.node.stack, name));
        let mut dependencies = self.links.nodes.successors(case.index as usize).iter();
        dependencies.any(|on| target != Some(Referent::Node(*on)) && self.is_pending(*on))
    }

    /// Whether an earlier step changes a resource that this one names in `dependsOn`.
    pub(crate) fn has_pending_depends_on(&self, case: &DeclaredResource<'_, '_>) -> bool {
        let resource = case.resource();
        let mut named =
            resource.dependencies().map(|(on, _)| on).chain(resource.handling.awaited.iter().cloned());
        named.any(|on| match self.index.find(case.node.stack, &on) {
            Referent::Node(node) => self.is_pending(node),
            _ => false,
        })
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
        puts_back: None,
        rereads_after: Vec::new(),
        position: 0,
        cause: Cause::default(),
        place: None,
    }
}

/// A step on an object of an existing row, which does not come from a declaration.
pub(crate) fn row_step(row: &Row, type_name: &TypeName, target: &TargetRev, action: Action) -> Step {
    let name = RowRef::Existing(row.id.clone());
    let step = blank_step(&row.stack, &row.label, name, type_name.clone(), target.clone(), action);
    Step { position: row.position, ..step }
}

/// Like [`row_step`], for a step that leaves the row's references and metadata as they are.
pub(crate) fn keeping_step(row: &Row, type_name: &TypeName, target: &TargetRev, action: Action) -> Step {
    Step {
        references: row.references.iter().cloned().map(RowRef::Existing).collect(),
        metadata: row.declared_metadata().clone(),
        ..row_step(row, type_name, target, action)
    }
}

/// The target for a resource's step: the object's own revision if it is on the declared target.
fn target_of(case: &DeclaredResource<'_, '_>) -> TargetRev {
    let declared = case.resource().target.as_ref();
    match case.object() {
        Some(object) if object.target.name.as_str() == declared.map_or("", TargetName::as_str) => {
            object.target.clone()
        }
        _ => declared.map_or_else(TargetRev::default, |name| TargetRev { name: name.clone(), revision: 0 }),
    }
}
