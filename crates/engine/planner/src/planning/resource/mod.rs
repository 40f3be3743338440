//! Plans each declared resource: a create, update, replacement, record or no-op.

mod adopt;
mod compare;
mod data;
mod dropped;
mod marking;
mod replace;
mod reread;
mod update;

pub use adopt::adopted_certainty;

use super::case::DeclaredResource;
use super::cause::cause_about;
use super::checks::Checks;
use super::consult::ProviderRound;
use super::draft::{NativeIdEffect, PlanDraft};
use super::in_the_way::Obstacles;
use super::inputs::Binder;
use super::request_index::{ReadResult, RequestIndex, is_tombstone};
use super::requested::is_requested;
use super::resolve::{Resolver, SecretSource};
use crate::ImportKey;
use crate::change::DeclaredProperties;
use formwork_core_model::target::is_target;
use formwork_core_model::{
    Action, CauseKind, DeletionPolicy, Diagnostics, Guard, Inputs, Object, OnFailure, Patch, PatchOp, Path,
    Planned, RecordedValues, Row, SecretSlots, Step, Stored, TargetName, Undo,
};
use std::collections::BTreeMap;

/// Adds the steps of declared resources to a draft.
pub(super) struct ResourcePlanner<'p, 'w, 'a> {
    index: &'w RequestIndex<'a>,
    draft: &'p mut PlanDraft<'w, 'a>,
    provider_round: &'p mut ProviderRound<'w, 'a>,
    /// The errors and warnings so far.
    found: &'p mut Diagnostics,
    slots: SecretSlots,
    obstacles: Obstacles,
    /// The declared resource that adopts each object.
    adopted: BTreeMap<ImportKey, u32>,
}

impl<'p, 'w, 'a> ResourcePlanner<'p, 'w, 'a> {
    pub(super) fn new(
        draft: &'p mut PlanDraft<'w, 'a>,
        provider_round: &'p mut ProviderRound<'w, 'a>,
        found: &'p mut Diagnostics,
    ) -> Self {
        let index = draft.index;
        Self {
            index,
            draft,
            provider_round,
            found,
            slots: SecretSlots::default(),
            obstacles: Obstacles::from_index(index),
            adopted: BTreeMap::new(),
        }
    }

    /// Plans each resource after its dependencies, so that their outcomes are known. Returns the secrets of their inputs.
    pub(super) fn plan_all(mut self) -> SecretSlots {
        for &node in &self.draft.links.order {
            self.plan_resource(node);
            if let Some(step) = self.draft.last_step(node) {
                Checks::new(self.index, self.found).reject_unmatched_placeholders(node, step);
            }
        }
        self.slots
    }

    fn checks(&mut self) -> Checks<'_, 'a> {
        Checks::new(self.index, self.found)
    }

    /// Plans a declared resource. Its dependencies must have been planned already.
    pub(super) fn plan_resource(&mut self, index: u32) {
        let Some(case) = DeclaredResource::new(self.index, index) else { return };
        self.draft.pin(case.node.kind);
        self.draft.queue_deposed_cleanups(&case);
        self.reject_embedded_references(&case);
        // A move also renames the row.
        if !self.draft.add_move(&case) {
            self.draft.rename(&case);
        }
        if case.node.abilities.data_source {
            self.checks().reject_ignoring(&case);
            return self.read_data(&case);
        }
        self.checks().reject_unmatchable_paths(&case);
        let first = self.draft.next_id();
        if !self.plan_import(&case) {
            self.plan_object(&case);
        }
        self.plan_for_loss(&case, first);
    }

    /// Adds the steps for the object of a resource that imports none.
    fn plan_object(&mut self, case: &DeclaredResource<'_, 'a>) {
        let index = self.index;
        let node = case.node;
        match (case.row, case.object()) {
            (Some(row), Some(object)) => match case.seen {
                ReadResult::Gone => {
                    self.create(case, CauseKind::Drift, "was deleted outside", Some(&object.sent));
                }
                // The new target reaches the same object, so it is not replaced.
                _ if node.row.is_some_and(|at| index.new_target(at).is_some()) => {
                    self.compare(case, row, object);
                }
                _ if changes_type_or_target(case, object)
                    || index.is_target_replaced(node.stack, &object.target.name) =>
                {
                    self.replace_moved(case, row, object);
                }
                _ if is_requested(&case.resource().handling) => {
                    self.replace_regardless(case, row, object, "is replaced on request");
                }
                _ => match self.draft.recreated_parent(case) {
                    Some(parent) => {
                        let why = format!("is inside `{parent}`, which is replaced");
                        self.replace_regardless(case, row, object, &why);
                    }
                    None => self.compare(case, row, object),
                },
            },
            (Some(row), None) if is_tombstone(row) => {
                self.create(case, CauseKind::Other, "is declared again", None);
            }
            _ => self.create(case, CauseKind::New, "is new", None),
        }
    }

    /// Adds the step that creates a resource's object. `why` continues a sentence that begins with its label, and
    /// `before` has the properties that were sent to an earlier object.
    fn create(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        kind: CauseKind,
        why: &str,
        before: Option<&'a Stored>,
    ) {
        self.checks().reject_missing_previous(case, before);
        self.checks().reject_incomplete(case);
        let (properties, inputs) = self.resolved(case, before, SecretSource::MustSend);
        let inner = self.provider_round.consult_create(self.draft, case, &properties, before);
        let mut step = self.draft.step(case, Action::Create);
        step.guard = match case.row {
            Some(_) if case.is_resolving() => Guard::None,
            row => Guard::Absent { generation: row.map_or_default(|row| row.generation) },
        };
        step.patch = if case.is_resolving() { Patch::AtRuntime } else { Patch::None };
        if !inner.is_empty() {
            step.patch = Patch::Final(inner);
        }
        step.before = before.cloned();
        step.after = Some(properties.to_planned());
        step.inputs = Some(inputs);
        step.omit_repeated_inputs();
        step.undo = self.undo_of_create(case);
        step.cause = cause_about(self.index, case.resource(), why).with_kind(kind);
        self.draft.push_with_outcome(case, step, NativeIdEffect::Changes, false);
    }

    /// Rollback undoes only creates. An updated or replaced resource keeps its new state.
    fn undo_of_create(&self, case: &DeclaredResource<'_, '_>) -> Undo {
        match (self.index.stack(case.node.stack).on_failure, case.resource().deletion_policy) {
            (OnFailure::Continue, _) => Undo::Nothing,
            (OnFailure::RollBack, DeletionPolicy::Delete) => Undo::DeleteCreated,
            (OnFailure::RollBack, DeletionPolicy::Retain | DeletionPolicy::Protect) => Undo::KeepRetained,
        }
    }

    /// Resolves a declaration into the properties to compare and the inputs to send.
    fn resolved(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        previous: Option<&'a Stored>,
        secret_source: SecretSource,
    ) -> (DeclaredProperties<'a>, Inputs) {
        (self.resolve_properties(case, previous, secret_source), self.bind(case, previous, secret_source))
    }

    /// Resolves a declaration into the properties to compare, and reports misplaced secrets in them.
    fn resolve_properties(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        previous: Option<&'a Stored>,
        secret_source: SecretSource,
    ) -> DeclaredProperties<'a> {
        let foreseen = self.provider_round.foreseen();
        let properties =
            Resolver::new(self.draft, foreseen, case, previous, secret_source, self.found).properties();
        self.checks().reject_secret_identity(case, &properties);
        self.checks().reject_embedded_secret(case, &properties);
        properties
    }

    /// Converts a declaration into a step's inputs, with references bound to rows.
    fn bind(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        previous: Option<&'a Stored>,
        secret_source: SecretSource,
    ) -> Inputs {
        let mut binder = Binder {
            index: self.index,
            stack: case.node.stack,
            slots: &mut self.slots,
            previous,
            secret_source,
            secrecy: Some(self.index.secrecy(case, previous)),
        };
        binder.bind(&case.resource().properties)
    }
}

/// The data for a step that changes an existing object.
pub(crate) struct PendingChange<'a> {
    pub(crate) row: &'a Row,
    pub(crate) object: &'a Object,
    pub(crate) properties: DeclaredProperties<'a>,
    /// The declared properties, if `properties` has other values at ignored paths.
    pub(crate) declared: Option<DeclaredProperties<'a>>,
    pub(crate) inputs: Inputs,
    /// The step's record, if it has more than that of the declaration.
    pub(crate) recorded: Option<Box<RecordedValues>>,
}

impl PendingChange<'_> {
    /// Sets the step's `before`, `after`, `inputs` and `recorded`.
    fn fill(self, case: &DeclaredResource<'_, '_>, step: &mut Step) {
        // Only the steps of targets are stored encrypted, so no other may have a target's settings.
        let was_target = is_target(&self.object.type_name) && !step.is_target();
        step.before = (!was_target).then(|| case.observed().unwrap_or(&self.object.sent).clone());
        step.after = Some(self.properties.to_planned());
        step.inputs = Some(self.inputs);
        step.recorded = self.recorded.or_else(|| case.resource().handling.recorded.clone());
    }
}

/// The step's patch: final if all values are known and no intent is open, and otherwise computed at run time.
/// A patch from a provider is final even with unknown values, because the call may change nothing else.
fn settled_patch(case: &DeclaredResource<'_, '_>, patch: Vec<PatchOp>) -> Patch {
    let known = if case.node.abilities.plans {
        !patch.is_empty()
    } else {
        patch.iter().all(|operation| operation.after.as_ref().is_none_or(Planned::is_known))
    };
    // A group may change no object that the plan does not show, whatever an interrupted run turns out to have done.
    if known && (!case.is_resolving() || case.node.is_group()) {
        Patch::Final(patch)
    } else {
        Patch::AtRuntime
    }
}

/// Whether the object's type or target differs from the declaration.
fn changes_type_or_target(case: &DeclaredResource<'_, '_>, object: &Object) -> bool {
    let resource = case.resource();
    let target = resource.target.as_ref().map_or("", TargetName::as_str);
    object.type_name != resource.type_name || object.target.name.as_str() != target
}

/// The paths of the kept secrets, which are stored only as digests.
fn kept_paths(properties: &DeclaredProperties<'_>) -> Vec<Path> {
    let mut kept = Vec::new();
    properties.to_planned().for_each_leaf(&mut |path, leaf| {
        if matches!(leaf, formwork_core_model::PlannedLeaf::Kept(_)) {
            kept.push(path.clone());
        }
    });
    kept
}
