//! The deletion policy that a delete or a replacement obeys: the stricter of the stored and the declared one.
//!
//! A safeguard is the policy `protect` or `retain`.

use super::case::DeclaredResource;
use super::edges::reached_through;
use super::request_index::{ReadResult, RequestIndex};
use formwork_core_model::{Certainty, DeletionPolicy, Object, RowId, stricter};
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

/// The policies that rows without a declaration gain: from their stacks, from the resources that have their labels but get
/// other objects, and from the retained rows that use them.
pub(crate) struct UndeclaredPolicies {
    gained: FxHashMap<usize, DeletionPolicy>,
    /// The rows that are retained only for a user, each with that user.
    users: FxHashMap<usize, usize>,
}

impl UndeclaredPolicies {
    pub(crate) fn new(index: &RequestIndex<'_>) -> Self {
        let mut policies = FxHashMap::default();
        let mut raise = |row: usize, policy: DeletionPolicy| {
            if policy != DeletionPolicy::Delete && index.row_nodes[row].is_none() && index.is_removed(row) {
                let known: &mut DeletionPolicy = policies.entry(row).or_default();
                *known = stricter(*known, policy);
            }
        };
        // A stack's new safeguard applies to each row that the plan removes from it.
        for (row, stack) in index.row_stacks.iter().enumerate() {
            if let Some(stack) = stack {
                raise(row, index.stack(*stack).gained.policy);
            }
        }
        for separation in index.guessed_separations() {
            let node = &index.nodes[separation.node];
            let taken = node.row.and_then(|row| index.request.rows[row].current.as_ref());
            // The declaration has left the row with its label. Its policy applies to that row too, unless the object
            // that it takes instead has this policy already.
            if taken.is_none_or(|object| object.deletion_policy != node.resource.deletion_policy) {
                raise(separation.row, node.resource.deletion_policy);
            }
        }
        // A resource without an object passes its policy to the removed rows with its label.
        for node in &index.nodes {
            if !node.row.is_some_and(|row| index.request.rows[row].is_live()) {
                for row in index.rows_named(node.stack, node.resource.label.as_str()) {
                    raise(row, node.resource.deletion_policy);
                }
            }
        }
        let mut all = Self { gained: policies, users: FxHashMap::default() };
        all.retain_used(index);
        all
    }

    /// Retains the removed rows that a retained one uses, directly or not.
    fn retain_used(&mut self, index: &RequestIndex<'_>) {
        let rows = index.request.rows;
        let is_leaving = |row: usize| {
            index.row_nodes[row].is_none()
                && index.is_removed(row)
                && !matches!(index.seen[row], ReadResult::Gone)
                && !index.request.released.contains(&rows[row].id)
                && !rows[row].is_target()
        };
        let policy =
            |all: &Self, row: usize| Some(all.for_row(row, rows[row].current.as_ref()?.deletion_policy));
        let is_retained = |row: &usize| {
            policy(self, *row) == Some(DeletionPolicy::Retain)
                && is_leaving(*row)
                && !index.abilities(&rows[*row].type_name).data_source
        };
        let mut open: Vec<usize> = (0..rows.len()).filter(is_retained).collect();
        while let Some(user) = open.pop() {
            for used in used_by(index, user) {
                if is_leaving(used) && policy(self, used) == Some(DeletionPolicy::Delete) {
                    self.gained.insert(used, DeletionPolicy::Retain);
                    self.users.insert(used, user);
                    open.push(used);
                }
            }
        }
    }

    /// The retained row for which a row is retained, if there is one.
    pub(crate) fn user_of(&self, row: usize) -> Option<usize> {
        self.users.get(&row).copied()
    }

    /// The policy for an object of a row that has no declaration.
    pub(crate) fn for_row(&self, row: usize, stored: DeletionPolicy) -> DeletionPolicy {
        stricter(stored, self.gained.get(&row).copied().unwrap_or_default())
    }

    /// The rows that get a safeguard, in order.
    pub(crate) fn rows(&self) -> Vec<usize> {
        let mut rows: Vec<usize> = self.gained.keys().copied().collect();
        rows.sort_unstable();
        rows
    }
}

/// The rows whose values a row has taken. A forma's `dependsOn` only orders steps, and the row that it attaches to may go first.
fn used_by(index: &RequestIndex<'_>, user: usize) -> Vec<usize> {
    let row = &index.request.rows[user];
    let has_dependencies = !row.declared_metadata().lifecycle().depends_on.is_empty();
    let is_used = |id: &&RowId| {
        !has_dependencies || row.referents.values().any(|referent| referent == *id) || row.takes_secret_of(id)
    };
    let attached = reached_through(index, user);
    let used = row.references.iter().filter(is_used).filter_map(|id| index.row_index.get(id));
    used.copied().filter(|used| !attached.contains(used)).collect()
}

/// The deletion policy for a replaced object. A protected one is retained.
pub(crate) fn disposal_policy(policy: DeletionPolicy) -> DeletionPolicy {
    match policy {
        DeletionPolicy::Protect => DeletionPolicy::Retain,
        policy => policy,
    }
}
