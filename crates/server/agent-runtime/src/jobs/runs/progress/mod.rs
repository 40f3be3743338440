//! A run as a state machine. No I/O: the driver executes the tasks that it hands out and stores it between them.
//!
//! The nodes of a round run together and read the same state. Their results are stored one by one, and applied to the
//! state in order when the round is over. Each node is activated at most once.
//!
//! A node's artifact is its result, which later nodes read as `nodes.<id>` in the state.

#[cfg(test)]
mod tests;
mod types;

pub(super) use types::{Next, NodeOutcome, RequiredAction, Task, WaitKind};

use super::graph::{Decision, Graph};
use super::spec::{Kind, Node};
use super::state;
use crate::jobs::lease::after;
use crate::jobs::limits::DEEPEST;
use crate::models::Tokens;
use crate::{Code, Error, Result, logic};
use formwork_model::{Json, Timestamp, depth};
use formwork_platform::records::iso;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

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
    decisions: BTreeMap<String, Decision>,
    /// The first refusal that ended a branch. It is the decision on the node that started this run.
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<Decision>,
    /// The trace of the first `agent` node.
    pub(super) trace_id: Option<String>,
    usage: Option<Usage>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Usage {
    #[serde(rename = "total_input_tokens")]
    input: u64,
    #[serde(rename = "total_cached_tokens")]
    cached: u64,
    #[serde(rename = "total_output_tokens")]
    output: u64,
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
    node_type: Kind,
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
    /// The approvals that this attempt has asked for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    approvals: Vec<String>,
    /// The approvals and child runs whose end wakes it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    waits_for: Vec<String>,
    #[serde(skip)]
    was_interrupted: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Step {
    /// It runs in the first round after this time.
    Due(Timestamp),
    Running,
    Awaiting(Box<RequiredAction>),
    /// Its execution has its output or its error.
    Settled,
}

impl Execution {
    fn new(node: &Node, attempt: u32, status: Status, started_at: Option<String>) -> Self {
        let node_id = node.id.clone();
        let node_type = node.kind;
        let input = Json::Null;
        let output = Json::Null;
        let error = Json::Null;
        Self { node_id, node_type, attempt, status, input, output, error, started_at, completed_at: None }
    }
}

impl Progress {
    /// The progress of a new run, in which the nodes without incoming edges are due.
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

    /// Notes that the nodes which are running were left by another process.
    pub(super) fn take_over(&mut self) {
        for open in &mut self.open_nodes {
            open.was_interrupted = open.step == Step::Running;
        }
    }

    /// Makes the nodes due that wait for something that has ended. Returns whether there are any.
    pub(super) fn wake(&mut self, mut has_ended: impl FnMut(&str) -> Result<bool>) -> Result<bool> {
        let mut woke = false;
        for open in &mut self.open_nodes {
            let ended = open.waits_for.iter().map(|id| has_ended(id)).collect::<Result<Vec<_>>>()?;
            if ended.contains(&true) {
                open.step = Step::Due(Timestamp(0));
                open.waits_for = Vec::new();
                woke = true;
            }
        }
        Ok(woke)
    }

    /// Fails unless a node waits for input. An approval cannot be given that way.
    pub(super) fn ensure_awaits_input(&self, node: &str) -> Result<()> {
        let message = if let Some(action) = self.actions().find(|action| action.node_id == node) {
            match (action.kind, action.subject()) {
                (WaitKind::HumanInput | WaitKind::WebhookReceive, _) => return Ok(()),
                (WaitKind::Approval, id) => format!(
                    "Node '{node}' waits for an approval. Run `formwork approve-approval --approval-id {id}` or \
                     `reject-approval`."
                ),
                (WaitKind::ChildRun, id) => format!("Node '{node}' waits for run '{id}'. Answer that run."),
            }
        } else {
            let waiting: Vec<&str> = self.actions().map(|action| &*action.node_id).collect();
            format!("Node '{node}' does not wait for input. Waiting: {}.", waiting.join(", "))
        };
        Err(Error::new(Code::OrchestrationHumanNodeMismatch, message))
    }

    /// The inputs, approvals and child runs that open nodes wait for.
    fn actions(&self) -> impl Iterator<Item = &RequiredAction> {
        let steps = self.open_nodes.iter().map(|open| &open.step);
        steps.filter_map(|step| if let Step::Awaiting(action) = step { Some(&**action) } else { None })
    }

    /// Adds the tokens of an `agent` node to the run's usage, and keeps the first trace id.
    pub(super) fn count(&mut self, trace_id: String, tokens: Tokens) {
        self.trace_id.get_or_insert(trace_id);
        let usage = self.usage.get_or_insert_default();
        usage.input = usage.input.saturating_add(tokens.input_tokens);
        usage.cached = usage.cached.saturating_add(tokens.cached_tokens);
        usage.output = usage.output.saturating_add(tokens.output_tokens);
    }

    /// Keeps the approvals that a node has asked for. From then on it is not retried.
    pub(super) fn hold(&mut self, node: &Node, approvals: Vec<String>) {
        if let Some(open) = self.open_nodes.iter_mut().find(|open| open.node == node.id) {
            open.approvals.extend(approvals);
        }
    }

    /// Advances until nodes must be executed, or the run waits or ends. Tasks that were handed out and not settled are
    /// handed out again.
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

    /// Records the outcome of a running or waiting node, and schedules a retry if it has failed and may be repeated.
    pub(super) fn settle(&mut self, node: &Node, result: Result<NodeOutcome>, now: Timestamp) {
        let result = result.and_then(|outcome| match &outcome {
            NodeOutcome::Done(artifact) | NodeOutcome::Decided(_, artifact) => {
                // The artifact is stored two levels deep, at `nodes.<id>`.
                self.charge_size(artifact, 2).map(|()| outcome)
            }
            _ => Ok(outcome),
        });
        if let Ok(NodeOutcome::Decided(decision, _)) = &result {
            self.decisions.insert(node.id.clone(), *decision);
        }
        let Some(open) = self.open_nodes.iter_mut().find(|open| open.node == node.id) else { return };
        let Some(execution) = open.execution.and_then(|index| self.node_executions.get_mut(index)) else {
            return;
        };
        open.was_interrupted = false;
        match result {
            Ok(NodeOutcome::Sleep(until)) => {
                execution.status = Status::Running;
                open.sleeps = open.sleeps.saturating_add(1);
                open.step = Step::Due(until);
            }
            Ok(NodeOutcome::Await(action, waits_for)) => {
                execution.status = Status::RequiresAction;
                execution.output = json!({ "prompt": action.prompt, "context": action.context });
                open.step = Step::Awaiting(action);
                open.waits_for = waits_for;
            }
            Ok(NodeOutcome::Done(artifact) | NodeOutcome::Decided(_, artifact)) => {
                execution.status = Status::Completed;
                execution.output = artifact;
                execution.completed_at = Some(iso(now));
                open.step = Step::Settled;
            }
            Err(error) => {
                execution.status = Status::Failed;
                execution.error = error.to_json();
                execution.completed_at = Some(iso(now));
                open.step = Step::Settled;
                let may_repeat = error.transient && open.approvals.is_empty();
                if let Some(pause) = node.pause_after(open.attempt)
                    && may_repeat
                {
                    open.attempt += 1;
                    open.execution = None;
                    open.sleeps = 0;
                    open.step = Step::Due(after(now, pause));
                }
            }
        }
    }

    /// The task for an open node, if it is running.
    fn task(&self, open: &Open) -> Option<Task> {
        if open.step != Step::Running {
            return None;
        }
        let execution = self.node_executions.get(open.execution?)?;
        let Open { node, attempt, sleeps, approvals, was_interrupted, .. } = open.clone();
        Some(Task { node, attempt, sleeps, input: execution.input.clone(), approvals, was_interrupted })
    }

    /// Makes a node due at once, unless it is open or has already completed.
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
                approvals: Vec::new(),
                waits_for: Vec::new(),
                was_interrupted: false,
            });
        }
    }

    /// Adds a value to the run's size budget. Fails if that is exceeded, or if the value would be nested too deeply
    /// when stored `below` levels down in the state.
    fn charge_size(&mut self, value: &Json, below: usize) -> Result<()> {
        let bytes = self.stored_bytes + value.to_string().len();
        if bytes > MOST_BYTES || depth(value) + below > DEEPEST {
            let message = format!(
                "A run may store {MOST_BYTES} bytes, nested {DEEPEST} deep. Pass ids instead of content, or narrow \
                 the tool's result with `output_mapping`."
            );
            return Err(Error::new(Code::OrchestrationStateTooLarge, message));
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
            if !is_due {
                continue;
            }
            let Some(node) = graph.node(&open.node) else { continue };
            began = true;
            open.step = Step::Running;
            // An attempt that has slept or waited continues with its original input.
            if open.execution.is_some() {
                continue;
            }
            let at = self.node_executions.len();
            open.execution = Some(at);
            self.node_executions.push(Execution::new(node, open.attempt, Status::Running, Some(iso(now))));
            let input = logic::members_in_run(&node.input_mapping, &self.state);
            let input = input.and_then(|input| self.charge_size(&input, 0).map(|()| input));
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
                && let Err(error) = self.apply(graph, node, self.node_executions[at].output.clone())
            {
                self.node_executions[at].status = Status::Failed;
                self.node_executions[at].error = error.to_json();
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
        // Successors are chosen only after all artifacts are in the state, so that joins see the whole round.
        for open in &settled {
            let decision = self.decisions.get(&open.node).copied();
            self.refusal =
                self.refusal.or(decision.filter(|decision| graph.ends_branch(&open.node, *decision)));
            for successor in graph.successors(&open.node, &self.state["nodes"], &self.decisions) {
                self.activate(successor);
            }
        }
        Ok(())
    }

    /// Stores a node's artifact in the state, and applies its `state_mapping`. Each write sees the writes before it.
    fn apply(&mut self, graph: &Graph, node: &Node, artifact: Json) -> Result<()> {
        self.state["nodes"][&node.id] = artifact.clone();
        if node.state_mapping.is_empty() {
            return Ok(());
        }
        let mut data = Json::from_iter([("output", artifact), ("state", self.state.clone())]);
        for (path, expression) in &node.state_mapping {
            let names = state::names(path);
            let value = logic::in_run(expression, &data)?;
            self.charge_size(&value, names.len())?;
            state::write(&mut data["state"], &names, value);
        }
        // `false`: the state is not final, so required members may still be missing.
        graph.schema.as_ref().map_or(Ok(()), |schema| schema.check(&data["state"], false))?;
        self.state = data["state"].take();
        Ok(())
    }

    /// Decides the next step when no node is due: wait for the open nodes, or else end the run.
    fn rest(&mut self, graph: &Graph) -> Next {
        if !self.open_nodes.is_empty() {
            let steps = || self.open_nodes.iter().map(|open| &open.step);
            let action = self.actions().next().cloned().map(Box::new);
            let wake =
                steps().filter_map(|step| if let Step::Due(time) = step { Some(*time) } else { None }).min();
            return Next::Rest { action, wake };
        }
        let never_began = self.node_executions.is_empty() && !graph.nodes.is_empty();
        self.close(graph);
        if never_began {
            let message = "Every node has an incoming edge, so none can start. Remove an edge of the cycle.";
            return Next::Fail { error: Error::new(Code::OrchestrationCycleDetected, message).to_json() };
        }
        if let Some(Err(error)) = graph.schema.as_ref().map(|schema| schema.check(&self.state, true)) {
            return Next::Fail { error: error.to_json() };
        }
        // The run's output has the artifacts of the completed nodes without outgoing edges.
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
