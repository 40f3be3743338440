//! Emergencies: a person with a separate permission applies a plan without the approval that it needs.
//!
//! The audit records, the history's mark and the webhook deliveries are written in the transaction that begins the
//! operation.

use crate::approval::{Requirements, stacks_in_words};
use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::request::Intent;
use crate::shared::request::emergency::EmergencyReason;
use formwork_access::authorise::{self, audit_record};
use formwork_access::stacks::{EMERGENCY, stack_request};
use formwork_core_model::{Diagnostic, ErrorCode, Path, ProjectId, Timestamp};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::AuditRecord;

/// A request's claim to skip the approvals of a plan.
pub(crate) struct Emergency {
    pub(crate) reason: EmergencyReason,
    /// The stacks and formations whose approval is skipped, by name.
    pub(crate) stacks: Vec<String>,
    /// The requirements of the project, if the plan changes their record.
    pub(crate) new_requirements: Option<Requirements>,
}

/// Whether the caller is a person who is signed in, and does not act through an assistant.
fn is_person(principal: &Principal) -> bool {
    // The client reports this about itself, unverified. That is harmless, since it can only take a permission away.
    let is_assistant = principal.via.report.as_ref().is_some_and(|report| report.mcp_client.is_some());
    principal.via.login_id.is_some() && !principal.via.is_job && !is_assistant
}

/// Whether the caller may skip the approvals of these stacks.
pub(crate) fn may_skip_approval<'a>(
    principal: &Principal,
    project: &ProjectId,
    mut stacks: impl Iterator<Item = &'a String>,
) -> bool {
    is_person(principal)
        && stacks.all(|name| authorise::may(principal, &stack_request(EMERGENCY, project, name)))
}

impl Emergency {
    /// Records the emergency in the assessment if the caller may skip the approvals, and otherwise refuses the plan.
    /// The refusal of a real run is audited.
    pub(crate) async fn assess(
        self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        let principal: &Principal = context.caller;
        let project = &context.plan.project;
        if may_skip_approval(principal, project, self.stacks.iter()) {
            let message = format!(
                "This emergency changes {} without approval. It is audited and announced",
                stacks_in_words(principal, project, self.stacks.iter())
            );
            let warning = Diagnostic::warning(ErrorCode::ProtectedResource, Path::root(), message);
            assessment.warn([warning.refined(ErrorCode::NeedsApproval)]);
            assessment.facts.emergency = Some(self);
            return Ok(());
        }
        let is_denied = |name: &&String| !may_skip_approval(principal, project, std::iter::once(*name));
        let denied: Vec<&String> = self.stacks.iter().filter(is_denied).collect();
        if context.intent == Intent::Run && !context.options.dry_run {
            for name in &denied {
                let mut record =
                    self.audit_record(principal, project, name, context.assessor.services.clock.now());
                record.allowed = false;
                if !is_person(principal) {
                    record.detail["by"] = "the caller is not a person who is signed in".into();
                }
                context.assessor.store.audit(record).await?;
            }
        }
        let problem = if is_person(principal) {
            format!(
                "`--emergency` needs `{EMERGENCY}` on {}, from a statement that names this action. No wildcard or \
                 admin role grants it",
                stacks_in_words(principal, project, denied.into_iter())
            )
        } else {
            "only a person who is signed in can use `--emergency`, not a key, a token, a CI job or an assistant"
                .to_owned()
        };
        let message = format!("Forbidden: {problem}. To request a review, pass `--submit` instead.");
        assessment.refuse(RefusalKind::Blocked, ControlError::new(ErrorCode::Forbidden, message));
        Ok(())
    }

    /// The audit record of the emergency on one stack, with the reason.
    pub(crate) fn audit_record(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: &str,
        at: Timestamp,
    ) -> AuditRecord {
        let mut record = audit_record(principal, &stack_request(EMERGENCY, project, stack), stack, at);
        record.detail["emergency"] = self.reason.as_str().into();
        record
    }
}
