//! `workflow`: the states of a task, and the transitions between them.

mod machine;
mod payload;
mod states;

use super::name_key;
use crate::definition::{Definition, Dependents, Extra, PlatformType};
use crate::findings::{Findings, Refusal};
use crate::node::Node;
use crate::references::{self, Reference};
use crate::route::{RestRoute, UpdateMode};
use crate::types::version;
use crate::types::{object, text};
use formwork_core_model::{ErrorCode, Json, Kind, PropertySchema};
use formwork_store_core::UniqueKey;

pub(crate) struct Workflow;

const INVALID: ErrorCode = ErrorCode::WorkflowValidationFailed;

static ROUTE: RestRoute = RestRoute {
    type_name: "workflow",
    path: "/workflows",
    id_param: "workflow_id",
    module: "workflows",
    create: Some("CreateWorkflow"),
    list: "ListWorkflows",
    get: "GetWorkflow",
    update: Some("UpdateWorkflow"),
    delete: Some("DeleteWorkflow"),
    update_modes: &[UpdateMode::Patch],
    ..RestRoute::USUAL
};

/// An open task links to its workflow by both fields, a closed one by the second only.
static DEPENDENTS: [Dependents; 2] = [
    Dependents::blocking("task", &["open_in"], ErrorCode::WorkflowHasOpenTasks, "openTaskCount"),
    Dependents::cascading("task", &["workflow_id"]),
];

static EXTRAS: [Extra; 1] =
    [Extra::new("paused", "boolean").never_null().computed(|system| crate::pause::is_paused(system).into())];

impl PlatformType for Workflow {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let list = |doc: &'static str| PropertySchema::new(Kind::Array, doc).required();
        Definition {
            title: "workflow",
            noun: "Workflow",
            id_prefix: "wfl",
            doc: "The states that a task can be in, and the ways between them.",
            properties: vec![
                ("name", text("Its name, which must be unique.").required()),
                ("description", text("Its purpose.").nullable()),
                (
                    "states",
                    list("The states: `name`, `initial`, `terminal`, `kind`, `stalled_after`, `on_enter`.")
                        .shaped(super::objects(&["name"])),
                ),
                (
                    "transitions",
                    list("The ways: `name`, `from`, `to`, `guard`, `requires_approval`.")
                        .shaped(super::objects(&["name"])),
                ),
                ("payload_schema", object("The JSON Schema of a task's payload.").nullable()),
            ],
            srn_type: "workflow",
            dependents: &DEPENDENTS,
            extra_fields: &EXTRAS,
            // The name is a unique key, so it cannot be secret.
            non_secret_properties: &["name"],
            not_found_code: ErrorCode::WorkflowNotFound,
            // Each change to a workflow is recorded as a version.
            versions: Some(&version::WORKFLOW),
            ..Definition::usual(&ROUTE)
        }
    }

    /// Checks the states, the transitions and the schema of the payload.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        machine::check(properties, findings);
        if let Some(schema) = properties.member("payload_schema") {
            payload::check(schema, findings);
        }
    }

    /// Collects the ids of the agents, orchestrations and tools that states dispatch.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        for (name, kind) in
            [("agent_id", "agent"), ("orchestration_id", "orchestration"), ("tool_id", "tool")]
        {
            references::at(properties, &["states", "on_enter", "dispatch", name], kind, found);
        }
    }

    /// The error for an id that is not in the project, with the workflow's own validation code.
    fn refuse_missing_reference(&self, _: &Reference, usual: Refusal) -> Refusal {
        Refusal { code: INVALID, ..usual }
    }

    /// Makes the name unique in the project.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        name_key(properties)
    }
}
