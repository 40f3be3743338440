//! `approval`: a tool call that a guardrail holds until a person decides. The agent runtime files and resolves it.

use crate::records::{PAUSED, marks};
use crate::{Definition, PlatformType, RestRoute};
use formwork_model::{ImmutableRule, Json, Kind, PropertySchema};
use formwork_store_core::Link;
use serde_json::Map;

pub(super) struct Approval;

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
    fn define(&self) -> Definition {
        let text = |doc: &'static str| PropertySchema::new(Kind::String, doc);
        let object = |doc: &'static str| PropertySchema::new(Kind::Object, doc);
        Definition {
            name: "approval",
            title: "approval",
            noun: "Approval",
            id_prefix: "apr",
            doc: "A tool call that waits for a person's decision.",
            properties: vec![
                ("agent_id", text("The agent that made the call.").required().refers_to("agent")),
                ("origin", text("What asks for it.").one_of(&["tool_call"]).default("tool_call")),
                (
                    "status",
                    text("The decision.")
                        .one_of(&["pending", "approved", "rejected", "expired"])
                        .default("pending"),
                ),
                (
                    "proposed_action",
                    object("The call: `tool_id`, `tool_name`, `action` and `arguments`.").required(),
                ),
                ("reasoning", text("What the model said with the call.").nullable()),
                ("expires_at", text("When it can no longer be approved.").required()),
                ("guardrail_id", text("The guardrail that holds the call.").nullable()),
                ("generation_id", text("The generation that made the call.").nullable()),
                ("session_id", text("The session of that generation.").nullable()),
                ("resolved_by", text("Who decided.").nullable()),
                ("resolution_reason", text("Why it was rejected.").nullable()),
                (
                    "edited_arguments",
                    object("The arguments that were approved, if not the proposed ones.").nullable(),
                ),
                ("follow_up_generation_id", text("The generation that the decision started.").nullable()),
            ],
            // No route updates an approval, so the rule never applies.
            on_immutable: ImmutableRule::Replace,
            srn_type: "approval",
            dependents: &[],
            route: &ROUTE,
        }
    }

    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        marks(system, PAUSED).into_iter().collect()
    }
}
