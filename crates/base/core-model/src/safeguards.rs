//! The strictness of deletion policies, and the safeguards that a stack passes to resources which a plan does not declare.

use crate::{DeletionPolicy, Row};

/// The policy that keeps more: `protect` before `retain` before `delete`.
pub fn stricter(one: DeletionPolicy, other: DeletionPolicy) -> DeletionPolicy {
    match (one, other) {
        (DeletionPolicy::Delete, _) | (_, DeletionPolicy::Protect) => other,
        _ => one,
    }
}

/// The safeguard that a stack gains with a plan. Declared resources have it in their own policies.
#[derive(Clone, Debug, Default)]
pub struct GainedSafeguard {
    /// The policy that the rows which the plan removes have at least.
    pub policy: DeletionPolicy,
    /// The rows that the plan leaves out, each with the stricter policy to record for it.
    pub excluded: Vec<(Row, DeletionPolicy)>,
}
