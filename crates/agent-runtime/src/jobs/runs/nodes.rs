//! What each type of node does.

use super::graph::{self, Node};
use super::progress::{Outcome, Task};
use super::{NewRun, START, check_input, start};
use crate::generation::Request;
use crate::jobs::lease::after;
use crate::jobs::worker::{Attended, attend};
use crate::jobs::{ask, call_tool, demand, derived_id, needs_client, starter};
use crate::models::{Message, Tokens};
use crate::tools::Invocation;
use crate::usage::Attribution;
use crate::{Caller, Error, Record, Result, Runtime, knowledge, logic};
use formwork_model::{Json, Timestamp};
use futures_util::future::try_join_all;
use serde_json::json;
use std::time::Duration;

const MOST_POLLS: u64 = 1000;
const MOST_ITEMS: usize = 1000;
const MOST_PARALLEL: u64 = 32;
/// A node sleeps along with a child run that sleeps for longer.
const PATIENCE: Duration = Duration::from_secs(10);

/// One execution of a node.
pub(super) struct Execution<'a> {
    pub(super) runtime: &'a Runtime,
    pub(super) run: &'a Record,
    pub(super) node: &'a Node,
    pub(super) task: Task,
    pub(super) state: &'a Json,
}

/// What is stored in the same transaction as a node's result.
#[derive(Default)]
pub(super) struct Effects {
    /// The name and the data of an event to emit.
    pub(super) event: Option<(String, Json)>,
    /// The trace and the tokens of a generation.
    pub(super) generation: Option<(String, Tokens)>,
}

fn failed(code: &str, message: String) -> Error {
    Error::new(422, code, message)
}

impl Execution<'_> {
    pub(super) async fn execute(&self, effects: &mut Effects) -> Result<Outcome> {
        let (spec, input) = (&self.node.spec, &self.task.input);
        let artifact = match &*self.node.kind {
            "transform" => json!({ "result": logic::map(&spec["expression"], self.state)? }),
            "condition" => json!({ "label": graph::label(&logic::map(&spec["expression"], self.state)?) }),
            "human" => return Ok(self.awaiting("human_input")),
            "webhook" => return Ok(self.awaiting("webhook_receive")),
            "delay" if self.task.sleeps == 0 => return Ok(Outcome::Sleep(self.after("duration")?)),
            "delay" => json!({ "waited": spec["duration"] }),
            "agent" => self.agent(effects).await?,
            "tool" => match self.tool(self.key()).await? {
                object @ Json::Object(_) => object,
                other => json!({ "result": other }),
            },
            "poll" => return self.poll().await,
            "knowledge" => {
                let caller = self.caller().await?;
                json!({ "results": knowledge::search(self.runtime, &caller, &self.run.project, input).await? })
            }
            "memory_write" => self.remember().await?,
            "emit_event" => {
                self.caller().await?;
                effects.event = Some((self.node.text("event_type").to_owned(), input.clone()));
                json!({ "emitted": true, "eventType": spec["event_type"] })
            }
            "sub_orchestration" => return self.child(0, input.clone()).await,
            "loop" => return self.each_item().await,
            other => return Err(Error::unsupported(format!("Nodes of type `{other}` do not run"))),
        };
        Ok(Outcome::Done(artifact))
    }

    /// The idempotency key. It is the same whenever this attempt is repeated.
    fn key(&self) -> String {
        format!("{}:{}:{}", self.run.id, self.node.id, self.task.attempt)
    }

    async fn caller(&self) -> Result<Caller> {
        let mut caller = starter(self.runtime, self.run).await?;
        caller.lineage.orchestration_run_id = Some(self.run.id.clone());
        caller.lineage.node_id = Some(self.node.id.clone());
        Ok(caller)
    }

    fn awaiting(&self, kind: &str) -> Outcome {
        Outcome::Await(json!({
            "type": kind,
            "node_id": self.node.id,
            "prompt": self.node.spec["prompt"],
            "context": self.task.input,
            "options": self.node.spec["options"],
        }))
    }

    /// The time after the duration in one of the node's fields.
    fn after(&self, field: &str) -> Result<Timestamp> {
        let duration = graph::duration(self.node.text(field)).ok_or_else(|| {
            Error::invalid(format!("`{field}` must be a duration such as `500ms`, `5s`, `2h` or `PT5S`"))
        })?;
        Ok(after(self.runtime.now(), duration))
    }

    async fn agent(&self, effects: &mut Effects) -> Result<Json> {
        let agent = self.runtime.get(&self.run.project, "agent", self.node.text("agent_id")).await?;
        let output_schema = self.node.spec.get("output_schema").filter(|schema| !schema.is_null()).cloned();
        let wants_object = output_schema.is_some();
        let messages = vec![Message::user(message(self.node.text("prompt"), &self.task.input))];
        let request =
            Request { messages, output_schema, idempotency_key: Some(self.key()), ..Request::default() };
        let outcome = ask(self.runtime, &self.caller().await?, &agent, request).await?;
        effects.generation = Some((outcome.trace_id.clone(), outcome.tokens));
        if !outcome.pending.is_empty() {
            return Err(needs_client(&outcome));
        }
        let object = outcome.object.filter(|object| wants_object && object.is_object());
        Ok(object.unwrap_or_else(|| json!({ "content": outcome.content })))
    }

    async fn tool(&self, key: String) -> Result<Json> {
        let action = self.node.spec["operation_id"].as_str().map(str::to_owned);
        let call = Invocation { action, input: self.task.input.clone(), idempotency_key: Some(key) };
        call_tool(self.runtime, &self.caller().await?, (&self.run.project, self.node.text("tool_id")), call)
            .await
    }

    async fn poll(&self) -> Result<Outcome> {
        let (spec, attempts) = (&self.node.spec, u64::from(self.task.sleeps) + 1);
        // A wrong interval fails before the first call.
        self.after("interval")?;
        // Each poll asks anew, so a server must not take it for a repetition of the one before.
        let response = self.tool(format!("{}:{attempts}", self.key())).await?;
        let mut data = self.state.clone();
        (data["response"], data["attempt"]) = (response, json!(attempts));
        let is_met = logic::holds(&spec["exit_condition"], &data)?;
        if !is_met && attempts < spec["max_iterations"].as_u64().unwrap_or(10).min(MOST_POLLS) {
            return Ok(Outcome::Sleep(self.after("interval")?));
        }
        if !is_met && spec["fail_on_timeout"] == true {
            let message = format!("`exit_condition` did not hold after {attempts} call(s)");
            return Err(failed("ORCHESTRATION_POLL_EXHAUSTED", message));
        }
        let result = data["response"].take();
        Ok(Outcome::Done(
            json!({ "result": result, "attempts": attempts, "conditionMet": is_met, "timedOut": !is_met }),
        ))
    }

    async fn remember(&self) -> Result<Json> {
        let content = self.task.input["content"].as_str();
        let content = content.ok_or_else(|| Error::invalid("`input_mapping.content` must give a string"))?;
        let (caller, memory) = (self.caller().await?, self.node.text("memory_id"));
        let attribution = Attribution::new(&caller, &self.run.project);
        let written =
            knowledge::write_memory(self.runtime, &caller, &attribution, &Json::Null, memory, content);
        Ok(json!({ "action": Box::pin(written).await?["action"] }))
    }

    /// Starts a child run, or finds the one that this attempt started before, and waits for it.
    async fn child(&self, index: usize, input: Json) -> Result<Outcome> {
        let (runtime, project) = (self.runtime, &self.run.project);
        let id = derived_id(&runtime.key, "orch_run", &format!("{}:{index}", self.key()));
        let child = if let Some(earlier) = runtime.find(project, "orchestration_run", &id).await? {
            earlier
        } else {
            let caller = self.caller().await?;
            let orchestration =
                runtime.get(project, "orchestration", self.node.text("orchestration_id")).await?;
            let permit = demand(runtime, &caller, START, &orchestration).await?;
            check_input(runtime, &orchestration, &input)?;
            let (properties, parent) = (json!({ "input": input }), Some(self.run.id.clone()));
            start(runtime, &caller, &orchestration, NewRun { id, properties, parent, permit }).await?
        };
        let Attended { record: child, goes_on } = attend(runtime, &child, PATIENCE).await?;
        let problem = match (goes_on, child.system("status").as_str().unwrap_or_default()) {
            (Some(time), _) => return Ok(Outcome::Sleep(time)),
            (None, "succeeded") => return Ok(Outcome::Done(child.system("output").clone())),
            (None, "awaiting_input") => "waits for input, which a child run cannot do".to_owned(),
            (None, "failed") => format!("failed: {}", graph::label(&child.system("error")["message"])),
            (None, other) => format!("is {other}"),
        };
        let error = failed("ORCHESTRATION_CHILD_FAILED", format!("Run '{}' {problem}", child.id));
        Err(error.with("orchestration_run_id", child.object.id))
    }

    /// A child run for each item, in batches.
    async fn each_item(&self) -> Result<Outcome> {
        let spec = &self.node.spec;
        let collection = match &spec["collection"] {
            Json::Null => json!({ "var": "items" }),
            Json::String(path) => json!({ "var": path.strip_prefix("state.").unwrap_or(path) }),
            expression => expression.clone(),
        };
        let items = match logic::map(&collection, self.state)? {
            Json::Null => Vec::new(),
            Json::Array(items) if items.len() <= MOST_ITEMS => items,
            _ => {
                return Err(Error::invalid(format!(
                    "`collection` must give an array of at most {MOST_ITEMS} items"
                )));
            }
        };
        let variable = spec["item_variable"].as_str().unwrap_or("item");
        let parallelism = spec["parallelism"].as_u64().unwrap_or(5).clamp(1, MOST_PARALLEL);
        let mut results = Vec::new();
        for batch in items.chunks(usize::try_from(parallelism).unwrap_or(1)) {
            let mut children = Vec::new();
            for (index, item) in batch.iter().enumerate() {
                children.push(self.child(results.len() + index, json!({ variable: item })));
            }
            for outcome in try_join_all(children).await? {
                let Outcome::Done(output) = outcome else { return Ok(outcome) };
                results.push(output);
            }
        }
        Ok(Outcome::Done(json!({ "results": results })))
    }
}

/// What an agent is asked: the node's prompt, then a line `key: <JSON>` for each input.
fn message(prompt: &str, input: &Json) -> String {
    let inputs = input.as_object().into_iter().flatten();
    let lines: Vec<String> = inputs.map(|(name, value)| format!("{name}: {value}")).collect();
    match (prompt, lines.join("\n")) {
        ("", lines) if lines.is_empty() => "There is no input.".to_owned(),
        ("", lines) => lines,
        (prompt, lines) => format!("{prompt}\n\n{lines}").trim_end().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_gets_the_prompt_and_a_line_for_each_input() {
        let input = json!({ "topic": "a\nb", "n": [1] });
        assert_eq!(message("", &input), "topic: \"a\\nb\"\nn: [1]");
        assert_eq!(message("Write.", &input), "Write.\n\ntopic: \"a\\nb\"\nn: [1]");
        assert_eq!(message("Write.", &json!({})), "Write.");
    }
}
