//! Runs the tool calls of one step of an agent's loop. Guardrails check each call first, and may block it or hold it
//! for a person's approval.

use super::Progress;
use super::afterwards::{Unfulfilled, interrupted};
use super::run::Run;
use super::state::{CallResult, Held, Step};
use crate::guardrails::approvals::expiry;
use crate::guardrails::{self, Decision, Gate, GuardrailVerdict};
use crate::models::{ToolCall, ToolSpec, as_text};
use crate::tools::{Kind, Offer, Scope, Tool};
use crate::{Code, Error, Result, egress, knowledge, tool_context};
use formwork_model::{ErrorCode, Json};
use formwork_platform::records::{iso, new_id};
use futures_util::future::join_all;
use serde_json::json;

/// The most calls of one step that are run.
const MOST_CALLS: usize = 32;
/// The most bytes of one result that a model is given.
const LARGEST_RESULT: usize = 256 << 10;
const WRITE_MEMORY: &str = "write_memory";

/// The outcome of handling one tool call.
enum CallDisposition {
    Done(Json),
    /// The client must run it.
    Client,
    /// A guardrail stopped it.
    Stopped(GuardrailVerdict),
    /// A person must approve it. `destination` is its tool's [`Tool::destination`].
    Held {
        verdict: GuardrailVerdict,
        destination: Option<String>,
        approval_id: String,
    },
}

fn truncate_result(result: Json) -> Json {
    let text = as_text(&result);
    if text.len() <= LARGEST_RESULT {
        return result;
    }
    format!("{}\n[Cut off: the result has {} bytes.]", egress::excerpt(&text, LARGEST_RESULT), text.len())
        .into()
}

/// Converts a tool's result or error to its stored form, truncating a large result.
fn to_call_result(result: Result<Json>) -> CallResult {
    result.map_or_else(
        |error| CallResult::Error(error.to_json()),
        |result| CallResult::Result(truncate_result(result)),
    )
}

impl Run {
    /// Finds the context keys that the agent's tools take, whether or not they are active, and the steps of its pipelines.
    pub(super) async fn note_taken_context_keys(&mut self) -> Result<()> {
        if self.caller.tool_context.keys().all(|key| tool_context::is_reserved(key)) {
            return Ok(());
        }
        for binding in &self.agent.properties().tool_bindings {
            let tool = if let Some(id) = &binding.tool_id {
                let Some(record) = self.runtime.find(self.project(), "tool", id).await? else { continue };
                Tool::from_record(&self.runtime, &record)?
            } else {
                Tool::inline(&binding.tool)?
            };
            let step_tools = tool.step_tools(&self.runtime, self.project()).await?;
            for tool in step_tools.iter().chain([&tool]) {
                self.caller.taken_context_keys.extend(tool.definition().taken_context_keys());
            }
        }
        Ok(())
    }

    /// Everything that the model can call at some step, and a warning for each tool that it must do without.
    pub(super) async fn offers(&self) -> Result<(Vec<Offer>, Vec<String>)> {
        let runtime = &*self.runtime;
        let project = self.project();
        // Listing tools calls none of them, so no guardrails are needed.
        let gate = Gate::default();
        let mut offers = Vec::new();
        let mut warnings = Vec::new();
        let scope = Scope::new(runtime, &self.caller, project, &gate);
        let gone =
            |what: &str, id: &str| format!("The {what} '{id}' was deleted, so the agent ran without it.");
        for binding in self.agent.tools() {
            let tool = if let Some(id) = &binding.tool_id {
                let Some(record) = runtime.find(project, "tool", id).await? else {
                    warnings.push(gone("tool", id));
                    continue;
                };
                Tool::from_record(runtime, &record)?
            } else {
                let id = self.state.settings.attribution.agent_id.as_deref().unwrap_or_default();
                let agent = runtime.get(project, "agent", id).await?;
                // An inline tool is part of the agent, so the agent's secrets are redacted from its output.
                let secrets = crate::redaction::sealed_values(&agent, self.agent.opened.expose());
                Tool::inline_with(&binding.tool, secrets)?
            };
            Offer::add(&mut offers, &mut warnings, &scope, tool).await?;
        }
        // An agent with a memory also gets `write_memory`, which has no tool or action behind it.
        let Some(memory) = self.agent.memory_id() else { return Ok((offers, warnings)) };
        if runtime.find(project, "memory", &memory).await?.is_none() {
            warnings.push(gone("memory", &memory));
        } else {
            let content = json!({ "type": "string", "description": "One fact, in a full sentence." });
            let spec = ToolSpec {
                name: WRITE_MEMORY.to_owned(),
                description: "Remember a fact for later conversations.".to_owned(),
                parameters: json!({ "type": "object", "properties": { "content": content }, "required": ["content"] }),
            };
            Offer::push(&mut offers, spec, None, None);
        }
        Ok((offers, warnings))
    }

    /// Stores the outputs that the client submitted as the results of the last step's calls, after each tool's
    /// `output_mapping`.
    pub(super) fn take_submitted(&mut self, offers: &[Offer]) {
        let Some(step) = self.state.steps.last_mut() else { return };
        for (id, output) in std::mem::take(&mut self.submitted) {
            let Some((call, slot)) = step.calls.iter_mut().find(|(call, _)| call.id == id) else { continue };
            let offer = offers.iter().find(|offer| offer.spec.name == call.tool_name);
            *slot = Some(to_call_result(match offer.and_then(|offer| offer.tool.as_ref()) {
                Some(tool) => tool
                    .arguments(&self.caller, call.args.clone())
                    .and_then(|input| tool.reshape(&output, &input)),
                None => Ok(output),
            }));
        }
    }

    /// Runs the last step's calls concurrently, with the caller's current permissions, unless all have results already.
    pub(super) async fn run_calls(&mut self, offers: &[Offer]) -> Result<()> {
        if self.state.unanswered().is_empty() {
            return Ok(());
        }
        let last = self.state.steps.len() - 1;
        // An approved call was active when the model made it.
        let active = if self.state.steps[last].approved {
            offers.iter().collect()
        } else {
            self.agent.active(self.rule_number(last), offers)
        };
        let handled = self.handle_all(&self.state.steps[last], &active).await?;
        // `finished` matters only if the step is interrupted. From here on, results go into the step itself.
        self.finished.get_mut().clear();
        let mut failure = None;
        for (index, handled) in handled.into_iter().enumerate() {
            if self.state.steps[last].approved {
                failure =
                    self.note_unfulfilled(&handled, &self.state.steps[last].calls[index].0.tool_name.clone());
            }
            let call = self.state.steps[last].calls[index].0.clone();
            let offer = active.iter().find(|offer| offer.spec.name == call.tool_name);
            let result = match handled {
                Ok(CallDisposition::Client) => {
                    // The client runs the call, so it needs the preset arguments. They go into `pending` only, because
                    // the model must not see them.
                    if let Some(tool) = offer.and_then(|offer| offer.tool.as_ref()) {
                        let args = tool.arguments(&self.caller, call.args)?.into();
                        self.pending.push(ToolCall { args, ..call });
                    }
                    continue;
                }
                Ok(CallDisposition::Done(result)) => Ok(result),
                Ok(CallDisposition::Stopped(verdict)) => Ok(verdict.told()),
                Ok(CallDisposition::Held { verdict, destination, approval_id }) => {
                    self.hold(&call, offer.copied(), verdict, destination, approval_id)
                }
                Err(error) => Err(error),
            };
            let result = to_call_result(result);
            // Report the result to a streaming client, in the form that the model gets.
            self.report_progress(|| Progress::Result { call, output: result.told() });
            self.state.steps[last].calls[index].1 = Some(result);
        }
        // A failed approved call ends the run or task that waits for it, so the agent must stop too.
        match failure {
            Some(error) if self.is_awaited() => Err(error),
            _ => Ok(()),
        }
    }

    /// Whether a run or a task waits for this generation.
    pub(super) fn is_awaited(&self) -> bool {
        self.caller.lineage.is_awaited || self.caller.lineage.orchestration_run_id.is_some()
    }

    /// Notes that an approved call was stopped or has failed, and returns that as an error.
    fn note_unfulfilled(&mut self, handled: &Result<CallDisposition>, tool: &str) -> Option<Error> {
        let (why, error) = match handled {
            Ok(CallDisposition::Stopped(verdict)) => {
                (Unfulfilled::Blocked(verdict.told()), verdict.clone().ensure_allowed(tool).err()?)
            }
            Err(error) => (Unfulfilled::Failed(error.code.clone()), error.clone()),
            Ok(_) => return None,
        };
        self.unfulfilled = Some(why);
        Some(error)
    }

    /// After a cancellation, timeout or shutdown, gives every call of the last step a result, so that the session's
    /// history keeps the calls. Returns the error to report.
    pub(super) fn cut_off(&mut self, error: Error) -> Error {
        let is_cut_off = error.is(Code::GenerationCanceled)
            || error.is(Code::GenerationTimeout)
            || error.code == ErrorCode::ShuttingDown.as_str();
        if !is_cut_off {
            return error;
        }
        let Some(step) = self.state.steps.last_mut() else { return error };
        step.interrupt(std::mem::take(self.finished.get_mut()), &error.code);
        // An approved call may have taken effect and is never sent twice, so it has an error of its own.
        let approved = if self.state.steps[0].approved { self.state.follows.as_ref() } else { None };
        let Some(error) = approved.map(|held| interrupted(&held.approval_id)) else { return error };
        self.unfulfilled.get_or_insert_with(|| Unfulfilled::Failed(error.code.clone()));
        error
    }

    /// Handles all calls of a step concurrently, and returns their outcomes in order.
    async fn handle_all(&self, step: &Step, active: &[&Offer]) -> Result<Vec<Result<CallDisposition>>> {
        let mut caller = self.runtime.refresh(&self.caller, self.project()).await?;
        // Work that a tool starts is recorded as a child of this generation and its trace.
        let lineage = &mut caller.lineage;
        lineage.generation_id = Some(self.state.generation_id.clone());
        lineage.parent_trace_id = Some(self.state.trace_id.clone());
        lineage.root_trace_id.get_or_insert_with(|| self.state.trace_id.clone());
        let settings = &self.state.settings;
        let gate = Gate::of_project(&self.runtime, self.project()).await?.with_agent(
            settings.attribution.agent_id.clone(),
            &self.agent.properties().guardrail_ids,
            settings.guardrail_context.clone(),
        );
        let scope = Scope::new(&self.runtime, &caller, self.project(), &gate);
        let scope =
            Scope { boundary: &self.agent.properties().boundary_policy, approved: step.approved, ..scope };
        let mut running = Vec::new();
        for (index, (call, _)) in step.calls.iter().enumerate() {
            self.report_progress(|| Progress::Call(call.clone()));
            let key = format!("{}:{}:{index}", self.state.idempotency_key, self.state.steps.len());
            let scope = Scope { idempotency_key: Some(key), ..scope.clone() };
            running.push(Box::pin(async move {
                let handled = self.handle(scope, active, call, index).await;
                if let Ok(CallDisposition::Done(result)) = &handled {
                    let mut finished = self.finished.lock();
                    finished.push((index, to_call_result(Ok(result.clone()))));
                }
                // Store this result at once, since the other calls may take long.
                if step.calls.len() > 1 && matches!(handled, Ok(CallDisposition::Done(_))) {
                    self.keep_results().await;
                }
                handled
            }));
        }
        Ok(join_all(running).await)
    }

    /// Validates one call, asks the guardrails, and runs the call if they allow it and it is not the client's to run.
    async fn handle(
        &self,
        scope: Scope<'_>,
        active: &[&Offer],
        call: &ToolCall,
        index: usize,
    ) -> Result<CallDisposition> {
        if index >= MOST_CALLS {
            return Err(Error::invalid(format!(
                "A step can make {MOST_CALLS} calls at most. This one did not run."
            )));
        }
        let approved = if scope.approved { self.state.follows.as_ref() } else { None };
        // An approved call of a stored tool is matched by id and action, since names may have changed while it waited.
        let offer = active.iter().find(|offer| match approved {
            Some(held @ Held { tool_id: Some(id), .. }) => {
                offer.tool_id() == Some(id) && offer.action == held.action
            }
            Some(_) => offer.tool_id().is_none() && offer.spec.name == call.tool_name,
            None => offer.spec.name == call.tool_name,
        });
        let Some(offer) = offer else {
            return Err(Error::wire(
                ErrorCode::ToolNotFound,
                format!("There is no tool `{}`", call.tool_name),
            ));
        };
        offer.check(&call.args)?;
        let tool = offer.tool.as_deref();
        let action = offer.action.as_deref();
        if let (Some(tool), Some(held)) = (tool, approved) {
            tool.ensure_same_destination(scope.runtime, scope.project, held.destination.as_deref()).await?;
        }
        let arguments = match tool {
            Some(tool) => tool.model_arguments(scope.caller, action, call.args.clone())?,
            None => call.args.as_object().cloned().unwrap_or_default(),
        };
        let named = action.or(tool.is_none().then_some(WRITE_MEMORY));
        // The id is chosen in advance, so that the guardrail's audit entry can name it.
        let approval_id = new_id("apr");
        let verdict = guardrails::judge(&scope, tool, named, &arguments, Some(&approval_id)).await?;
        match (verdict.decision, tool) {
            (Decision::Approval, None) => {
                Ok(CallDisposition::Held { verdict, destination: None, approval_id })
            }
            (Decision::Approval, Some(tool)) => {
                let destination = Some(tool.destination(scope.runtime, scope.project).await?);
                Ok(CallDisposition::Held { verdict, destination, approval_id })
            }
            (Decision::Tripwire | Decision::Blocked, _) => Ok(CallDisposition::Stopped(verdict)),
            (Decision::Execute, Some(tool)) if tool.kind() == Kind::Client => Ok(CallDisposition::Client),
            (Decision::Execute, Some(tool)) => {
                tool.execute(&scope, action, arguments).await.map(CallDisposition::Done)
            }
            // The only offer without a tool is `write_memory`.
            (Decision::Execute, None) => {
                let content = call.args["content"].as_str();
                let content = content.ok_or_else(|| Error::invalid("The argument `content` is missing"))?;
                let caller = scope.caller.bounded(scope.boundary);
                let memory = self.agent.memory_id().unwrap_or_default();
                let attribution = &self.state.settings.attribution;
                let agent = self.agent.opened.expose();
                let written =
                    knowledge::write_memory(&self.runtime, &caller, attribution, agent, &memory, content);
                Box::pin(written).await.map(CallDisposition::Done)
            }
        }
    }

    /// Sets a call aside for approval, and returns the "pending" result for the model. The approval itself is stored
    /// when the generation completes.
    fn hold(
        &mut self,
        call: &ToolCall,
        offer: Option<&Offer>,
        verdict: GuardrailVerdict,
        destination: Option<String>,
        approval_id: String,
    ) -> Result<Json> {
        // Each held call leads to one follow-up generation, and their number is limited.
        if self.state.held.len() as u64 >= self.state.follow_ups_left {
            let message = "The call needs an approval, but this request has reached its limit of follow-up generations.";
            return Err(Error::new(Code::GenerationChainExceeded, message));
        }
        let expires_at = expiry(self.runtime.now(), verdict.expires_in);
        let told = json!({ "status": "pending_approval", "approval_id": approval_id, "expires_at": iso(expires_at) });
        self.state.held.push(Held {
            approval_id,
            policy_version: verdict.policy_version(),
            guardrail_id: verdict.guardrail_id,
            expires_at: expires_at.0,
            call: call.clone(),
            destination,
            parameters: offer.map_or_default(|offer| offer.spec.parameters.clone()),
            tool_id: offer.and_then(Offer::tool_id).cloned(),
            action: offer.and_then(|offer| offer.action.clone()),
            reasoning: self.state.steps.last().map_or_default(|step| step.text.clone()),
        });
        Ok(told)
    }
}
