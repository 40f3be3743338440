//! The IAM actions and resource names of stacks, formations, targets and named policies.

use crate::authorise::AccessRequest;
use formwork_core_model::ProjectId;
use formwork_iam::Srn;

/// The action that reading a stack's state requires.
pub const LIST: &str = "stacks:ListStacks";
/// The action that planning requires on each stack.
pub const PLAN: &str = "stacks:PlanStack";
/// The action that applying requires on each stack.
pub const APPLY: &str = "stacks:ApplyStack";
/// The action that destroying requires on each stack.
pub const DESTROY: &str = "stacks:DestroyStack";
/// The action that approving a review requires on each stack or formation, by name.
pub const APPROVE: &str = "stacks:ApprovePlan";
/// The action that applying without approval requires on each stack or formation that needs one, by name.
pub const EMERGENCY: &str = "stacks:EmergencyApply";
/// Grants applying any approved review of a stack, and no other change.
pub const APPLY_REVIEW: &str = "reviews:ApplyReview";
/// The same for the reviews that the caller has submitted.
pub const APPLY_OWN_REVIEW: &str = "reviews:ApplyOwnReview";
/// Grants references to the secrets of a stack.
pub const READ_SECRETS: &str = "stack-secrets:ReadStackSecrets";
/// Grants resources at a target.
pub const USE_TARGET: &str = "targets:UseTarget";
/// Grants changes to a target, and its use.
pub const CHANGE_TARGET: &str = "targets:ChangeTarget";
/// Grants changes to a named stack policy.
pub const CHANGE_POLICY: &str = "stack-policies:ChangeStackPolicy";

/// The type of a stack in resource names.
pub const STACK_SRN_TYPE: &str = "stack";
/// The type of a shared target in resource names.
pub const TARGET_SRN_TYPE: &str = "target";
/// The type of a named stack policy in resource names.
pub const POLICY_SRN_TYPE: &str = "stack-policy";
/// The type of a formation in resource names.
pub const FORMATION_SRN_TYPE: &str = "formation";

/// An action on the stack with this label; `*` means any stack.
pub fn stack_request<'a>(action: &'a str, project: &'a ProjectId, label: &str) -> AccessRequest<'a> {
    AccessRequest::new(action, project, Srn::new(project, STACK_SRN_TYPE, label))
}
