//! Creates and queues an orchestration run, and validates its input.

use super::record::{RUN, RunProperties};
use crate::jobs::{one_deeper, set};
use crate::{Caller, Code, Error, Permit, Record, Result, Runtime, StoredCaller};
use formwork_json_schema::{Faults, JsonSchema, Verdict};
use formwork_model::{Json, ProjectId};
use formwork_platform::work::queue::{self, Kind};
use serde::{Deserialize, Serialize};
use serde_json::json;

pub(in crate::jobs) const START: &str = "orchestrations:StartRun";

/// A run to start.
pub(in crate::jobs) struct NewRun {
    pub(in crate::jobs) id: String,
    /// `input`, `tool_context` and `wait`.
    pub(in crate::jobs) properties: Json,
    /// The run whose node starts it.
    pub(in crate::jobs) parent: Option<String>,
    pub(in crate::jobs) permit: Permit,
}

/// The members of the system part that say who a run acts as.
#[derive(Serialize)]
pub(super) struct StartedBy {
    caller: StoredCaller,
    /// Encrypted.
    tool_context: Option<String>,
    trigger_id: Option<String>,
}

impl StartedBy {
    /// Captures the caller for the run with this id, with one level less of call depth and the tool context encrypted.
    pub(super) fn new(runtime: &Runtime, caller: &Caller, project: &ProjectId, run: &str) -> Result<Self> {
        Ok(Self {
            caller: one_deeper(caller, project)?,
            tool_context: (!caller.tool_context.is_empty())
                .then(|| runtime.seal(run, &json!(caller.tool_context))),
            trigger_id: caller.lineage.trigger_id.clone(),
        })
    }
}

/// The system part of a new run.
#[derive(Serialize)]
struct First {
    #[serde(flatten)]
    started_by: StartedBy,
    parent_run_id: Option<String>,
    // Clients iterate over these two without looking at the status.
    node_executions: [Json; 0],
    active_nodes: [Json; 0],
}

/// Records and queues a run, unless one with the id exists.
pub(in crate::jobs) async fn start(
    runtime: &Runtime,
    caller: &Caller,
    orchestration: &Record,
    new: NewRun,
) -> Result<Record> {
    let NewRun { id, properties, parent, mut permit } = new;
    let project = orchestration.project.clone();
    let actor = caller.actor().clone();
    let started_by = StartedBy::new(runtime, caller, &project, &id)?;
    let first = First { started_by, parent_run_id: parent, node_executions: [], active_nodes: [] };
    let asked =
        RunProperties { orchestration_id: orchestration.id.clone(), ..orchestration.parse(&properties)? };
    runtime
        .write(move |tx| {
            if let Some(earlier) = tx.find(&project, RUN, &id)? {
                return Ok(earlier);
            }
            // A parent that is executing a node has a queue entry, unless it has been cancelled.
            if let Some(parent) = &first.parent_run_id
                && queue::get(tx.raw, parent)?.is_none()
            {
                return Err(Error::new(Code::OrchestrationRunEnded, format!("Run '{parent}' was cancelled")));
            }
            let run = tx.create(&project, RUN, Some(&id), json!(asked), &actor)?;
            queue::push(tx.raw, Kind::Run, &id)?;
            permit.0.subject = id;
            tx.audit(permit)?;
            set(tx, &run, json!(first))
        })
        .await
}

/// Checks an input, which may be null, by the orchestration's `input_schema`. Messages quote no value.
pub(in crate::jobs) fn check_input(runtime: &Runtime, orchestration: &Record, input: &Json) -> Result<()> {
    #[derive(Deserialize)]
    struct Orchestration {
        input_schema: Option<Json>,
    }
    let Orchestration { input_schema } = runtime.open_as(orchestration)?;
    let Some(schema) = input_schema else { return Ok(()) };
    let schema = JsonSchema::read(&schema)
        .map_err(|error| Error::invalid(format!("The orchestration's `input_schema` {error}")))?;
    let input = if input.is_null() { &json!({}) } else { input };
    let problems: Vec<String> = match schema.judge(input) {
        Verdict::Fits => return Ok(()),
        Verdict::TooLarge | Verdict::Unfit(Faults::Untold) => vec!["it is too large to check".to_owned()],
        Verdict::Unfit(Faults::Told(faults)) => faults
            .iter()
            .take(10)
            .map(|fault| format!("input{}: {}", fault.instance_path().as_str(), fault.masked()))
            .collect(),
    };
    Err(Error::invalid(format!("The input does not match `input_schema`: {}", problems.join("; "))))
}
