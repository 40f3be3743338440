//! The stored record of an orchestration run. Its properties are the request, and its system part is the state that
//! the server maintains.

use super::graph::{Decision, Graph};
use super::progress::{Progress, RequiredAction};
use super::state::StateSchema;
use crate::jobs::set;
use crate::{Error, Record, Result, Runtime, Tx};
use formwork_model::Json;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::json;

pub(super) const RUN: &str = "orchestration_run";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Status {
    #[default]
    Queued,
    Running,
    Sleeping,
    AwaitingInput,
    Succeeded,
    Failed,
    Cancelled,
}

impl Status {
    pub(super) fn has_ended(self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed | Self::Cancelled)
    }

    pub(super) fn name(self) -> String {
        crate::logic::text(&json!(self))
    }
}

/// The properties of a run.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RunProperties {
    pub(super) orchestration_id: String,
    pub(super) input: Json,
    pub(super) tool_context: Json,
    pub(super) wait: Option<bool>,
}

/// The system part of a run, without its [`Progress`].
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct RunFacts {
    pub(super) status: Status,
    pub(super) orchestration_version: u64,
    pub(super) checks_state: bool,
    pub(super) parent_run_id: Option<String>,
    pub(super) started_at: Option<String>,
    pub(super) announced_node: Option<String>,
    /// A run that a server without a runtime recorded has none.
    pub(super) caller: Option<IgnoredAny>,
    /// There is none before the first round.
    state: Option<IgnoredAny>,
    pub(super) output: Json,
    pub(super) refusal: Option<Decision>,
    pub(super) error: Option<Failure>,
}

#[derive(Deserialize)]
pub(super) struct Failure {
    pub(super) message: String,
}

/// A new status, with the members of the system part that go with it.
#[derive(Default, Serialize)]
pub(super) struct Change {
    pub(super) status: Status,
    pub(super) required_action: Option<RequiredAction>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) started_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) completed_at: Option<String>,
    /// The subject of the last `awaiting_input` event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) announced_node: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) output: Option<Json>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) error: Option<Json>,
}

impl Change {
    pub(super) fn to(status: Status) -> Self {
        Self { status, ..Self::default() }
    }

    /// Stores the status change on the run, with the progress if given.
    pub(super) fn write(&self, tx: &mut Tx<'_>, run: &Record, progress: Option<&Progress>) -> Result<Record> {
        #[derive(Serialize)]
        struct Both<'a> {
            #[serde(flatten)]
            progress: Option<Members<'a>>,
            #[serde(flatten)]
            change: &'a Change,
        }
        set(tx, run, json!(Both { progress: progress.map(Members::from_progress), change: self }))
    }
}

/// The members of the system part that hold a run's progress.
#[derive(Serialize)]
pub(super) struct Members<'a> {
    #[serde(flatten)]
    progress: &'a Progress,
    active_nodes: Vec<&'a str>,
}

impl<'a> Members<'a> {
    pub(super) fn from_progress(progress: &'a Progress) -> Self {
        Self { progress, active_nodes: progress.active_nodes() }
    }
}

/// The stored progress of a run; `None` before its first round.
pub(super) fn progress_of(run: &Record) -> Result<Option<Progress>> {
    run.system_part::<RunFacts>()?.state.map(|_| run.system_part()).transpose()
}

/// The graph of the version that a run was started on.
pub(super) async fn graph_of(runtime: &Runtime, run: &Record) -> Result<Graph> {
    #[derive(Deserialize)]
    struct Version {
        properties: Content,
    }
    #[derive(Deserialize)]
    struct Content {
        #[serde(flatten)]
        graph: Graph,
        state_schema: Option<Json>,
    }
    let asked: RunProperties = run.properties()?;
    let facts: RunFacts = run.system_part()?;
    let number = facts.orchestration_version;
    let version = runtime.version(&run.project, "orchestration", &asked.orchestration_id, number).await?;
    // `sealed` lists the paths of the version's encrypted values.
    let mut sealed = version.doc["sealed"].as_array().into_iter().flatten();
    if sealed.any(|path| path[1] == "nodes" || path[1] == "edges") {
        return Err(Error::invalid(
            "The orchestration's graph holds a secret, which the run would store and show. Put it in a `secret` \
             resource and refer to it from the tool that needs it.",
        ));
    }
    // Report this as invalid input. After an internal error, the run would be retried for ever.
    let unreadable = |error: Error| Error::invalid(format!("The run cannot go on: {}", error.message));
    let Content { mut graph, state_schema } = version.properties::<Version>().map_err(unreadable)?.properties;
    if facts.checks_state {
        graph.schema = state_schema.as_ref().map(StateSchema::read).transpose()?;
    }
    Ok(graph)
}
