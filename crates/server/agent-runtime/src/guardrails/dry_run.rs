//! The route behind `evaluate-guardrail`, which shows a guardrail's decision on a hypothetical tool call. That call
//! does not run, and no approval is created.

use super::{CallFacts, Gate, counts};
use crate::route::{Call, Reply, Route};
use crate::tools::{Arguments, Scope};
use crate::{Caller, Permit, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::Json;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;

const EVALUATE: &str = "guardrails:EvaluateGuardrail";

pub(crate) fn routes() -> Vec<Route> {
    let path = "/guardrails/{guardrail_id}/evaluate";
    let summary = "Show what a guardrail would decide";
    let route =
        Route::new(Method::POST, path, "evaluateGuardrail", summary, evaluate).permission(EVALUATE).body(&[
            ("args", "object", "The arguments of the call."),
            ("guardrail_context", "object", "What the guardrail reads as `context`."),
            ("tool_id", "string", "The tool that the guardrail reads as `runtime.tool`."),
        ]);
    vec![route.answers(200)]
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Body {
    args: Arguments,
    guardrail_context: Arguments,
    tool_id: Option<String>,
}

/// Checks that the caller may read the guardrail's data sources (usage and its context tool), because the response
/// shows their values. Returns the permit for calling the context tool, if there is one.
async fn authorise_sources(runtime: &Runtime, caller: &Caller, record: &Record) -> Result<Option<Permit>> {
    let opened = super::open(runtime, record)?;
    let project = &record.project;
    if opened.expose().variables().iter().any(|path| path.starts_with("runtime.usage")) {
        drop(runtime.authorise_any(caller, "usage:GetUsage", project, "usage").await?);
    }
    let Some(id) = &opened.expose().context_tool_id else { return Ok(None) };
    let Some(tool) = runtime.find(project, "tool", id).await? else { return Ok(None) };
    runtime.authorise(caller, "tools:CallTool", &tool).await.map(Some)
}

/// Handles `POST /guardrails/{id}/evaluate`.
async fn evaluate(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (caller, guardrail, permit) = call.authorise(&runtime, EVALUATE, "guardrail").await?;
    let Body { args, guardrail_context, tool_id } = call.body()?;
    let tool = match &tool_id {
        Some(id) => Some(runtime.readable(&caller, "tools:GetTool", "tool", id).await?),
        None => None,
    };
    let call_permit = authorise_sources(&runtime, &caller, &guardrail).await?;
    runtime
        .write(move |tx| [permit].into_iter().chain(call_permit).try_for_each(|permit| tx.audit(permit)))
        .await?;
    let gate = Gate { context: guardrail_context.into(), ..Gate::default() };
    let scope = Scope::new(&runtime, &caller, &guardrail.project, &gate);
    let name = tool.as_ref().and_then(|tool| tool.text("name"));
    // Adding 0 reads the tool call counts without changing them.
    let counts = counts::add(&scope, runtime.now(), 0).await?;
    let question = CallFacts { tool_id: tool_id.as_deref(), name, action: None, arguments: &args, counts };
    let (verdict, read) = Box::pin(question.ask(&scope, &guardrail)).await?;
    Ok(Reply::Json(
        200,
        json!({
            "kind": "guardrail_evaluation",
            "guardrail_id": guardrail.id,
            "guardrail_version": verdict.version,
            "tool": name,
            "class": verdict.ruling.class,
            "decision": verdict.decision.name(),
            "guard_result": verdict.ruling.guard_result,
            "reason": verdict.ruling.reason,
            "context_snapshot": Json::Object(read),
        }),
    ))
}
