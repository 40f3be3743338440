//! The audit records and the webhook deliveries of an emergency, for the transaction that begins its operation.

use super::Starter;
use crate::approval::{Requirements, may_name};
use crate::assess::emergency::Emergency;
use crate::prepare::PreparedPlan;
use crate::shared::history::{Provenance, person_of};
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_core_model::{Json, OperationId, OperationKind, Plan, ProjectId, is_target_stack};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_platform::work::Event;
use formwork_services::error::ControlError;
use formwork_services::services::conventions::StackConventions;
use formwork_services::services::notifier::{described, some_names};
use formwork_store_core::{AuditRecord, ObjectWrite};

impl Starter {
    /// The audit records of an emergency: one for each stack whose approval it skips.
    pub(super) fn emergency_records(
        &self,
        principal: &Principal,
        emergency: &Emergency,
        project: &ProjectId,
        operation: &OperationId,
    ) -> Vec<AuditRecord> {
        let record = |stack: &String| {
            let mut record = emergency.audit_record(principal, project, stack, self.services.clock.now());
            record.detail["operation_id"] = operation.as_str().into();
            record
        };
        emergency.stacks.iter().map(record).collect()
    }

    /// The writes that announce an emergency, and carry requirements over to new names.
    pub(super) async fn emergency_writes(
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
        let person = person_of(&*self.services.reader, principal)
            .await?
            .unwrap_or_else(|| principal.actor.to_string());
        let command = command_of(prepared);
        let changes = Provenance::count(plan);
        let reason = emergency.reason.as_str();
        let audience = self.services.notifier.audience(event, self.services.clock.now()).await?;
        let mut writes = audience.writes(|subscriber| {
            let is_visible = |name: &str| may_hear_of(subscriber, self.services.conventions, plan, name);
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
