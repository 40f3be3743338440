//! The routes that make an agent generate.

use super::{DEPTH, Request, Started, begin, read_messages, resume, store, tree};
use crate::route::{Call, Reply, Route};
use crate::tools::context;
use crate::{Caller, Error, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::Json;
use serde_json::json;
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

/// A field that is an object, or null.
fn object(call: &Call, name: &str) -> Result<Json> {
    Ok(call.field::<serde_json::Map<String, Json>>(name)?.map(Json::Object).unwrap_or_default())
}

fn trace_id(call: &Call) -> Result<Option<String>> {
    let id = call.field::<String>("trace_id")?;
    let is_name = |name: &str| {
        (1..=64).contains(&name.len())
            && name.bytes().all(|c| c.is_ascii_alphanumeric() || b"_-".contains(&c))
    };
    if id.as_deref().is_some_and(|id| !id.strip_prefix("trace_").is_some_and(is_name)) {
        return Err(Error::invalid("`trace_id` must be `trace_` and 1 to 64 letters, digits, `_` or `-`"));
    }
    Ok(id)
}

/// Applies what a request says of its depth and its place in a tree. A request from a tool inherits its place.
async fn descend(runtime: &Runtime, call: &Call, agent: &Record, caller: &mut Caller) -> Result<()> {
    let depth = call.field::<u32>("max_call_depth")?.unwrap_or(DEPTH);
    if depth > DEPTH {
        return Err(Error::invalid(format!("`max_call_depth` can be {DEPTH} at most")));
    }
    caller.lineage.depth_left = Some(caller.lineage.depth_left.map_or(depth, |left| left.min(depth)));
    let root = call.field::<String>("root_trace_id")?;
    let parent = call.field::<String>("parent_trace_id")?.or(root.clone());
    let Some(parent) = parent.filter(|_| caller.lineage.parent_trace_id.is_none()) else { return Ok(()) };
    let parent = runtime.get(&agent.project, "trace", &parent).await?;
    let actual = parent.text("root_trace_id").unwrap_or(&parent.id);
    if root.is_some_and(|root| root != actual) {
        return Err(Error::invalid(format!(
            "`root_trace_id` must be '{actual}', the root of the parent's tree"
        )));
    }
    caller.lineage.root_trace_id = Some(actual.to_owned());
    caller.lineage.parent_trace_id = Some(parent.id.clone());
    Ok(())
}

async fn generate(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut caller = call.caller()?;
    let agent = runtime.named(&caller, "agent", call.id(0)).await?;
    let permit = runtime.authorise(&caller, GENERATE, &agent).await?;
    context::refuse_reserved(call.json("tool_context"))?;
    caller.add_tool_context(call.json("tool_context"))?;
    descend(&runtime, &call, &agent, &mut caller).await?;
    let (wait, stream) = (call.flag("wait")?, call.field("stream")?.unwrap_or(false));
    let mut request = Request {
        knowledge_config: object(&call, "knowledge_config")?,
        guardrail_context: object(&call, "guardrail_context")?,
        metadata: object(&call, "metadata")?,
        trace_id: trace_id(&call)?,
        action_id: call.field("action_id")?,
        extract: call.field("extract")?,
        stream,
        permit: Some(permit),
        // Last, since it may call tools.
        messages: read_messages(&runtime, &caller, &agent.project, call.json("messages")).await?,
        ..Request::default()
    };
    if let Some(most) = agent.get("max_context_messages").as_u64().and_then(|most| usize::try_from(most).ok())
    {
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

async fn answer(started: Started, stream: bool) -> Result<Reply> {
    if stream {
        return Ok(started.stream(std::future::ready));
    }
    Ok(Reply::Json(200, started.run().await?.to_json()))
}

async fn submit(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let agent = runtime.named(&caller, "agent", call.id(0)).await?;
    let permit = runtime.authorise(&caller, GENERATE, &agent).await?;
    let generation = runtime.find(&agent.project, store::GENERATION, call.id(1)).await?;
    let generation = generation.filter(|generation| *generation.get("agent_id") == agent.id);
    let generation = generation.ok_or_else(|| Error::not_found(store::GENERATION, call.id(1)))?;
    if let Some(session) = generation.system("session_id").as_str()
        && generation.get("initiator_generation_id").is_null()
    {
        let message =
            format!("The generation belongs to session '{session}'. Use `submit-session-tool-outputs`.");
        return Err(Error::invalid(message));
    }
    let stream = call.field("stream")?.unwrap_or(false);
    runtime.write(move |tx| tx.audit(permit)).await?;
    answer(resume(&runtime, &caller, &generation, call.json("tool_outputs")).await?, stream).await
}
