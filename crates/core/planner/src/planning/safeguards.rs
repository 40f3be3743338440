//! The deletion policy that a delete or a replacement obeys: the stricter of the stored and the declared one.
//!
//! A *safeguard* is the policy `protect` or `retain`.

use super::case::DeclaredResource;
use super::declare::row_ref;
use super::draft::{PlanDraft, blank_step};
use super::request_index::{ReadResult, RequestIndex};
use formwork_core_model::{
    Action, BaseRow, Cause, Certainty, DeletionPolicy, Guard, Object, PinnedType, Row, RowRef, Step, stricter,
};
use rustc_hash::FxHashMap;

impl DeclaredResource<'_, '_> {
    /// The stricter of the declared policy and that of an object of this resource.
    pub(crate) fn policy_for(&self, object: &Object) -> DeletionPolicy {
        stricter(object.deletion_policy, self.resource().deletion_policy)
    }

    /// The deletion policy for the old object of a replacement.
    ///
    /// For the remains of a failed create, only the declared policy counts. Every apply replaces such an
    /// object, so no separate apply could lift its stored safeguard first.
    pub(crate) fn replacement_policy(&self, object: &Object) -> DeletionPolicy {
        if self.certainty() == Certainty::Tainted {
            self.resource().deletion_policy
        } else {
            self.policy_for(object)
        }
    }
}

impl RequestIndex<'_> {
    /// The policies that the source declares for rows without a declaration: those of their stacks, and those of the
    /// resources that have their labels but get other objects.
    pub(super) fn policies_of_undeclared(&self) -> FxHashMap<usize, DeletionPolicy> {
        let mut policies = FxHashMap::default();
        let mut raise = |row: usize, policy: DeletionPolicy| {
            if policy != DeletionPolicy::Delete && self.row_nodes[row].is_none() && self.is_removed(row) {
                let known: &mut DeletionPolicy = policies.entry(row).or_default();
                *known = stricter(*known, policy);
            }
        };
        // A stack's new safeguard applies to each row that the plan removes from it.
        for (row, stack) in self.row_stacks.iter().enumerate() {
            if let Some(stack) = stack {
                raise(row, self.stack(*stack).gained.policy);
            }
        }
        for parting in self.guessed_partings() {
            let node = &self.nodes[parting.node];
            let taken = node.row.and_then(|row| self.request.rows[row].current.as_ref());
            // The declaration has left the row with its label. Its policy applies to that row too, unless the object
            // that it takes instead has this policy already.
            if taken.is_none_or(|object| object.deletion_policy != node.resource.deletion_policy) {
                raise(parting.row, node.resource.deletion_policy);
            }
        }
        // A resource without an object passes its policy to the removed rows with its label.
        for node in &self.nodes {
            if !node.row.is_some_and(|row| self.request.rows[row].is_live()) {
                for row in self.rows_named(node.stack, node.resource.label.as_str()) {
                    raise(row, node.resource.deletion_policy);
                }
            }
        }
        policies
    }
}

impl PlanDraft<'_, '_> {
    /// The policy for an object of a row that has no declaration.
    pub(crate) fn removal_policy(&self, row: usize, stored: DeletionPolicy) -> DeletionPolicy {
        stricter(stored, self.undeclared_policies.get(&row).copied().unwrap_or_default())
    }

    /// Records the safeguards that undeclared rows gain. A row that is removed gets its own first, so that it keeps it if
    /// the operation fails in between.
    pub(crate) fn record_gained_policies(&mut self) {
        let world = self.world;
        let mut removed: Vec<usize> = self.undeclared_policies.keys().copied().collect();
        removed.sort_unstable();
        for at in removed {
            let row = &world.request.rows[at];
            let Some(object) = &row.current else { continue };
            if row.intent.is_some() {
                continue;
            }
            let policy = self.removal_policy(at, object.deletion_policy);
            let exists = !matches!(world.seen[at], ReadResult::Gone)
                && !world.abilities(&object.type_name).data_source;
            if exists && policy != object.deletion_policy {
                self.pin_name(&object.type_name);
                self.push(policy_record(row, object, policy), Some(at));
            }
        }
        // These rows are not in the request, so their steps and bases are added directly.
        for (row, policy) in world.request.desired.stacks.iter().flat_map(|stack| &stack.gained.excluded) {
            let Some(object) = &row.current else { continue };
            if let Some(rules) = world.request.catalog.get(&object.type_name) {
                self.types.entry(object.type_name.clone()).or_insert_with(|| PinnedType::of(&*rules));
            }
            let id = self.next_id();
            self.steps.push(Step { id, ..policy_record(row, object, *policy) });
            self.bases.push(BaseRow {
                step: id,
                stack: row.stack.clone(),
                label: row.label.clone(),
                row: Some((row.id.clone(), row.revision)),
                beside: Vec::new(),
            });
        }
    }
}

/// The step that gives a row another deletion policy, and leaves the rest of it as it is.
fn policy_record(row: &Row, object: &Object, policy: DeletionPolicy) -> Step {
    let label = &row.label;
    let type_name = object.type_name.clone();
    let mut step =
        blank_step(&row.stack, label, row_ref(row), type_name, object.target.clone(), Action::Record);
    step.guard =
        Guard::Unchanged { native_id: object.native_id.clone(), generation: row.generation, baseline: None };
    step.deletion_policy = policy;
    step.references = row.references.iter().cloned().map(RowRef::Existing).collect();
    step.metadata.clone_from(row.declared_metadata());
    step.position = row.position;
    step.cause = Cause::of(format!("the deletion policy of `{label}` changed"), None);
    step
}
