//! `approval`: a tool call, a node or a transition that waits until a person decides. The agent runtime files and resolves it.

use crate::automation::runs::RUN_OF_APPROVAL;
use crate::definition::{Definition, PlatformType, WriteContext};
use crate::marks::{PAUSED, marks};
use crate::route::RestRoute;
use crate::types::text;
use formwork_core_model::{Json, Kind, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::Map;

pub(crate) struct Approval;

static ROUTE: RestRoute = RestRoute {
    type_name: "approval",
    path: "/approvals",
    id_param: "approval_id",
    module: "approvals",
    list: "ListApprovals",
    get: "GetApproval",
    list_filters: &["project_id", "agent_id", "status", "origin"],
    ..RestRoute::USUAL
};

impl PlatformType for Approval {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let object = |doc: &'static str| PropertySchema::new(Kind::Object, doc);
        Definition {
            title: "approval",
            noun: "Approval",
            id_prefix: "apr",
            doc: "A tool call, a node of a run or a transition of a task that waits for a person's decision.",
            properties: vec![
                ("agent_id", text("The agent that made the call.").nullable().refers_to("agent")),
                (
                    "origin",
                    text("What asks for it.")
                        .one_of(&["tool_call", "node", "task_transition"])
                        .default("tool_call"),
                ),
                (
                    "status",
                    text("The decision.")
                        .one_of(&["pending", "approved", "rejected", "expired"])
                        .default("pending"),
                ),
                (
                    "proposed_action",
                    object("The call: `tool_id`, `tool_name`, `action` and `arguments`.").nullable(),
                ),
                (
                    "reasoning",
                    text("Why it is proposed, such as what the model said with the call.").nullable(),
                ),
                ("evidence", object("Facts for the approver.").nullable()),
                ("predicted_impact", text("What it is expected to cause.").nullable()),
                ("expires_at", text("When it can no longer be approved.").required()),
                ("guardrail_id", text("The guardrail that holds the call.").nullable()),
                ("policy_version", text("That guardrail and its version, as `ID@N`.").nullable()),
                ("generation_id", text("The generation that made the call.").nullable()),
                ("session_id", text("The session of that generation.").nullable()),
                ("orchestration_run_id", text("The run that waits for it.").nullable()),
                ("node_id", text("The node of that run.").nullable()),
                ("task_id", text("The task that waits for it.").nullable()),
                ("task_transition", text("The transition of that task.").nullable()),
                ("resolved_by", text("Who decided.").nullable()),
                ("resolution_reason", text("Why it was rejected.").nullable()),
                (
                    "edited_arguments",
                    object("The arguments that were approved, if not the proposed ones.").nullable(),
                ),
                ("follow_up_generation_id", text("The generation that the decision started.").nullable()),
            ],
            srn_type: "approval",
            ..Definition::usual(&ROUTE)
        }
    }

    /// Indexes the approval as waiting, if it is, and under its orchestration run.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        marks(system, PAUSED).into_iter().chain(super::queued::links(system, &[RUN_OF_APPROVAL])).collect()
    }

    /// Copies the id of the orchestration run to the system part, from which `system_links` indexes it.
    fn prepare_write(&self, _: &mut dyn DomainTx, context: &mut WriteContext<'_>) -> Result<(), DomainError> {
        if let Some(run) = context.after.get(RUN_OF_APPROVAL).filter(|run| !run.is_null()) {
            context.system.insert(RUN_OF_APPROVAL.to_owned(), run.clone());
        }
        Ok(())
    }
}
