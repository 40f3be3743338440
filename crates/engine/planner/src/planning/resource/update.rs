//! Plans an update, which may be conditional, or may become a replacement because of a reference.

use super::{PendingChange, ResourcePlanner, settled_patch};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::{cause_about, unknown_refs};
use crate::planning::draft::NativeIdEffect;
use crate::planning::draws::Draws;
use crate::planning::in_place::{can_rename, renames};
use formwork_core_model::{
    Action, Cause, Condition, DeletionPolicy, Guard, ImmutableRule, Json, PatchOp, Path, Ref, Replacement,
    Row, StepId, Stored, generator,
};

impl<'a> ResourcePlanner<'_, '_, 'a> {
    /// Plans an update that is certainly needed, or a replacement if a reference forces one.
    pub(super) fn update(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        patch: Vec<PatchOp>,
    ) {
        // The update is certain, but a create-only property may still be unknown. If it refers to an object
        // that is certainly recreated, this one is replaced too. Otherwise the engine decides at run time
        // whether the update is possible.
        let refuses = matches!(case.capabilities.on_immutable, ImmutableRule::Refuse { .. });
        let forced = |operation: &PatchOp| {
            let mut waits = unknown_refs(operation).into_iter();
            operation.immutable && waits.any(|reference| self.surely_changes(case, reference))
        };
        if !refuses && patch.iter().any(forced) {
            self.replace(case, change, patch, Condition::Always, None);
            return;
        }
        if let ImmutableRule::Refuse { message } = &case.capabilities.on_immutable {
            self.checks().report_immutable(case, change.object, message, &patch);
        }
        self.update_when(case, change, patch, Condition::Always);
    }

    /// Adds a conditional step for an object that changes only if its unknown references do.
    pub(super) fn change_conditionally(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        patch: Vec<PatchOp>,
        waits_for: &[Ref],
        may_replace: bool,
    ) {
        // Nothing was ever sent to an adopted object, so all of it is compared at run time.
        let when = if case.adopts {
            Condition::Always
        } else {
            Condition::RefChanged(self.awaited(case, waits_for))
        };
        let protects = case.policy_for(change.object) == DeletionPolicy::Protect;
        // Selects the changes that wait for a reference: the create-only ones, or the others.
        let of = |immutable| {
            move |change: &&PatchOp| change.immutable == immutable && !unknown_refs(change).is_empty()
        };
        let fixed: Vec<Ref> = patch.iter().filter(of(true)).flat_map(unknown_refs).cloned().collect();
        let sure = fixed.iter().any(|reference| self.surely_changes(case, reference));
        let others = patch.iter().any(|change| of(false)(&change));
        // The replacement is unconditional in two cases. A delete-first replacement may have to start before
        // the new value is known. And a property that held an old object's id cannot keep its value for a new
        // object.
        if may_replace
            && (self.draft.deletes_before_reference_is_known(case, change.object, &patch)
                || self.holds_id_of_recreated(case, change.row, &patch))
        {
            self.replace(case, change, patch, Condition::Always, None);
            return;
        }
        // If the replacement is only possible, a protected resource is planned as an update. So is one whose
        // updatable properties may change too, since that alone must not replace it. If a replacement then
        // proves necessary, the step fails at run time.
        if may_replace && (sure || !protects && !others) {
            self.replace(case, change, patch, when, None);
        } else {
            self.update_when(case, change, patch, when);
        }
    }

    /// Adds an update under a condition, and a cleanup if the update may turn out to replace the object.
    fn update_when(
        &mut self,
        case: &DeclaredResource<'_, 'a>,
        change: PendingChange<'a>,
        mut patch: Vec<PatchOp>,
        when: Condition,
    ) {
        self.checks().reject_removed_content(case, &change.properties, &patch);
        self.draft.locate(case.resource(), &mut patch);
        let mut step = self.draft.step(case, Action::Update);
        step.unchanged = self.provider_round.unchanged_outputs(case);
        step.cause = Cause(self.draft.change_links(case, &patch));
        if step.cause.0.is_empty() {
            let why = if patch.is_empty() {
                "is compared during the apply"
            } else if case.resource().handling.requested.is_some() {
                "is changed on request"
            } else {
                "is changed by its provider"
            };
            step.cause = cause_about(self.index, case.resource(), why);
        }
        step.guard = case.unchanged(change.row, change.object);
        if let Guard::Unchanged { baseline, .. } = &mut step.guard
            && self.obstacles.overlap(self.index, change.object)
        {
            // The plan's own delete changes the object first.
            *baseline = None;
        }
        step.when = when;
        step.patch = settled_patch(case, patch);
        let object = change.object;
        change.fill(case, &mut step);
        // A generator that draws no new value keeps its outputs. Other types have no such outputs.
        if !generator::draws_again(&step) {
            step.unchanged.extend(generator::outputs(&step.type_name).iter().map(|name| Path::of([*name])));
        }
        // For such a type, only the provider's response shows whether the update has replaced the object.
        let discovered = case.capabilities.replacement == Replacement::Discovered
            && !can_rename(case.schema, case.capabilities);
        let identity = if discovered || case.is_resolving() {
            NativeIdEffect::MayChange
        } else if renames(&step, case.schema, case.capabilities) {
            NativeIdEffect::Renamed
        } else {
            NativeIdEffect::Stays
        };
        let step = self.draft.push_with_outcome(case, step, identity, false);
        if discovered {
            self.cleanup_after(case, object, case.policy_for(object), None, step);
        }
    }

    /// The steps that the references wait for, each with the path that is referred to.
    fn awaited(
        &self,
        case: &DeclaredResource<'_, '_>,
        waits_for: &[Ref],
    ) -> Vec<(StepId, formwork_core_model::RefPath)> {
        let mut awaited = Vec::with_capacity(waits_for.len());
        for reference in waits_for {
            let entry = self
                .draft
                .planned_outcome_of(case, reference)
                .map(|planned_outcome| (planned_outcome.step, reference.path.clone()));
            if let Some(entry) = entry.filter(|entry| !awaited.contains(entry)) {
                awaited.push(entry);
            }
        }
        awaited
    }

    /// Whether a create-only property holds the id of a referenced object, and will refer to a newly created
    /// one.
    fn holds_id_of_recreated(&self, case: &DeclaredResource<'_, '_>, row: &Row, patch: &[PatchOp]) -> bool {
        let objects = || row.references.iter().filter_map(|id| self.index.row_with_id(id)?.current.as_ref());
        patch.iter().filter(|operation| operation.immutable).any(|operation| {
            let named = operation.before.as_ref().map(Stored::comparable);
            let anew =
                unknown_refs(operation).into_iter().any(|reference| self.surely_changes(case, reference));
            anew && objects().any(|object| named == Some(Json::from(object.native_id.as_str())))
        })
    }

    /// Whether a reference points to a resource that certainly gets a new object, or to a value that is drawn again.
    fn surely_changes(&self, case: &DeclaredResource<'_, '_>, reference: &Ref) -> bool {
        self.draft
            .planned_outcome_of(case, reference)
            .is_some_and(|planned_outcome| planned_outcome.identity == NativeIdEffect::Changes)
            || Draws::new(self.draft, self.provider_round.foreseen()).reach(case.node.stack, reference)
    }
}
