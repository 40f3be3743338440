//! `orchestration`: a graph of steps.

mod flow;
mod graph;
mod nodes;
mod run;

use crate::definition::{Definition, Dependents, PlatformType, WriteContext};
use crate::findings::Findings;
use crate::node::Node;
use crate::references::{self, Reference};
use crate::route::{RestRoute, UpdateMode};
use crate::types::text;
use crate::types::version;
use formwork_core_model::{ErrorCode, Json, Kind, Path, PropertySchema};
use formwork_json_schema::JsonSchema;
use formwork_store_core::{DomainError, DomainTx};

pub(crate) use run::OrchestrationRun;

pub(crate) struct Orchestration;

const INVALID: ErrorCode = ErrorCode::OrchestrationValidationFailed;

/// Marks, in the system part, an orchestration whose `state_schema` is enforced, and its runs. One that an earlier
/// release stored lacks it until it is written again, so an upgrade fails no run.
const CHECKS_STATE: &str = "checks_state";

static ROUTE: RestRoute = RestRoute {
    type_name: "orchestration",
    path: "/orchestrations",
    id_param: "orchestration_id",
    module: "orchestrations",
    create: Some("CreateOrchestration"),
    list: "ListOrchestrations",
    get: "GetOrchestration",
    update: Some("UpdateOrchestration"),
    delete: Some("DeleteOrchestration"),
    update_modes: &[UpdateMode::Patch],
    ..RestRoute::USUAL
};

static DEPENDENTS: [Dependents; 1] = [Dependents::cascading("orchestration_run", &["orchestration_id"])];

impl PlatformType for Orchestration {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let list = |doc: &'static str| PropertySchema::new(Kind::Array, doc).required();
        let object = |doc: &'static str| PropertySchema::new(Kind::Object, doc).nullable();
        Definition {
            title: "orchestration",
            noun: "Orchestration",
            id_prefix: "orch",
            doc: "A graph of steps that agents, tools and people execute.",
            properties: vec![
                ("name", text("Its name, which need not be unique.").required()),
                ("description", text("Its purpose.").nullable()),
                (
                    "nodes",
                    list("The steps: objects with `id`, `type` and that type's fields.")
                        .shaped(super::objects(&["id", "type"])),
                ),
                (
                    "edges",
                    list("The edges: objects with `from` and `to`.").shaped(super::objects(&["from", "to"])),
                ),
                ("state_schema", object("The JSON Schema that the state of a run must match.")),
                ("input_schema", object("The JSON Schema of its input.")),
            ],
            srn_type: "orchestration",
            dependents: &DEPENDENTS,
            not_found_code: ErrorCode::OrchestrationNotFound,
            // Each change to an orchestration is recorded as a version.
            versions: Some(&version::ORCHESTRATION),
            ..Definition::usual(&ROUTE)
        }
    }

    /// Marks the orchestration so that its runs enforce `state_schema`.
    fn prepare_write(&self, _: &mut dyn DomainTx, context: &mut WriteContext<'_>) -> Result<(), DomainError> {
        context.system.insert(CHECKS_STATE.to_owned(), true.into());
        Ok(())
    }

    /// Checks the schemas, each node, the edges, and then the data that the nodes read.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        for name in ["state_schema", "input_schema"] {
            let schema = properties.member(name).and_then(Node::json).filter(|schema| schema.is_object());
            if let Some(Err(error)) = schema.map(JsonSchema::read) {
                let message = format!("Runs will fail, because `{name}` {error}");
                findings.warning(ErrorCode::InvalidValue, Path::of([name]), message);
            }
        }
        let Some(nodes) = properties.member("nodes").filter(|nodes| nodes.is_array()) else { return };
        nodes::check(nodes, findings);
        let Some(edges) = properties.member("edges").filter(|edges| edges.is_array()) else { return };
        // Data flow can be checked only in a graph that is valid and fully known.
        let Some(graph) = graph::check(nodes, edges, findings) else { return };
        flow::check(&graph, properties.member("state_schema"), findings);
    }

    /// Collects the ids of the agents, tools, memories and orchestrations that nodes use.
    fn collect_references(&self, properties: &Json, found: &mut Vec<Reference>) {
        for (name, kind) in [
            ("agent_id", "agent"),
            ("tool_id", "tool"),
            ("memory_id", "memory"),
            ("orchestration_id", "orchestration"),
        ] {
            references::at(properties, &["nodes", name], kind, found);
        }
    }
}
