//! Emergencies: a person with a separate permission applies a plan without the approval that it needs.
//!
//! The audit records, the history's mark and the webhook deliveries are written in the transaction that begins the
//! operation.

use super::{Requirements, may_name, stacks_in_words};
use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, Intent, RefusalKind};
use crate::assess::prepared::PreparedPlan;
use crate::conventions::StackConventions;
use crate::history::{Provenance, person_of};
use crate::stages::Starter;
use formwork_access::authorise::{self, AccessRequest, audit_record};
use formwork_access::stacks::{EMERGENCY, FORMATION_SRN_TYPE, stack_request};
use formwork_core_model::{
    Diagnostic, DiagnosticCode, ErrorCode, Json, OperationId, OperationKind, Path, Plan, ProjectId,
    Timestamp, WireCode, is_target_stack,
};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_platform::work::Event;
use formwork_rules::{is_invisible, is_joiner};
use formwork_services::error::ControlError;
use formwork_services::services::notifier::{described, some_names};
use formwork_store_core::{AuditRecord, ObjectWrite};

/// The most characters of a reason.
const MAX_REASON: usize = 500;

/// The reason for applying without approval: one line of visible text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EmergencyReason(String);

impl EmergencyReason {
    /// Trims and validates a reason.
    ///
    /// # Errors
    /// Why the text cannot be a reason, as a clause.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if text.chars().all(|character| character.is_whitespace() || is_joiner(character)) {
            return Err("the reason is blank; say why the change cannot wait for approval".to_owned());
        }
        if text.chars().count() > MAX_REASON {
            return Err(format!("the reason is longer than {MAX_REASON} characters"));
        }
        if text.chars().any(is_invisible) {
            return Err("the reason must be one line, without control or invisible characters".to_owned());
        }
        Ok(Self(text.to_owned()))
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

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
        let principal: &Principal = context.clearance;
        let project = &context.plan.project;
        if may_skip_approval(principal, project, self.stacks.iter()) {
            let message = format!(
                "This emergency changes {} without approval. It is audited and announced",
                stacks_in_words(principal, project, self.stacks.iter())
            );
            let warning = Diagnostic::warning(DiagnosticCode::ProtectedResource, Path::root(), message);
            assessment.warn([warning.refined(ErrorCode::NeedsApproval)]);
            assessment.facts.emergency = Some(self);
            return Ok(());
        }
        let is_denied = |name: &&String| !may_skip_approval(principal, project, std::iter::once(*name));
        let denied: Vec<&String> = self.stacks.iter().filter(is_denied).collect();
        if context.intent == Intent::Run && !context.options.dry_run {
            for name in &denied {
                let mut record = self.audit_record(principal, project, name, context.assessor.clock.now());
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
        assessment.refuse(RefusalKind::Blocked, ControlError::new(WireCode::Forbidden, message));
        Ok(())
    }

    /// The audit record of the emergency on one stack, with the reason.
    fn audit_record(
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

impl Starter {
    /// The audit records of an emergency: one for each stack whose approval it skips.
    pub(crate) fn emergency_records(
        &self,
        principal: &Principal,
        emergency: &Emergency,
        project: &ProjectId,
        operation: &OperationId,
    ) -> Vec<AuditRecord> {
        let record = |stack: &String| {
            let mut record = emergency.audit_record(principal, project, stack, self.clock.now());
            record.detail["operation_id"] = operation.as_str().into();
            record
        };
        emergency.stacks.iter().map(record).collect()
    }

    /// The writes that announce an emergency, and carry requirements over to new names.
    pub(crate) async fn emergency_writes(
        &self,
        principal: &Principal,
        emergency: &Emergency,
        prepared: &PreparedPlan,
        operation: &OperationId,
    ) -> Result<Vec<ObjectWrite>, ControlError> {
        let plan = &*prepared.plan;
        let event = Event {
            project: &plan.project,
            name: "stacks.emergency",
            resource_type: "operation",
            resource_id: operation.as_str(),
            data: &Json::Null,
        };
        let person =
            person_of(&*self.reader, principal).await?.unwrap_or_else(|| principal.actor.to_string());
        let command = command_of(prepared);
        let changes = Provenance::count(plan);
        let reason = emergency.reason.as_str();
        let audience = self.notifier.audience(event, self.clock.now()).await?;
        let mut writes = audience.writes(|subscriber| {
            let is_visible = |name: &str| may_hear_of(subscriber, self.conventions, plan, name);
            let stacks: Vec<&str> =
                emergency.stacks.iter().map(String::as_str).filter(|name| is_visible(name)).collect();
            if stacks.is_empty() {
                return None;
            }
            // A plan can need the approval of a stack that it does not contain, if it changes objects in the place
            // (the account or cluster) that the stack uses.
            let own = plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id));
            let planned: Vec<&str> =
                own.map(|stack| &*stack.key.name).filter(|name| is_visible(name)).collect();
            let change = described(command, &planned, &changes);
            let skipped =
                if planned == stacks { String::new() } else { format!(" for {}", some_names(&stacks)) };
            Some(serde_json::json!({
                "summary": format!("Emergency: {change} without approval{skipped}, by {person}: {reason}"),
                "command": command,
                "stacks": stacks,
                "changes": changes,
                "person": person,
                "emergency": reason,
            }))
        });
        writes.extend(emergency.new_requirements.as_ref().map(Requirements::write));
        Ok(writes)
    }
}

/// The name of the CLI command that produces such a plan.
fn command_of(prepared: &PreparedPlan) -> &'static str {
    match prepared.state_edit {
        Some(edit) => edit.command(),
        None if prepared.notes.rollback_to.is_some() => "rollback",
        None if prepared.notes.rotates.is_some() => "rotate",
        None if prepared.plan.kind == OperationKind::Delete => "destroy",
        None => "apply",
    }
}

/// Whether a subscriber may learn of an emergency on the stack or formation with this name.
fn may_hear_of(subscriber: &Principal, conventions: &dyn StackConventions, plan: &Plan, name: &str) -> bool {
    let project = &plan.project;
    let formation = plan.stacks.iter().find(|stack| &*stack.key.name == name);
    let formation = formation.filter(|stack| !conventions.shares_targets(&stack.id));
    let follows_formation = formation.is_some_and(|stack| {
        let srn = Srn::new(project, FORMATION_SRN_TYPE, stack.id.as_str());
        authorise::may(subscriber, &AccessRequest::new("formations:ListFormationEvents", project, srn))
    });
    follows_formation || may_name(subscriber, project, name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_one_visible_line() {
        assert_eq!(EmergencyReason::parse(" <b>down</b>\n").expect("valid").as_str(), "<b>down</b>");
        for text in ["", " \t", "\u{200d}", "\u{200b}", "a\nb", "a\u{1b}[2J", &"a".repeat(MAX_REASON + 1)] {
            assert!(EmergencyReason::parse(text).is_err(), "{text:?}");
        }
    }
}
