//! Decides whether a replacement deletes the old object first. That depends on the steps of its dependencies.

use super::{NativeIdEffect, PlanDraft, PlannedOutcome};
use crate::planning::case::DeclaredResource;
use crate::planning::cause::unknown_refs;
use crate::planning::containment::has_natural_key;
use crate::planning::edges::rows_bound_to;
use crate::planning::in_place::name_paths;
use crate::planning::in_the_way::blocks_successor;
use crate::planning::requested::is_requested;
use formwork_core_model::{
    Certainty, DeletionPolicy, ImmutableRule, Label, Object, PatchOp, ReplaceOrder, references_in,
};
use rustc_hash::FxHashSet;

impl PlanDraft<'_, '_> {
    /// Whether a replacement that may delete the old object does so before it creates the new one.
    ///
    /// A tainted object may hold a unique name and has no
    /// dependents, so it is deleted first unless its type specifies otherwise. So is an object whose
    /// create-only property refers to one that is deleted first.
    pub(crate) fn deletes_first(
        &self,
        case: &DeclaredResource<'_, '_>,
        object: &Object,
        patch: &[PatchOp],
    ) -> bool {
        if object.type_name != case.resource().type_name {
            return blocks_successor(self.index, case.index as usize, object);
        }
        let handling = &case.resource().handling;
        let is_forced = if is_requested(handling) {
            // The new object would have the id of the old one.
            handling.order.is_none() && has_natural_key(case.capabilities)
        } else {
            !handling.fixed.is_empty()
        } || self.recreated_parent(case).is_some();
        let stays = case.node.row.is_none_or(|at| self.index.new_target(at).is_none());
        if is_forced || stays && self.index.is_target_replaced(case.node.stack, &object.target.name) {
            return true;
        }
        match (&case.capabilities.on_immutable, handling.order) {
            (ImmutableRule::Refuse { .. }, _) => case.certainty() == Certainty::Tainted,
            (_, Some(ReplaceOrder::DeleteFirst)) | (ImmutableRule::ReplaceDeleteFirst, None) => true,
            (_, Some(ReplaceOrder::CreateFirst)) | (ImmutableRule::Replace, None) => {
                self.has_create_only_ref(case, patch, |planned_outcome| planned_outcome.goes_first)
                    || self.follows_rename(case, object, patch)
                    || handling.order.is_some()
                        && self.any_goes_first
                        && self.create_first_would_deadlock(case)
            }
        }
    }

    /// Whether the object is replaced delete-first and a create-only property refers to another replaced
    /// object. The delete then cannot wait to learn whether the reference changes.
    pub(crate) fn deletes_before_reference_is_known(
        &self,
        case: &DeclaredResource<'_, '_>,
        object: &Object,
        patch: &[PatchOp],
    ) -> bool {
        self.has_create_only_ref(case, patch, |planned_outcome| planned_outcome.replaced)
            && case.replacement_policy(object) == DeletionPolicy::Delete
            && self.deletes_first(case, object, patch)
    }

    /// The label of a resource's container, if the plan deletes that and then creates it again. The reference to it may
    /// not change, and the change rule would then see no difference.
    pub(crate) fn recreated_parent(&self, case: &DeclaredResource<'_, '_>) -> Option<Label> {
        let index = self.index;
        if !self.any_goes_first {
            return None;
        }
        let is_recreated = |position: u32| {
            self.planned_outcomes[position as usize]
                .is_some_and(|outcome| outcome.replaced && outcome.goes_first)
                && index.kind(index.node(position).kind).capabilities().is_some_and(has_natural_key)
        };
        let mut dependencies = self.links.nodes.successors(case.index as usize).iter().copied();
        let parent = dependencies
            .find(|on| is_recreated(*on) && index.lies_inside(case.node.stack, case.resource(), *on))?;
        Some(index.node(parent).resource.label.clone())
    }

    /// Whether a create-only property refers to a resource whose planned outcome satisfies `is_such`.
    fn has_create_only_ref(
        &self,
        case: &DeclaredResource<'_, '_>,
        patch: &[PatchOp],
        is_such: impl Fn(PlannedOutcome) -> bool,
    ) -> bool {
        let immutable = patch.iter().filter(|operation| operation.immutable);
        let mut references = immutable.flat_map(unknown_refs);
        references.any(|reference| self.planned_outcome_of(case, reference).is_some_and(&is_such))
    }

    /// Whether a replacement follows the rename of a dependency at its target: a create-only value changes as the name does,
    /// or refers to the renamed object. A table takes its old grant along, to the place of the new one.
    fn follows_rename(&self, case: &DeclaredResource<'_, '_>, object: &Object, patch: &[PatchOp]) -> bool {
        let is_renamed = |outcome: &PlannedOutcome| {
            outcome.identity == NativeIdEffect::Renamed
                && self.steps[outcome.step.index()].target.name == object.target.name
        };
        let dependencies = self.links.nodes.successors(case.index as usize).iter();
        let mut new_names = Vec::new();
        for on in
            dependencies.filter(|on| self.planned_outcomes[**on as usize].as_ref().is_some_and(is_renamed))
        {
            let node = self.index.node(*on);
            let kind = self.index.kind(node.kind);
            let Some((schema, capabilities)) = kind.schema().zip(kind.capabilities()) else { continue };
            let paths = name_paths(schema, capabilities);
            new_names.extend(paths.filter_map(|path| node.resource.properties.at(path)));
        }
        let forcing = patch.iter().filter(|operation| operation.immutable);
        forcing.filter_map(|operation| case.resource().properties.at(&operation.path)).any(|value| {
            value.as_plain().is_some_and(|own| new_names.iter().any(|name| name.as_plain() == Some(own)))
                || references_in(&value).any(|reference| {
                    self.planned_outcome_of(case, reference).as_ref().is_some_and(is_renamed)
                })
        })
    }

    /// Whether the old object is bound to one that is replaced delete-first, while the new object depends on
    /// that replacement, either directly or indirectly. Create-first would then deadlock.
    fn create_first_would_deadlock(&self, case: &DeclaredResource<'_, '_>) -> bool {
        let held = case.node.row.into_iter().flat_map(|row| rows_bound_to(self.index, row));
        let goes_first = |node: &u32| {
            self.planned_outcomes[*node as usize].is_some_and(|planned_outcome| planned_outcome.goes_first)
        };
        let blocked: FxHashSet<u32> =
            held.filter_map(|row| self.index.row_nodes[row]).filter(goes_first).collect();
        if blocked.is_empty() {
            return false;
        }
        let mut seen = FxHashSet::default();
        let mut open = vec![case.index];
        while let Some(node) = open.pop() {
            open.extend(self.links.nodes.successors(node as usize).iter().filter(|on| seen.insert(**on)));
        }
        !seen.is_disjoint(&blocked)
    }
}
