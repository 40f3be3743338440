//! The deletion policy that a delete or a replacement obeys: the stricter of the stored and the declared one.
//!
//! A *safeguard* is the policy `protect` or `retain`.

use super::case::DeclaredResource;
use super::request_index::RequestIndex;
use formwork_core_model::{Certainty, DeletionPolicy, Object, stricter};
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

/// The policies that the source declares for rows without a declaration: those of their stacks, and those of the
/// resources that have their labels but get other objects.
pub(crate) struct UndeclaredPolicies(FxHashMap<usize, DeletionPolicy>);

impl UndeclaredPolicies {
    pub(crate) fn new(world: &RequestIndex<'_>) -> Self {
        let mut policies = FxHashMap::default();
        let mut raise = |row: usize, policy: DeletionPolicy| {
            if policy != DeletionPolicy::Delete && world.row_nodes[row].is_none() && world.is_removed(row) {
                let known: &mut DeletionPolicy = policies.entry(row).or_default();
                *known = stricter(*known, policy);
            }
        };
        // A stack's new safeguard applies to each row that the plan removes from it.
        for (row, stack) in world.row_stacks.iter().enumerate() {
            if let Some(stack) = stack {
                raise(row, world.stack(*stack).gained.policy);
            }
        }
        for parting in world.guessed_partings() {
            let node = &world.nodes[parting.node];
            let taken = node.row.and_then(|row| world.request.rows[row].current.as_ref());
            // The declaration has left the row with its label. Its policy applies to that row too, unless the object
            // that it takes instead has this policy already.
            if taken.is_none_or(|object| object.deletion_policy != node.resource.deletion_policy) {
                raise(parting.row, node.resource.deletion_policy);
            }
        }
        // A resource without an object passes its policy to the removed rows with its label.
        for node in &world.nodes {
            if !node.row.is_some_and(|row| world.request.rows[row].is_live()) {
                for row in world.rows_named(node.stack, node.resource.label.as_str()) {
                    raise(row, node.resource.deletion_policy);
                }
            }
        }
        Self(policies)
    }

    /// The policy for an object of a row that has no declaration.
    pub(crate) fn for_row(&self, row: usize, stored: DeletionPolicy) -> DeletionPolicy {
        stricter(stored, self.0.get(&row).copied().unwrap_or_default())
    }

    /// The rows that get a safeguard, in order.
    pub(crate) fn rows(&self) -> Vec<usize> {
        let mut rows: Vec<usize> = self.0.keys().copied().collect();
        rows.sort_unstable();
        rows
    }
}

/// The deletion policy for a replaced object. A protected one is retained.
pub(crate) fn disposal_policy(policy: DeletionPolicy) -> DeletionPolicy {
    match policy {
        DeletionPolicy::Protect => DeletionPolicy::Retain,
        policy => policy,
    }
}
