//! The loop of a generation: ask the model, run its tool calls, repeat.
//!
//! A held call waits for a person's approval; the decision starts a follow-up generation.

use super::afterwards::{self, EndState, Output, Unfulfilled};
use super::agent::Agent;
use super::state::{CallResult, State, Step};
use super::store::{self, Closing, GENERATION, Status, Steps};
use super::{Added, Outcome, Progress, answer, thread};
use crate::knowledge::{self, Turn};
use crate::models::{Completion, Message, Models, OnText, Prompt, Tokens, ToolCall, ToolChoice};
use crate::tools::Offer;
use crate::usage::ModelUse;
use crate::{Caller, Code, Error, Result, Runtime};
use formwork_model::{ErrorCode, Json, ProjectId};
use formwork_platform::records::new_id;
use formwork_server::Shutdown;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, mpsc};

/// How long a generation may run without a pause.
const MAX_DURATION: Duration = Duration::from_secs(3600);
/// How long it may go on after its process was told to stop.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(15);
/// The most bytes of all its steps.
const MAX_STEPS_BYTES: usize = 16 << 20;

/// A generation that is running in this process.
pub(super) struct Run {
    pub(super) runtime: Arc<Runtime>,
    pub(super) caller: Caller,
    pub(super) agent: Agent,
    pub(super) models: Models,
    pub(super) state: State,
    /// The outputs that a client returned for the last step's calls, by their ids.
    pub(super) submitted: Vec<(String, Json)>,
    /// The calls that the client must run.
    pub(super) pending: Vec<ToolCall>,
    pub(super) cancel: Option<Shutdown>,
    /// The channel to a streaming client, if there is one.
    pub(super) progress: Option<mpsc::UnboundedSender<Progress>>,
    /// The model calls that have no usage event yet.
    pub(super) unsaved: Vec<ModelUse>,
    /// The results of the running step's calls that have ended, by their index.
    pub(super) finished: parking_lot::Mutex<Vec<(usize, CallResult)>>,
    /// The reason why the approved call of a follow-up did not succeed.
    pub(super) unfulfilled: Option<Unfulfilled>,
    pub(super) warnings: Vec<String>,
    /// One of the process's generation slots, released on drop.
    pub(super) _place: OwnedSemaphorePermit,
}

/// Why the loop ended, and the answer's object. A loop that pauses has no reason.
type End = (Option<&'static str>, Option<Json>);

impl Run {
    pub(super) fn project(&self) -> &ProjectId {
        &self.state.settings.attribution.caller.project
    }

    /// Sends progress to the streaming client, if there is one.
    pub(super) fn report_progress(&self, progress: impl FnOnce() -> Progress) {
        if let Some(listener) = &self.progress {
            // A generation goes on when its client is gone.
            let _ = listener.send(progress());
        }
    }

    /// The step number, counted from 1, by which `step_rules` refer to the step at `index`. In a follow-up it is 0,
    /// which matches no rule, because the original generation has applied the rules.
    pub(super) fn rule_number(&self, index: usize) -> usize {
        if self.state.follows.is_some() { 0 } else { index + 1 }
    }

    /// Runs to the end or to a pause, and stores that.
    pub(super) async fn finish(mut self) -> Result<Outcome> {
        let runtime = self.runtime.clone();
        let project = self.project().clone();
        let id = self.state.generation_id.clone();
        let trace_id = self.state.trace_id.clone();
        let cancel = self.cancel.take().unwrap_or_default();
        let stopped = async {
            runtime.stopping.triggered().await;
            tokio::time::sleep(SHUTDOWN_GRACE).await;
        };
        // Run the loop until it ends or is cancelled, stopped or timed out. The heartbeat runs beside it, and never
        // ends.
        let ended = tokio::select! {
            biased;
            () = cancel.triggered() => Err(Error::new(Code::GenerationCanceled, "The generation was canceled.")),
            ended = Box::pin(self.drive()) => ended,
            () = stopped => Err(Error::wire(ErrorCode::ShuttingDown, "The server is shutting down.").transient(true)),
            () = tokio::time::sleep(MAX_DURATION) => {
                Err(Error::new(Code::GenerationTimeout, "The generation did not end within an hour."))
            }
            () = store::keep_alive(&runtime, &project, &id) => Err(Error::internal("a heartbeat ended")),
        };
        let outcome = match ended {
            Ok(end) => self.outcome(end).await,
            Err(error) => Err(self.cut_off(error)),
        };
        // A failure is stored too. The generation's own error takes precedence over an error in storing it.
        let saved = self.close(&outcome).await;
        let outcome = outcome.and_then(|outcome| saved.map(|added| Outcome { added, ..outcome }));
        if let Ok(outcome) = &outcome {
            self.extract_memories(outcome);
        }
        outcome.map_err(|error| error.with("generation_id", id).with("trace_id", trace_id))
    }

    /// Alternates between running tool calls and asking the model, until there is an answer, a stop or a pause.
    async fn drive(&mut self) -> Result<End> {
        // Before the offers, since listing the tools of an MCP server already sends the context.
        self.note_taken_context_keys().await?;
        let (offers, warnings) = self.offers().await?;
        self.warnings = warnings;
        self.take_submitted(&offers);
        self.search_knowledge().await?;
        loop {
            // Calls come first, because a resumed or follow-up generation starts with a step.
            if !self.state.steps.is_empty() {
                self.run_calls(&offers).await?;
                // Pause until the client submits the outputs of its tools.
                if !self.pending.is_empty() {
                    return Ok((None, None));
                }
                // A result that names an approval is stored only together with that approval.
                if self.state.held.is_empty() {
                    self.keep_results().await;
                }
                if let Some(reason) = self.stop_reason(&offers) {
                    return self.end_without_answer(reason).await;
                }
            }
            let step = self.next_step(&offers).await?;
            let is_answer = step.calls.is_empty();
            self.state.steps.push(step);
            if is_answer {
                return Ok((Some("end_turn"), self.check_answer(&offers).await?));
            }
            if self.state.shown_steps().to_string().len() > MAX_STEPS_BYTES {
                let message =
                    format!("The steps of the generation are larger than {} MiB.", MAX_STEPS_BYTES >> 20);
                return Err(Error::new(Code::GenerationTooLarge, message));
            }
            // Store the step before its calls run, so that a crash leaves a record of them.
            let steps = Steps::new(&self.state, std::mem::take(&mut self.unsaved));
            let unfinished = self.unfinished();
            let stored = self.runtime.write(move |tx| {
                steps.write(tx)?;
                unfinished.map_or(Ok(()), |unfinished| unfinished.write(tx))
            });
            stored.await?;
        }
    }

    /// Searches the knowledge for the last user message, before the first step.
    async fn search_knowledge(&mut self) -> Result<()> {
        let config = &self.agent.properties().knowledge_config;
        let more = &self.state.settings.knowledge_config;
        let is_new = self.state.steps.iter().all(|step| step.approved) && self.state.knowledge.is_none();
        // Skip the last message if it only announces the decision on an approval.
        let query =
            self.state.input.iter().rev().skip(self.state.told.iter().len()).find_map(
                |message| match message {
                    Message::User { content, .. } => Some(content),
                    _ => None,
                },
            );
        if let Some(query) = query
            && is_new
            && !(config.is_null() && more.is_null())
        {
            let caller = self.runtime.refresh(&self.caller, self.project()).await?;
            let found =
                knowledge::context(&self.runtime, &caller, self.project(), config, more, query).await?;
            self.state.knowledge = found;
        }
        Ok(())
    }

    /// The reason to end the loop after the last step's calls, or `None` to continue.
    fn stop_reason(&self, offers: &[Offer]) -> Option<&'static str> {
        let calls = &self.state.steps.last()?.calls;
        let was_called = |offer: &&Offer| calls.iter().any(|(call, _)| call.tool_name == offer.spec.name);
        if !self.state.held.is_empty() {
            Some("pending_approval")
        } else if offers.iter().filter(was_called).any(|offer| self.agent.stops_at(offer)) {
            Some("stop_condition")
        } else {
            (self.state.steps.len() >= self.agent.max_steps()).then_some("max_steps")
        }
    }

    /// Ends a loop that has no answer. With an output schema, the model is asked for one.
    async fn end_without_answer(&mut self, reason: &'static str) -> Result<End> {
        let schema = if reason == "pending_approval" { None } else { self.schema() };
        match schema {
            Some(schema) => Ok((Some(reason), Some(self.ask_for_object(schema).await?))),
            None => Ok((Some(reason), None)),
        }
    }

    /// The output schema: the request's, or else the agent's.
    fn schema(&self) -> Option<Json> {
        let schema =
            self.state.settings.output_schema.as_ref().or(self.agent.properties().output_schema.as_ref());
        schema.filter(|schema| !schema.is_null()).cloned()
    }

    /// The prompt with the instructions and the conversation so far, without tools.
    fn prompt(&self) -> Prompt {
        let shape = self.schema().map(|schema| {
            format!("Give your final answer as one JSON object that follows this JSON Schema:\n{schema}")
        });
        let more = self.state.settings.more_instructions.as_deref();
        let parts = [Some(self.agent.properties().instructions.as_str()), more, shape.as_deref()];
        let parts: Vec<&str> = parts.into_iter().flatten().filter(|part| !part.is_empty()).collect();
        Prompt {
            instructions: (!parts.is_empty()).then(|| parts.join("\n\n")),
            messages: self.state.conversation(),
            temperature: self.agent.properties().temperature,
            ..Prompt::default()
        }
    }

    /// Asks the model for a step. An answer that is cut off, filtered or empty is an error, and stays in the trace.
    async fn ask(&mut self, prompt: &Prompt, streams_text: bool) -> Result<Step> {
        let tell = |text: &str| self.report_progress(|| Progress::Text(text.to_owned()));
        let on_text: Option<OnText<'_>> =
            if streams_text && self.progress.is_some() { Some(&tell) } else { None };
        let answered = Box::pin(self.models.ask(&self.runtime, prompt, on_text)).await?;
        self.unsaved.push(answered.used);
        self.state.routing = answered.routing;
        let checked = answered.completion.check();
        let Completion { content, tool_calls, reasoning, finish_reason, model, tokens, .. } =
            answered.completion;
        let calls = tool_calls.into_iter().map(|call| (call, None)).collect();
        let step = Step { text: content, reasoning, finish_reason, model, tokens, calls, approved: false };
        let is_forced = matches!(prompt.tool_choice, ToolChoice::Named(_));
        match checked {
            // An empty answer to a forced tool choice is not an error, because `force_tool_call` asks again in another
            // way.
            Err(error) if !(is_forced && error.is(Code::ModelAnswerEmpty)) => {
                self.state.steps.push(step);
                Err(error)
            }
            _ => Ok(step),
        }
    }

    /// Gets the next step from the model, with the tools and the tool choice that apply to it.
    async fn next_step(&mut self, offers: &[Offer]) -> Result<Step> {
        let number = self.rule_number(self.state.steps.len());
        let active = self.agent.active(number, offers);
        let unmet = |what: String| {
            let names: Vec<&str> = active.iter().map(|offer| offer.spec.name.as_str()).collect();
            let message = format!(
                "The agent's `tool_choice` demands {what}. Its active tools are: [{}]",
                names.join(", ")
            );
            Error::wire(ErrorCode::ToolNotFound, message)
        };
        let tool_choice = match (self.agent.choice(number), &active[..]) {
            (ToolChoice::Named(name), _) => {
                let named = active.iter().find(|offer| offer.is(&name));
                return self.force_tool_call(named.ok_or_else(|| unmet(format!("the tool `{name}`")))?).await;
            }
            (ToolChoice::Required, []) => return Err(unmet("a tool".to_owned())),
            (ToolChoice::Required, [only]) => return self.force_tool_call(only).await,
            (choice, _) => choice,
        };
        let tools: Vec<_> = active.iter().map(|offer| offer.spec.clone()).collect();
        // A local server that is given a schema can no longer call tools.
        let schema = if tools.is_empty() { self.schema() } else { None };
        let prompt = Prompt { tools, tool_choice, schema, ..self.prompt() };
        self.ask(&prompt, true).await
    }

    /// Produces a step that calls this tool, even if the model server ignores `tool_choice`, as Ollama and llama-server
    /// do.
    async fn force_tool_call(&mut self, offer: &Offer) -> Result<Step> {
        let name = &offer.spec.name;
        let call = |args| ToolCall { id: new_id("call"), tool_name: name.clone(), args };
        // There is no argument to choose, so the model is not asked.
        if offer.is_complete() {
            return Ok(Step::of_call(call(json!({}))));
        }
        let tool_choice = ToolChoice::Named(name.clone());
        let prompt = Prompt { tools: vec![offer.spec.clone()], tool_choice, ..self.prompt() };
        let first = self.ask(&prompt, false).await?;
        if !first.calls.is_empty() {
            return Ok(first);
        }
        // The choice was ignored. Ask for the arguments as JSON, and build the call from them.
        let about = &offer.spec.description;
        let schema = &offer.spec.parameters;
        let mut prompt = Prompt { schema: Some(schema.clone()), ..self.prompt() };
        prompt.messages.push(Message::user(format!(
            "Reply with the arguments for the tool `{name}` and nothing else, as one JSON object. {about}\n\
             Their JSON Schema: {schema}"
        )));
        let Step { text, model, mut tokens, .. } = self.ask(&prompt, false).await?;
        tokens += first.tokens;
        Ok(Step { model, tokens, ..Step::of_call(call(answer::json_in(&text))) })
    }

    /// Checks the last step's text, and returns its object if there is an output schema.
    async fn check_answer(&mut self, offers: &[Offer]) -> Result<Option<Json>> {
        let text = self.state.steps.last().map_or("", |step| &step.text);
        let written = answer::written_call(text).filter(|name| offers.iter().any(|offer| offer.is(name)));
        if let Some(name) = written {
            let message = format!(
                "The model wrote its call of `{name}` as text, so the tool did not run. Use a model and a server \
                 that support tool calls."
            );
            return Err(Error::new(Code::TextEncodedToolCall, message).with("tool_name", name));
        }
        let Some(schema) = self.schema() else { return Ok(None) };
        match answer::object(&schema, text) {
            // With tools on offer, the provider was not given the schema.
            Err(_) if !offers.is_empty() => self.ask_for_object(schema).await.map(Some),
            object => object.map(Some),
        }
    }

    /// Asks the model once more, without tools, for an answer that follows the output schema.
    async fn ask_for_object(&mut self, schema: Json) -> Result<Json> {
        let mut prompt = Prompt { schema: Some(schema.clone()), ..self.prompt() };
        prompt
            .messages
            .push(Message::user("Now give your final answer as the JSON object, and nothing else."));
        let step = Step { calls: Vec::new(), ..self.ask(&prompt, false).await? };
        let object = answer::object(&schema, &step.text);
        self.state.steps.push(step);
        object
    }

    /// Summarises a loop that has ended or paused.
    async fn outcome(&self, (stop_reason, object): End) -> Result<Outcome> {
        let steps = &self.state.steps;
        let mut approvals = Vec::new();
        // Agents that were called as tools may have left approvals pending too.
        if stop_reason.is_some() && steps.iter().any(|step| !step.calls.is_empty()) {
            approvals =
                afterwards::of_callees(&self.runtime, self.project(), &self.state.generation_id).await?;
            approvals.extend(self.state.held.iter().map(|held| held.approval_id.clone()));
        }
        let mut tokens = Tokens::default();
        for step in steps {
            tokens += step.tokens;
        }
        let model = steps.iter().rev().map(|step| &step.model).find(|model| !model.is_empty());
        Ok(Outcome {
            generation_id: self.state.generation_id.clone(),
            trace_id: self.state.trace_id.clone(),
            agent_version: self.state.agent_version,
            model: model.cloned().unwrap_or_default(),
            content: steps.last().map_or_default(|step| step.text.clone()),
            object,
            finish_reason: steps.last().map_or_default(|step| step.finish_reason.as_str().to_owned()),
            stop_reason: stop_reason.unwrap_or_default().to_owned(),
            response_messages: self.state.response_messages(),
            pending: self.pending.clone(),
            approvals,
            warnings: self.warnings.clone(),
            added: Added::Nothing,
            tokens,
        })
    }

    /// Stores the steps, the usage, the end, the approvals, the reply and the event in one transaction.
    async fn close(&mut self, outcome: &Result<Outcome>) -> Result<Added> {
        let id = self.state.generation_id.clone();
        let routing = self.state.routing.clone();
        let mut left = EndState {
            warnings: self.warnings.clone(),
            unfulfilled: self.unfulfilled.take(),
            ..EndState::default()
        };
        // The approvals to create. Only a generation that completes creates any.
        let mut filings = Vec::new();
        let mut answer = None;
        let closing = match outcome {
            Err(error) => Closing::failed(error),
            Ok(outcome) if outcome.pending.is_empty() => {
                filings
                    .extend(self.state.follow_ups().iter().map(|follow_up| follow_up.filing(&self.runtime)));
                let Outcome { model, content, finish_reason, object, stop_reason, approvals, .. } =
                    outcome.clone();
                answer = Some(content.clone());
                let output = json!(Output { model, content, finish_reason, object });
                // A waiting run or task needs a follow-up's output, even where content is not stored.
                left.awaited = (self.is_awaited() && self.state.follows.is_some())
                    .then(|| self.runtime.seal(&id, &output));
                left.approval_ids = approvals;
                let stop_reason = Some(stop_reason);
                Closing { status: Status::Completed, stop_reason, output, routing, ..Closing::default() }
            }
            Ok(outcome) => {
                // The generation pauses for the client. Its encrypted state is stored so that it can resume.
                let output = json!({ "required_action": outcome.required_action() });
                let paused = Some(self.runtime.seal(&id, &json!(self.state)));
                Closing { status: Status::RequiresAction, output, routing, paused, ..Closing::default() }
            }
        };
        let reply = thread::Reply::new(&self.state, answer, outcome.is_err());
        let steps = Steps::new(&self.state, std::mem::take(&mut self.unsaved));
        let project = self.project().clone();
        let actor = self.caller.actor().clone();
        let runtime = self.runtime.clone();
        let waiting = closing.paused.as_ref().and_then(|_| self.unfinished());
        let closed = self.runtime.write(move |tx| {
            steps.write(tx)?;
            // Its agent may have been deleted by force meanwhile.
            let Some(generation) = tx.find(&project, GENERATION, &id)? else { return Ok(Added::Nothing) };
            for filing in filings {
                filing.write(tx, &project, &actor)?;
            }
            let added = reply.map(|reply| reply.write(tx)).transpose()?.unwrap_or_default();
            Closing { left, ..closing }.write(tx, &generation)?;
            waiting.map_or(Ok(()), |unfinished| unfinished.write_paused(tx, &runtime, &added)).map(|()| added)
        });
        closed.await.inspect_err(|error| tracing::error!(%error, "cannot store the end of a generation"))
    }

    /// Lets facts be extracted from a completed turn, in the background.
    fn extract_memories(&self, outcome: &Outcome) {
        if !outcome.pending.is_empty() || self.agent.memory_id().is_none() {
            return;
        }
        let turn = Turn {
            caller: self.caller.clone(),
            attribution: self.state.settings.attribution.clone(),
            agent: self.agent.opened.expose().clone(),
            extract: self.state.settings.extract,
            messages: self.state.input.clone(),
            answer: outcome.content.clone(),
        };
        let runtime = self.runtime.clone();
        self.runtime.spawn(async move { Box::pin(knowledge::after_turn(&runtime, turn)).await });
    }
}
