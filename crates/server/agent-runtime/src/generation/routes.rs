//! The routes that start a generation, or resume one with the results of client tools.

use super::{DEPTH, Origin, Request, Started, begin, context_size, read_messages, resume, store, tree};
use crate::route::{Call, Reply, Route};
use crate::tools::context;
use crate::{Caller, Error, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::Json;
use serde::Deserialize;
use serde_json::{Map, json};
use std::sync::Arc;

const GENERATE: &str = "agents:CreateAgentGeneration";
const STREAM: (&str, &str, &str) = ("stream", "boolean", "Whether to answer with server-sent events.");

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::new(
            Method::POST,
            "/agents/{agent_id}/generate",
            "createAgentGeneration",
            "Ask an agent",
            generate,
        )
        .permission(GENERATE)
        .query("wait", "boolean", "Whether to wait for the answer.")
        .body(&[
            (
                "messages*",
                "array",
                "The conversation: objects with `role` (`user` or `assistant`) and `content`.",
            ),
            STREAM,
            ("tool_context", "object", "Values that tools are sent as `X-Soat-Context-<key>` headers."),
            ("max_call_depth", "integer", "How many levels of agents may run, this one included: 1 to 10."),
            ("trace_id", "string", "The id for the new trace."),
            ("parent_trace_id", "string", "The trace to put the new one below."),
            ("root_trace_id", "string", "The root of that trace's tree."),
            ("knowledge_config", "object", "Memories and documents to search beside the agent's."),
            ("guardrail_context", "object", "What guardrails read as `context`."),
            ("metadata", "object", "Anything to keep on the generation."),
            ("action_id", "string", "A label to group usage by."),
            ("extract", "boolean", "Whether to extract facts for the agent's memory afterwards."),
        ])
        .answers(200)
        .answers(202)
        .refuses(&[409, 422, 429, 501, 502])
        .patient(),
        Route::new(
            Method::POST,
            "/agents/{agent_id}/generate/{generation_id}/tool-outputs",
            "submitAgentToolOutputs",
            "Continue a generation with the results of client tools",
            submit,
        )
        .permission(GENERATE)
        .body(&[("tool_outputs*", "array", "One `{tool_call_id, output}` for each pending call."), STREAM])
        .answers(200)
        .refuses(&[409, 429, 502])
        .patient(),
        tree::route(),
    ]
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Body {
    messages: Json,
    stream: bool,
    tool_context: Json,
    max_call_depth: Option<u32>,
    trace_id: Option<String>,
    parent_trace_id: Option<String>,
    root_trace_id: Option<String>,
    knowledge_config: Option<Map<String, Json>>,
    guardrail_context: Option<Map<String, Json>>,
    metadata: Option<Map<String, Json>>,
    action_id: Option<String>,
    extract: Option<bool>,
}

/// Validates a trace id that the client has chosen.
fn trace_id(id: Option<String>) -> Result<Option<String>> {
    let is_name = |name: &str| {
        (1..=64).contains(&name.len())
            && name.bytes().all(|c| c.is_ascii_alphanumeric() || b"_-".contains(&c))
    };
    if id.as_deref().is_some_and(|id| !id.strip_prefix("trace_").is_some_and(is_name)) {
        return Err(Error::invalid("`trace_id` must be `trace_` and 1 to 64 letters, digits, `_` or `-`"));
    }
    Ok(id)
}

/// Sets the caller's remaining call depth and parent trace from the request. A request from a tool keeps the parent
/// trace that it inherited.
async fn apply_lineage(runtime: &Runtime, body: &Body, agent: &Record, caller: &mut Caller) -> Result<()> {
    let depth = body.max_call_depth.unwrap_or(DEPTH);
    if depth > DEPTH {
        return Err(Error::invalid(format!("`max_call_depth` can be {DEPTH} at most")));
    }
    caller.lineage.depth_left = Some(caller.lineage.depth_left.map_or(depth, |left| left.min(depth)));
    let root = body.root_trace_id.as_deref();
    let parent = body.parent_trace_id.as_deref().or(root);
    if caller.lineage.parent_trace_id.is_some() {
        return Ok(());
    }
    let Some(parent) = parent else { return Ok(()) };
    let parent = runtime.get(&agent.project, "trace", parent).await?;
    let actual = tree::root_of(&parent)?;
    if root.is_some_and(|root| root != actual) {
        return Err(Error::invalid(format!(
            "`root_trace_id` must be '{actual}', the root of the parent's tree"
        )));
    }
    caller.lineage.root_trace_id = Some(actual);
    caller.lineage.parent_trace_id = Some(parent.id.clone());
    Ok(())
}

/// Handles `POST /agents/{id}/generate`. Without `wait` or `stream`, it responds with 202 and runs in the background.
async fn generate(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (mut caller, agent, permit) = call.authorise(&runtime, GENERATE, "agent").await?;
    let body: Body = call.body()?;
    context::refuse_reserved(&body.tool_context)?;
    caller.add_tool_context(&body.tool_context)?;
    apply_lineage(&runtime, &body, &agent, &mut caller).await?;
    let wait = call.flag("wait")?;
    let stream = body.stream;
    let mut request = Request {
        knowledge_config: json!(body.knowledge_config),
        guardrail_context: json!(body.guardrail_context),
        metadata: json!(body.metadata),
        trace_id: trace_id(body.trace_id)?,
        action_id: body.action_id,
        extract: body.extract,
        stream,
        permit: Some(permit),
        // Last, since it may call tools.
        messages: read_messages(&runtime, &caller, &agent.project, &body.messages).await?,
        ..Request::default()
    };
    // Keep only the last `max_context_messages` messages.
    if let Some(most) = context_size(&agent) {
        request.messages.drain(..request.messages.len().saturating_sub(most));
    }
    let started = begin(&runtime, &caller, &agent, request).await?;
    if wait || stream {
        return answer(started, stream).await;
    }
    let accepted =
        json!({ "status": "accepted", "generation_id": started.generation_id, "trace_id": started.trace_id });
    started.detach();
    Ok(Reply::Json(202, accepted))
}

/// Runs a generation, and responds with a stream or with its outcome.
async fn answer(started: Started, stream: bool) -> Result<Reply> {
    if stream {
        return Ok(started.stream(std::future::ready));
    }
    Ok(Reply::Json(200, started.run().await?.to_json()))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Submitted {
    tool_outputs: Json,
    stream: bool,
}

/// Handles the `tool-outputs` route: resumes a paused generation of the agent.
async fn submit(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (caller, agent, permit) = call.authorise(&runtime, GENERATE, "agent").await?;
    let generation = runtime.find(&agent.project, store::GENERATION, call.id(1)).await?;
    let generation = generation.filter(|generation| {
        Origin::from_generation(generation).is_ok_and(|origin| origin.agent_id == agent.id)
    });
    let generation = generation.ok_or_else(|| Error::not_found(store::GENERATION, call.id(1)))?;
    // A generation that a session started must be resumed through the session's route. A follow-up may use either.
    if let Origin { session_id: Some(session), initiator_generation_id: None, .. } =
        Origin::from_generation(&generation)?
    {
        let message =
            format!("The generation belongs to session '{session}'. Use `submit-session-tool-outputs`.");
        return Err(Error::invalid(message));
    }
    let Submitted { tool_outputs, stream } = call.body()?;
    runtime.audit(permit).await?;
    answer(resume(&runtime, &caller, &generation, &tool_outputs).await?, stream).await
}
