//! `orchestration_run`: one run of an orchestration. Templates cannot declare it.

use super::super::queued::{self, CancelSpelling, PARENT};
use super::CHECKS_STATE;
use crate::definition::{Act, Definition, Extra, PlatformType, WriteContext};
use crate::document::{Document, VERSION};
use crate::marks::{UNFINISHED_RUN, mark};
use crate::node::Node;
use crate::route::{RestAction, RestRoute};
use crate::types::session::context_credentials;
use crate::types::{boolean, text};
use formwork_core_model::{ErrorCode, Json, Kind, Path, PropertySchema};
use formwork_store_core::{DomainError, DomainTx, Link};
use serde_json::Map;

pub(crate) struct OrchestrationRun;

const PINNED: &str = "orchestration_version";

static ROUTE: RestRoute = RestRoute {
    type_name: "orchestration_run",
    path: "/orchestration-runs",
    id_param: "run_id",
    module: "orchestrations",
    create: Some("StartRun"),
    list: "ListRuns",
    get: "GetRun",
    list_filters: &["project_id", "orchestration_id", "status"],
    actions: &[RestAction::post("cancel", "CancelRun")],
    ..RestRoute::USUAL
};

static EXTRAS: [Extra; 15] = [
    queued::SHOWN,
    Extra::new(PINNED, "integer"),
    Extra::new("state", "object"),
    Extra::new("active_nodes", "array"),
    Extra::new("artifacts", "object")
        .computed(|system| system.get("state").map_or_default(|state| state["nodes"].clone())),
    Extra::new("output", "object"),
    Extra::new("error", "object"),
    Extra::new("required_action", "object"),
    Extra::new("node_executions", "array"),
    Extra::new("trace_id", "string"),
    Extra::new("usage", "object"),
    Extra::new("trigger_id", "string"),
    Extra::new(PARENT, "string"),
    Extra::new("started_at", "string"),
    Extra::new("completed_at", "string"),
];

const CANCELLING: CancelSpelling = CancelSpelling {
    status: "cancelled",
    ended_at: "completed_at",
    refusal: ErrorCode::OrchestrationRunNotCancellable,
};

impl PlatformType for OrchestrationRun {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        let object = |doc: &'static str| PropertySchema::new(Kind::Object, doc).nullable();
        Definition {
            title: "orchestration run",
            noun: "Orchestration run",
            id_prefix: "orch_run",
            doc: "One run of an orchestration.",
            properties: vec![
                ("orchestration_id", text("The orchestration to run.").required().refers_to("orchestration")),
                ("input", object("Its input.")),
                ("tool_context", object("Strings that are sent to tools, by header name.")),
                ("wait", boolean("Whether to answer only when the run ends or needs input.").nullable()),
            ],
            srn_type: "orchestration",
            dependents: &[crate::definition::Dependents {
                type_name: "tool_call_count",
                fields: &["orchestration_run_id"],
                rule: crate::definition::DependentRule::Cascade,
            }],
            extra_fields: &EXTRAS,
            // Access policies address a run by the resource name (SRN) of its orchestration.
            srn_parent: Some("orchestration_id"),
            not_found_code: ErrorCode::OrchestrationRunNotFound,
            is_queued: true,
            system_filters: &[queued::STATUS],
            ..Definition::usual(&ROUTE)
        }
    }

    /// The credentials in the tool context.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        context_credentials(properties)
    }

    /// Cancels the run and its child runs.
    fn run_action(&self, tx: &mut dyn DomainTx, act: Act<'_>) -> Result<Json, DomainError> {
        queued::cancel(tx, &act, &CANCELLING)
    }

    /// Gives a new run the status `queued`, and pins it to the orchestration's current version.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        queued::queue(context.system);
        let id = context.after.get("orchestration_id").and_then(Json::as_str).unwrap_or_default();
        if let Some(orchestration) = tx.get(id)? {
            let system = Document::from_object(&orchestration)?.system;
            context.system.insert(PINNED.to_owned(), queued::system_member(&system, VERSION));
            context.system.insert(CHECKS_STATE.to_owned(), system.contains_key(CHECKS_STATE).into());
        }
        Ok(())
    }

    /// Indexes the run under its parent run, and as unfinished until it ends.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        let unfinished = queued::has_open_status(system).then(|| mark(UNFINISHED_RUN));
        queued::links(system, &[PARENT]).into_iter().chain(unfinished).collect()
    }
}
