//! Executes the `sub_orchestration` and `loop` nodes of an orchestration run, which start child runs.

use super::execution::Execution;
use crate::jobs::runs::graph::Decision;
use crate::jobs::runs::progress::{NodeOutcome, WaitKind};
use crate::jobs::runs::record::{RUN, RunFacts, RunProperties, Status};
use crate::jobs::runs::start::{NewRun, START, check_input, start};
use crate::jobs::worker::{AwaitedWork, wait_for_work};
use crate::jobs::{authorise_work, derived_id};
use crate::{Code, Error, Result};
use formwork_model::Json;
use futures_util::future::try_join_all;
use serde_json::json;
use std::time::Duration;

const MOST_ITEMS: usize = 1000;
const MOST_PARALLEL: u64 = 32;
/// If a child run sleeps for longer than this, the node sleeps too instead of waiting in the process.
const PATIENCE: Duration = Duration::from_secs(10);

/// The outcome of a node whose children have succeeded. A refusal in a child becomes the node's decision, so that the
/// parent does not continue as if the refused call had run.
fn outcome_of_children(refusal: Option<Decision>, artifact: Json) -> NodeOutcome {
    match refusal {
        Some(refusal) => NodeOutcome::Decided(refusal, artifact),
        None => NodeOutcome::Done(artifact),
    }
}

impl Execution<'_> {
    /// Starts a child run, or finds the one that this attempt started before, and waits for it.
    pub(super) async fn child(&self, index: usize, input: Json) -> Result<NodeOutcome> {
        let runtime = self.runtime;
        let project = &self.run.project;
        let id = derived_id(&runtime.key, "orch_run", &format!("{}:{index}", self.key()));
        let child = if let Some(earlier) = runtime.find(project, RUN, &id).await? {
            earlier
        } else {
            let caller = self.caller().await?;
            let orchestration = runtime.get(project, "orchestration", &self.node.orchestration_id).await?;
            let permit = authorise_work(runtime, &caller, START, &orchestration).await?;
            check_input(runtime, &orchestration, &input)?;
            let properties = json!(RunProperties { input, ..RunProperties::default() });
            let parent = Some(self.run.id.clone());
            start(runtime, &caller, &orchestration, NewRun { id, properties, parent, permit }).await?
        };
        let AwaitedWork { record: child, goes_on } = wait_for_work(runtime, &child, PATIENCE).await?;
        let facts: RunFacts = child.system_part()?;
        let id = child.object.id;
        // `goes_on` is the time at which a sleeping child continues. Without one, a live child waits for input.
        let problem = match (goes_on, facts.status) {
            (_, Status::Succeeded) => return Ok(outcome_of_children(facts.refusal, facts.output)),
            (_, Status::Failed) => {
                format!("failed: {}", facts.error.map_or_default(|failure| failure.message))
            }
            (_, Status::Cancelled) => "is cancelled".to_owned(),
            (Some(time), _) => return Ok(NodeOutcome::Sleep(time)),
            (None, _) => {
                let mut action = self.action(WaitKind::ChildRun, &Json::Null, "A child run waits.");
                action.orchestration_run_id = Some(id.clone());
                return Ok(NodeOutcome::Await(action, vec![id]));
            }
        };
        let error = Error::new(Code::OrchestrationChildFailed, format!("Run '{id}' {problem}"));
        Err(error.with("orchestration_run_id", id))
    }

    /// Runs a child for each item of the collection, in batches of `parallelism`, and collects their outputs.
    pub(super) async fn each_item(&self) -> Result<NodeOutcome> {
        let items = self.items()?;
        let variable = self.node.item_variable.as_deref().unwrap_or("item");
        let parallelism = self.node.parallelism.unwrap_or(5).clamp(1, MOST_PARALLEL);
        let mut results = Vec::new();
        let mut refusal = None;
        // After a wait, the loop starts again from the first item, and finds the finished children by their ids.
        for batch in items.chunks(usize::try_from(parallelism).unwrap_or(1)) {
            let mut children = Vec::new();
            for (index, item) in batch.iter().enumerate() {
                children.push(self.child(results.len() + index, json!({ variable: item })));
            }
            let mut sleeps = Vec::new();
            let mut first = None;
            let mut waiting = Vec::new();
            for outcome in try_join_all(children).await? {
                match outcome {
                    NodeOutcome::Done(output) => results.push(output),
                    NodeOutcome::Decided(decision, output) => {
                        refusal.get_or_insert(decision);
                        results.push(output);
                    }
                    NodeOutcome::Sleep(time) => sleeps.push(time),
                    NodeOutcome::Await(action, ids) => {
                        first.get_or_insert(action);
                        waiting.extend(ids);
                    }
                }
            }
            // The next batch starts only when every child of this one has ended.
            if let Some(time) = sleeps.into_iter().min() {
                return Ok(NodeOutcome::Sleep(time));
            }
            if let Some(action) = first {
                return Ok(NodeOutcome::Await(action, waiting));
            }
        }
        Ok(outcome_of_children(refusal, json!({ "results": results })))
    }

    /// Evaluates the node's `collection`: a state path or an expression, by default the state's `items`.
    fn items(&self) -> Result<Vec<Json>> {
        let collection = match &self.node.collection {
            Json::Null => json!({ "var": "items" }),
            Json::String(path) => json!({ "var": path.strip_prefix("state.").unwrap_or(path) }),
            expression => expression.clone(),
        };
        match self.value(&collection)? {
            Json::Null => Ok(Vec::new()),
            Json::Array(items) if items.len() <= MOST_ITEMS => Ok(items),
            _ => {
                Err(Error::invalid(format!("`collection` must give an array of at most {MOST_ITEMS} items")))
            }
        }
    }
}
