//! A run as a state machine. No I/O: the driver executes the tasks that it hands out and stores it between them.
//!
//! The nodes of a round run together and read the same state. Their results are stored one by one, and applied to the
//! state in order when the round is over. Each node is activated at most once.

use super::graph::{Graph, Node};
use crate::jobs::lease::after;
use crate::jobs::limits::DEEPEST;
use crate::{Error, Result, logic};
use formwork_model::{Json, Timestamp, depth};
use formwork_platform::records::iso;
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};

/// The most bytes of inputs, artifacts and writes of one run. The record is rewritten after each node.
const MOST_BYTES: usize = 8 << 20;

/// All that a run has done and still has to do. Its members are those of the record's system part.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Progress {
    pub(super) state: Json,
    node_executions: Vec<Execution>,
    open_nodes: Vec<Open>,
    stored_bytes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Running,
    Completed,
    Failed,
    RequiresAction,
    Skipped,
}

/// One attempt of one node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Execution {
    node_id: String,
    node_type: String,
    attempt: u32,
    status: Status,
    input: Json,
    output: Json,
    error: Json,
    started_at: Option<String>,
    completed_at: Option<String>,
}

/// A node that was activated and whose result is not applied yet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Open {
    node: String,
    attempt: u32,
    /// The index of this attempt's execution, once it has begun.
    execution: Option<usize>,
    /// How often this attempt has slept.
    sleeps: u32,
    step: Step,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    /// It runs in the first round after this time.
    Due(Timestamp),
    Running,
    /// It waits for input; this is its `required_action`.
    Awaiting(Json),
    /// Its execution has its output or its error.
    Settled,
}

/// A node to execute.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Task {
    pub(super) node: String,
    pub(super) attempt: u32,
    pub(super) sleeps: u32,
    pub(super) input: Json,
}

/// What came of executing a node.
#[derive(Debug)]
pub(super) enum Outcome {
    Done(Json),
    /// The same attempt goes on at this time.
    Sleep(Timestamp),
    /// It needs this `required_action`.
    Await(Json),
}

/// What a run does next.
#[derive(Debug, PartialEq)]
pub(super) enum Next {
    Execute(Vec<Task>),
    /// Nothing, until the action is answered or the time has come.
    Rest {
        action: Option<Json>,
        wake: Option<Timestamp>,
    },
    Succeed {
        output: Json,
    },
    Fail {
        error: Json,
    },
}

impl Execution {
    fn new(node: &Node, attempt: u32, status: Status, started_at: Option<String>) -> Self {
        let (node_id, node_type) = (node.id.clone(), node.kind.clone());
        let (input, output, error) = (Json::Null, Json::Null, Json::Null);
        Self { node_id, node_type, attempt, status, input, output, error, started_at, completed_at: None }
    }
}

impl Progress {
    pub(super) fn start(graph: &Graph, input: &Json) -> Self {
        let input = if input.is_null() { &json!({}) } else { input };
        let mut progress = Self { state: json!({ "input": input, "nodes": {} }), ..Self::default() };
        for node in graph.starts() {
            progress.activate(&node.id);
        }
        progress
    }

    /// The nodes that run or wait.
    pub(super) fn active_nodes(&self) -> Vec<&str> {
        self.open_nodes.iter().filter(|open| open.step != Step::Settled).map(|open| &*open.node).collect()
    }

    /// The nodes that wait for input.
    pub(super) fn awaited_nodes(&self) -> Vec<&str> {
        let awaited = self.open_nodes.iter().filter(|open| matches!(open.step, Step::Awaiting(_)));
        awaited.map(|open| &*open.node).collect()
    }

    /// Goes on as far as it can without executing a node. Tasks that were handed out and not settled are handed out again.
    pub(super) fn next(&mut self, graph: &Graph, now: Timestamp) -> Next {
        loop {
            let tasks: Vec<Task> = self.open_nodes.iter().filter_map(|open| self.task(open)).collect();
            if !tasks.is_empty() {
                return Next::Execute(tasks);
            }
            if let Err(error) = self.apply_round(graph) {
                self.close(graph);
                return Next::Fail { error };
            }
            if !self.begin_round(graph, now) {
                return self.rest(graph);
            }
        }
    }

    /// Takes the result of a node that runs or waits for input.
    pub(super) fn settle(&mut self, node: &Node, result: Result<Outcome>, now: Timestamp) {
        let result = match result {
            Ok(Outcome::Done(artifact)) => self.admit(&artifact, 2).map(|()| Outcome::Done(artifact)),
            other => other,
        };
        let Some(open) = self.open_nodes.iter_mut().find(|open| open.node == node.id) else { return };
        let Some(execution) = open.execution.and_then(|index| self.node_executions.get_mut(index)) else {
            return;
        };
        match result {
            Ok(Outcome::Sleep(until)) => {
                open.sleeps = open.sleeps.saturating_add(1);
                open.step = Step::Due(until);
            }
            Ok(Outcome::Await(action)) => {
                execution.status = Status::RequiresAction;
                open.step = Step::Awaiting(action);
            }
            Ok(Outcome::Done(artifact)) => {
                (execution.status, execution.output) = (Status::Completed, artifact);
                execution.completed_at = Some(iso(now));
                open.step = Step::Settled;
            }
            Err(error) => {
                (execution.status, execution.error) = (Status::Failed, error.to_json());
                execution.completed_at = Some(iso(now));
                open.step = Step::Settled;
                if let Some(pause) = node.pause_after(open.attempt).filter(|_| error.transient) {
                    (open.attempt, open.execution, open.sleeps) = (open.attempt + 1, None, 0);
                    open.step = Step::Due(after(now, pause));
                }
            }
        }
    }

    fn task(&self, open: &Open) -> Option<Task> {
        let execution = self.node_executions.get(open.execution.filter(|_| open.step == Step::Running)?)?;
        let (node, input) = (open.node.clone(), execution.input.clone());
        Some(Task { node, attempt: open.attempt, sleeps: open.sleeps, input })
    }

    fn activate(&mut self, node: &str) {
        let is_open = self.open_nodes.iter().any(|open| open.node == node);
        if !is_open && self.state["nodes"].get(node).is_none() {
            let step = Step::Due(Timestamp(0));
            self.open_nodes.push(Open {
                node: node.to_owned(),
                attempt: 1,
                execution: None,
                sleeps: 0,
                step,
            });
        }
    }

    /// Counts a value that is to be stored `below` levels deep in the state.
    fn admit(&mut self, value: &Json, below: usize) -> Result<()> {
        let bytes = self.stored_bytes + value.to_string().len();
        if bytes > MOST_BYTES || depth(value) + below > DEEPEST {
            let message = format!(
                "A run may store {MOST_BYTES} bytes, nested {DEEPEST} deep. Pass ids instead of content, or narrow \
                 the tool's result with `output_mapping`."
            );
            return Err(Error::new(422, "ORCHESTRATION_STATE_TOO_LARGE", message));
        }
        self.stored_bytes = bytes;
        Ok(())
    }

    /// Begins the nodes that are due. Returns whether there were any.
    fn begin_round(&mut self, graph: &Graph, now: Timestamp) -> bool {
        let mut began = false;
        for index in 0..self.open_nodes.len() {
            let open = &mut self.open_nodes[index];
            let is_due = matches!(open.step, Step::Due(time) if time <= now);
            let Some(node) = graph.node(&open.node).filter(|_| is_due) else { continue };
            began = true;
            open.step = Step::Running;
            if open.execution.is_some() {
                continue;
            }
            let at = self.node_executions.len();
            open.execution = Some(at);
            self.node_executions.push(Execution::new(node, open.attempt, Status::Running, Some(iso(now))));
            let input = input_of(node, &self.state).and_then(|input| self.admit(&input, 0).map(|()| input));
            match input {
                Ok(input) => self.node_executions[at].input = input,
                Err(error) => self.settle(node, Err(error), now),
            }
        }
        began
    }

    /// Applies the settled nodes in order and activates their successors. The error is that of the first failed node.
    fn apply_round(&mut self, graph: &Graph) -> Result<(), Json> {
        let (settled, open): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.open_nodes).into_iter().partition(|open| open.step == Step::Settled);
        self.open_nodes = open;
        let mut failure = None;
        for open in &settled {
            let (Some(node), Some(at)) = (graph.node(&open.node), open.execution) else { continue };
            if self.node_executions[at].status == Status::Completed
                && let Err(error) = self.apply(node, self.node_executions[at].output.clone())
            {
                (self.node_executions[at].status, self.node_executions[at].error) =
                    (Status::Failed, error.to_json());
            }
            if self.node_executions[at].status == Status::Failed && failure.is_none() {
                let mut error = self.node_executions[at].error.clone();
                error["node_id"] = json!(node.id);
                failure = Some(error);
            }
        }
        if let Some(error) = failure {
            return Err(error);
        }
        for open in &settled {
            for successor in graph.successors(&open.node, &self.state["nodes"]) {
                self.activate(successor);
            }
        }
        Ok(())
    }

    fn apply(&mut self, node: &Node, artifact: Json) -> Result<()> {
        self.state["nodes"][&node.id] = artifact.clone();
        let Some(mapping) = node.spec["state_mapping"].as_object() else { return Ok(()) };
        let data = Json::from_iter([("output", artifact), ("state", self.state.clone())]);
        for (key, expression) in mapping {
            let path: Vec<&str> = key.strip_prefix("state.").unwrap_or(key).split('.').collect();
            let value = logic::map(expression, &data)?;
            self.admit(&value, path.len())?;
            let mut place = &mut self.state;
            for name in path {
                if !place.is_object() {
                    *place = json!({});
                }
                place = &mut place[name];
            }
            *place = value;
        }
        Ok(())
    }

    fn rest(&mut self, graph: &Graph) -> Next {
        if !self.open_nodes.is_empty() {
            let steps = || self.open_nodes.iter().map(|open| &open.step);
            let action =
                steps().find_map(|step| if let Step::Awaiting(it) = step { Some(it.clone()) } else { None });
            let wake =
                steps().filter_map(|step| if let Step::Due(time) = step { Some(*time) } else { None }).min();
            return Next::Rest { action, wake };
        }
        let never_began = self.node_executions.is_empty() && !graph.nodes.is_empty();
        self.close(graph);
        if never_began {
            let message = "Every node has an incoming edge, so none can start. Remove an edge of the cycle.";
            return Next::Fail { error: Error::new(422, "ORCHESTRATION_CYCLE_DETECTED", message).to_json() };
        }
        let artifact = |node: &Node| Some((node.id.clone(), self.state["nodes"].get(&node.id)?.clone()));
        Next::Succeed { output: Json::Object(graph.ends().filter_map(artifact).collect()) }
    }

    /// Marks what will never run as skipped.
    fn close(&mut self, graph: &Graph) {
        self.open_nodes.clear();
        for execution in &mut self.node_executions {
            if matches!(execution.status, Status::Running | Status::RequiresAction) {
                execution.status = Status::Skipped;
            }
        }
        for node in &graph.nodes {
            if self.node_executions.iter().all(|execution| execution.node_id != node.id) {
                self.node_executions.push(Execution::new(node, 1, Status::Skipped, None));
            }
        }
    }
}

/// A node's `input_mapping`, key by key: a key that happens to name an operator is still a key.
fn input_of(node: &Node, state: &Json) -> Result<Json> {
    let mapping = node.spec["input_mapping"].as_object().into_iter().flatten();
    let input = mapping.map(|(name, value)| Ok((name.clone(), logic::map(value, state)?)));
    input.collect::<Result<Map<_, _>>>().map(Json::Object)
}

#[cfg(test)]
#[path = "progress_tests.rs"]
mod tests;
