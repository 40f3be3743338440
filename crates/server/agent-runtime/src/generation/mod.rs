//! Starts, resumes and streams generations.
//!
//! A generation pauses when the client must run a tool. If a call needs a person's approval, the generation ends, and
//! the decision starts a follow-up generation.
//!
//! # Terms
//!
//! - A *model step* is one model call with its tool calls.
//! - An *offer* is a tool as it is presented to the model.

mod afterwards;
mod agent;
mod answer;
mod calls;
mod messages;
mod routes;
mod run;
mod state;
mod store;
mod thread;
mod tree;
mod types;
mod unfinished;

pub use afterwards::{ApprovalProgress, after_approvals};
pub(crate) use agent::{Release, Versions, context_size};
pub(crate) use messages::Role;
pub use messages::read_messages;
pub(crate) use routes::routes;
pub(crate) use state::FollowUp;
pub(crate) use store::Origin;
pub use store::fail_abandoned;
pub use thread::Added;
pub(crate) use thread::{MessageMetadata, SessionState};
pub use types::{Outcome, Progress, Request};
pub(crate) use unfinished::add_calls_of_replaced;

use crate::depth::{DEPTH, too_deep};
use crate::models::{Message, Models, ToolCall};
use crate::route::Reply;
use crate::usage::{self, Attribution};
use crate::{Caller, Code, Error, Record, Result, Runtime, Tx};
use agent::Agent;
use formwork_model::{ErrorCode, Json};
use formwork_platform::records::new_id;
use futures_util::{StreamExt as _, stream};
use run::Run;
use serde_json::json;
use state::{Settings, Step};
use std::sync::Arc;
use std::time::Duration;
use store::Opening;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

/// How many generations one process runs at once.
const MOST_AT_ONCE: usize = 1024;
/// How often interrupted generations are looked for.
const SWEEP_INTERVAL: Duration = Duration::from_secs(15);

/// The semaphore that limits how many generations run at once.
#[derive(Debug)]
pub struct State(Arc<Semaphore>);

impl Default for State {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(MOST_AT_ONCE)))
    }
}

/// Reserves one of the process's generation slots. Fails at once if none is free or the server is stopping.
fn acquire_slot(runtime: &Runtime) -> Result<OwnedSemaphorePermit> {
    if runtime.stopping.is_triggered() {
        return Err(Error::wire(ErrorCode::ShuttingDown, "The server is shutting down.").transient(true));
    }
    runtime.state::<State>().0.clone().try_acquire_owned().map_err(|_| {
        let message = format!("The server is running {MOST_AT_ONCE} generations already. Try again later.");
        Error::wire(ErrorCode::RequestTimeout, message).transient(true)
    })
}

/// A generation whose checks have passed and whose record exists.
pub struct Started {
    /// Its id.
    pub generation_id: String,
    /// Its trace.
    pub trace_id: String,
    run: Box<Run>,
}

impl Started {
    fn from_run(run: Run) -> Self {
        let generation_id = run.state.generation_id.clone();
        let trace_id = run.state.trace_id.clone();
        Self { generation_id, trace_id, run: Box::new(run) }
    }

    /// Lets it run in the background. Its record says how it ends.
    pub fn detach(self) {
        self.run.runtime.clone().spawn(self.run.finish());
    }

    /// Runs it to its end or its next pause. It goes on if this future is dropped.
    pub async fn run(self) -> Result<Outcome> {
        let task = self.run.runtime.clone().spawn(self.run.finish());
        task.await.unwrap_or_else(|_| Err(Error::internal("a generation panicked")))
    }

    /// Runs it and answers with server-sent events. `then` gets the outcome before the last frame is sent.
    pub fn stream<F>(mut self, then: impl FnOnce(Result<Outcome>) -> F + Send + 'static) -> Reply
    where
        F: Future<Output = Result<Outcome>> + Send + 'static,
    {
        // Unbounded, so that a slow client does not hold the generation up. The limits on answers bound it.
        let (tell, mut told) = mpsc::unbounded_channel();
        self.run.progress = Some(tell);
        let ended = self.run.runtime.clone().spawn(async move { then(self.run().await).await });
        let during = stream::poll_fn(move |context| told.poll_recv(context))
            .map(|progress| frame(progress).to_string());
        let last = stream::once(async move {
            stream::iter(last_frames(
                ended.await.unwrap_or_else(|_| Err(Error::internal("a generation panicked"))),
            ))
        });
        Reply::Events(during.chain(last.flatten()).boxed())
    }
}

/// The server-sent event for one piece of progress.
fn frame(progress: Progress) -> Json {
    match progress {
        Progress::Text(text) => json!({ "choices": [{ "delta": { "content": text } }] }),
        Progress::Call(call) => json!({ "choices": [], "tool_call": call }),
        Progress::Result { call, output } => {
            json!({ "choices": [], "tool_result": { "id": call.id, "tool_name": call.tool_name, "output": output } })
        }
    }
}

/// The events that end a stream: a summary and `[DONE]`, or the error.
fn last_frames(ended: Result<Outcome>) -> Vec<String> {
    match ended {
        Ok(outcome) => {
            let mut generation = json!({
                "id": outcome.generation_id,
                "trace_id": outcome.trace_id,
                "status": outcome.status(),
                "stop_reason": Some(&outcome.stop_reason).filter(|reason| !reason.is_empty()),
                "required_action": outcome.required_action(),
            });
            outcome.annotate(&mut generation);
            vec![json!({ "choices": [], "generation": generation }).to_string(), "[DONE]".to_owned()]
        }
        Err(error) => {
            let shown = error.to_json();
            vec![
                json!({ "error": shown["message"], "code": shown["code"], "meta": shown["meta"] })
                    .to_string(),
            ]
        }
    }
}

/// Resolves the models that a generation calls: the agent's, or the one that the request names.
async fn models_of(runtime: &Runtime, agent: &Agent, settings: &Settings) -> Result<Models> {
    let binding = agent.binding(settings.model.as_ref());
    Models::from_binding(runtime, &settings.attribution.caller.project, &binding).await
}

/// Validates a request for a new generation. Returns its loop and its initial records, without writing them.
async fn prepare(
    runtime: &Runtime,
    caller: &Caller,
    record: &Record,
    request: Request,
) -> Result<(Run, Opening)> {
    if caller.lineage.depth_left == Some(0) {
        return Err(too_deep());
    }
    if request.messages.is_empty() {
        return Err(Error::invalid("There is no message to answer"));
    }
    // During a canary release, the same end user or session always gets the same version.
    let subject = request.actor_id.as_deref().or(request.session_id.as_deref());
    let Versions { version: current, active_release } = record.system_part()?;
    let version = request.agent_version.or_else(|| Some(active_release?.pick(&record.id, subject)));
    let agent_version = version.or(current).unwrap_or(1);
    let opened = match version {
        Some(version) => runtime.open_version(record, version).await?,
        None => runtime.open(record)?,
    };
    let agent = Agent::from_record(record, opened)?;
    let schema = request.output_schema.as_ref().or(agent.properties().output_schema.as_ref());
    if let Some(schema) = schema.filter(|schema| !schema.is_null()) {
        answer::read_schema(schema)?;
        if request.stream {
            let message = "An agent with an `output_schema` cannot stream. Leave `stream` out.";
            return Err(Error::new(Code::OutputSchemaStreamingUnsupported, message));
        }
    }
    let generation_id = new_id("gen");
    let trace_id = request.trace_id.unwrap_or_else(|| new_id("trace"));
    let attribution = Attribution {
        agent_id: Some(record.id.clone()),
        generation_id: Some(generation_id.clone()),
        trace_id: Some(trace_id.clone()),
        session_id: request.session_id,
        actor_id: request.actor_id,
        action_id: request.action_id,
        ..Attribution::new(caller, &record.project)
    };
    let settings = Settings {
        attribution,
        tool_context: caller.tool_context.clone(),
        more_instructions: request.more_instructions,
        model: request.model,
        output_schema: request.output_schema,
        knowledge_config: request.knowledge_config,
        guardrail_context: request.guardrail_context,
        extract: request.extract,
        conversation_id: request.conversation_id,
    };
    let models = models_of(runtime, &agent, &settings).await?;
    // Fails if a quota is exhausted.
    usage::admit(runtime, &settings.attribution).await?;
    let state = state::State {
        idempotency_key: request.idempotency_key.unwrap_or_else(|| generation_id.clone()),
        generation_id,
        trace_id,
        agent_version,
        settings,
        knowledge: None,
        input: request.messages,
        steps: Vec::new(),
        held: Vec::new(),
        follows: None,
        told: None,
        follow_ups_left: agent.follow_ups(),
        routing: Json::Null,
    };
    let opening = Opening::new(caller, &state, &request.metadata);
    Ok((Run { cancel: request.cancel, ..run_of(runtime, caller.clone(), agent, models, state)? }, opening))
}

/// Builds the loop for a state, and reserves a generation slot for it.
fn run_of(
    runtime: &Runtime,
    caller: Caller,
    agent: Agent,
    models: Models,
    state: state::State,
) -> Result<Run> {
    Ok(Run {
        runtime: runtime.handle(),
        caller,
        agent,
        models,
        state,
        submitted: Vec::new(),
        pending: Vec::new(),
        cancel: None,
        progress: None,
        unsaved: Vec::new(),
        finished: parking_lot::Mutex::default(),
        unfulfilled: None,
        warnings: Vec::new(),
        _place: acquire_slot(runtime)?,
    })
}

/// Checks depth, settings and quotas, and writes the generation's record. The caller checks the permission.
pub async fn begin(
    runtime: &Runtime,
    caller: &Caller,
    agent: &Record,
    mut request: Request,
) -> Result<Started> {
    let permit = request.permit.take();
    let (run, opening) = Box::pin(prepare(runtime, caller, agent, request)).await?;
    let opened = runtime.write(move |tx| {
        permit.map_or(Ok(()), |permit| tx.audit(permit))?;
        // `true`: this generation replaces the one whose reply its session expects.
        opening.write(tx, true)
    });
    opened.await?;
    Ok(Started::from_run(run))
}

/// [`begin`], then [`Started::run`].
pub async fn generate(
    runtime: &Runtime,
    caller: &Caller,
    agent: &Record,
    request: Request,
) -> Result<Outcome> {
    begin(runtime, caller, agent, request).await?.run().await
}

/// Resumes a paused generation with the `tool_outputs` of a request. The permission must be checked beforehand. The
/// generation continues with this caller's permissions, and keeps its tool context only if the same caller started it.
pub async fn resume(
    runtime: &Runtime,
    caller: &Caller,
    generation: &Record,
    tool_outputs: &Json,
) -> Result<Started> {
    let sealed = Origin::from_generation(generation)?.paused.ok_or_else(|| store::not_paused(generation))?;
    let mut state: state::State = serde_json::from_value(runtime.unseal(&generation.id, &sealed)?)
        .map_err(|_| Error::internal("the state of a paused generation cannot be read"))?;
    let submitted = messages::read_outputs(tool_outputs, &state.unanswered())?;
    let Settings { attribution, tool_context, .. } = &mut state.settings;
    if attribution.caller.actor != *caller.actor() {
        attribution.caller.actor = caller.actor().clone();
        tool_context.clear();
    }
    tool_context.extend(caller.tool_context.clone());
    // The restricting policies of both callers apply, and the lower of their depth limits.
    let lineage = &mut attribution.caller.lineage;
    lineage.policy_ids.extend(caller.lineage.policy_ids.iter().cloned());
    lineage.policy_ids.sort_unstable();
    lineage.policy_ids.dedup();
    lineage.depth_left = lineage.depth_left.into_iter().chain(caller.lineage.depth_left).min();
    let caller = Caller { lineage: lineage.clone(), tool_context: tool_context.clone(), ..caller.clone() };
    let agent_id = state.settings.attribution.agent_id.as_deref().unwrap_or_default();
    let record = runtime.get(&generation.project, "agent", agent_id).await?;
    // Continue with the version that started the generation, even if the agent has changed since.
    let agent = Agent::from_record(&record, runtime.open_version(&record, state.agent_version).await?)?;
    let models = models_of(runtime, &agent, &state.settings).await?;
    usage::admit(runtime, &state.settings.attribution).await?;
    let run = Run { submitted, ..run_of(runtime, caller, agent, models, state)? };
    let generation = generation.clone();
    let unfinished = run.unfinished();
    let reopened = runtime.write(move |tx| {
        store::reopen(tx, &generation)?;
        unfinished.map_or(Ok(()), |unfinished| unfinished.write(tx))
    });
    reopened.await?;
    Ok(Started::from_run(run))
}

/// The decision on a call that waited for an approval.
pub(crate) enum Decided {
    /// It runs, with these arguments.
    Run(Json),
    /// It does not, and the model is told this.
    Tell(String),
}

/// Starts the generation that follows a decision on an approval, as the original caller. `settle` stores the decision:
/// it gets the new generation's id, and runs in the transaction that creates it.
pub(crate) async fn follow_up(
    runtime: &Runtime,
    FollowUp { settings, mut history, held, follow_ups_left }: FollowUp,
    decided: Decided,
    settle: impl FnOnce(&mut Tx<'_>, &str) -> Result<Record> + Send + 'static,
) -> Result<Record> {
    let attribution = settings.attribution;
    let mut caller =
        Caller { tool_context: settings.tool_context, ..runtime.restore(&attribution.caller).await? };
    // The follow-up is recorded as a child of the generation that made the call.
    caller.lineage.generation_id = attribution.generation_id;
    caller.lineage.root_trace_id = caller.lineage.root_trace_id.take().or(attribution.trace_id.clone());
    caller.lineage.parent_trace_id = attribution.trace_id;
    let agent_id = attribution.agent_id.unwrap_or_default();
    let agent = runtime.get(&attribution.caller.project, "agent", &agent_id).await?;
    let mut steps = Vec::new();
    let told = match decided {
        Decided::Tell(text) => Some(text),
        Decided::Run(args) => {
            let tool_name = held.call.tool_name.clone();
            let approval = &held.approval_id;
            let note = format!("The call of `{tool_name}` that waited for approval {approval} was approved.");
            // The approved call is the first step, so it runs without asking the model.
            steps.push(Step {
                approved: true,
                ..Step::of_call(ToolCall { id: new_id("call"), tool_name, args })
            });
            // Some providers reject a tool call directly after an assistant turn, so a user message goes between them.
            matches!(history.last(), Some(Message::Assistant { .. })).then_some(note)
        }
    };
    history.extend(told.iter().map(Message::user));
    let request = Request {
        messages: history,
        more_instructions: settings.more_instructions,
        model: settings.model,
        output_schema: settings.output_schema,
        knowledge_config: settings.knowledge_config,
        guardrail_context: settings.guardrail_context,
        session_id: attribution.session_id,
        actor_id: attribution.actor_id,
        action_id: attribution.action_id,
        extract: settings.extract,
        conversation_id: settings.conversation_id,
        idempotency_key: Some(held.approval_id.clone()),
        ..Request::default()
    };
    let (mut run, mut opening) = Box::pin(prepare(runtime, &caller, &agent, request)).await?;
    if !steps.is_empty() {
        opening.approved_by(&held.approval_id);
    }
    run.state = state::State { steps, follows: Some(held), told, follow_ups_left, ..run.state };
    let id = run.state.generation_id.clone();
    // `false`: a follow-up does not replace the generation whose reply the session expects.
    let settled = runtime.write(move |tx| opening.write(tx, false).and_then(|()| settle(tx, &id))).await?;
    Started::from_run(run).detach();
    Ok(settled)
}

/// Fails the generations of dead processes, at a fixed interval. Never returns.
pub(crate) async fn serve(runtime: &Runtime) {
    loop {
        if let Err(error) = fail_abandoned(runtime, runtime.now()).await {
            tracing::warn!(%error, "cannot look for interrupted generations");
        }
        tokio::time::sleep(SWEEP_INTERVAL).await;
    }
}
