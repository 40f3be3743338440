//! The IAM actions and resource names of stacks and formations, and the permission check for a set of stacks.

use super::Authoriser;
use super::authorise::{AccessRequest, Permits};
use crate::{ControlError, Principal};
use formwork_iam::Srn;
use formwork_model::ProjectId;
use std::collections::BTreeSet;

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

impl Authoriser {
    /// Requires an action on each of these stacks, or on `*` if there are none. Each decision is audited.
    ///
    /// # Errors
    /// `FORBIDDEN`, after auditing the denial.
    pub(crate) async fn permit_stacks(
        &self,
        p: &Principal,
        action: &str,
        project: &ProjectId,
        labels: &BTreeSet<String>,
    ) -> Result<Permits, ControlError> {
        let mut permits = Vec::new();
        for label in labels {
            permits.push(self.permit(p, &stack_request(action, project, label), label).await?);
        }
        let mut permits = permits.into_iter();
        let first = match permits.next() {
            Some(first) => first,
            None => self.permit(p, &stack_request(action, project, "*"), "*").await?,
        };
        Ok(Permits::of_named(first, permits.collect()))
    }
}
