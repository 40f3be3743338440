//! `boundary_policy`: the limit on an agent's actions, whoever calls it. Its statements have the same form as a
//! policy's.

use crate::findings::Findings;
use crate::node::Node;
use crate::policy_document;
use formwork_core_model::Path;

/// Checks an agent's boundary policy, if it has one.
pub(super) fn check(properties: Node<'_>, findings: &mut Findings) {
    let Some(policy) = properties.member("boundary_policy") else { return };
    policy_document::check(policy, &Path::of(["boundary_policy"]), "", findings);
}
