//! The IAM actions and resource names of stacks and formations.

use super::authorise::AccessRequest;
use formwork_iam::Srn;
use formwork_model::ProjectId;

/// The action that planning requires on each stack.
pub(crate) const PLAN: &str = "stacks:PlanStack";
/// The action that applying requires on each stack.
pub(crate) const APPLY: &str = "stacks:ApplyStack";
/// The action that destroying requires on each stack.
pub(crate) const DESTROY: &str = "stacks:DestroyStack";

/// The type of a formation in resource names.
pub(crate) const FORMATION_SRN_TYPE: &str = "formation";

/// An action on the stack with this label; `*` means any stack.
pub(crate) fn stack_request<'a>(action: &'a str, project: &'a ProjectId, label: &str) -> AccessRequest<'a> {
    AccessRequest::new(action, project, Srn::new(project, "stack", label))
}
