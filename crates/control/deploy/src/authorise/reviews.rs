//! The permissions to apply an approved review.

use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{APPLY_OWN_REVIEW, APPLY_REVIEW, STACK_SRN_TYPE};
use formwork_core_model::ProjectId;
use formwork_iam::{Context, Srn};
use formwork_identity::Principal;

/// Whether a statement allows an action by its name. A policy that allows `*` and denies some stacks must not gain their
/// targets.
pub(crate) fn is_granted(caller: &Principal, project: &ProjectId, action: &str, stack: &Srn) -> bool {
    authorise::may(caller, &AccessRequest::new(action, project, stack.clone()))
        && caller.subject.is_allowed_by_name(action, stack, &Context::new())
}

/// Whether a caller could apply their own review of a stack once that is approved.
pub fn may_apply_own_review(caller: &Principal, project: &ProjectId, stack: &str) -> bool {
    let stack = Srn::new(project, STACK_SRN_TYPE, stack);
    [APPLY_OWN_REVIEW, APPLY_REVIEW].iter().any(|action| is_granted(caller, project, action, &stack))
}
