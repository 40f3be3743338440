//! The messages and tool outputs in a request.

use crate::models::{Message, ToolCall, as_text, items};
use crate::tools::{self, Invocation};
use crate::{Caller, Error, Result, Runtime};
use formwork_model::{Json, ProjectId, WireCode};
use serde_json::json;

/// How many documents and tool outputs one request may name.
const MOST_RESOLVED: usize = 32;

/// Reads the `messages` of a request: roles `user` and `assistant`, with documents and tool outputs resolved.
pub async fn read_messages(
    runtime: &Runtime,
    caller: &Caller,
    project: &ProjectId,
    messages: &Json,
) -> Result<Vec<Message>> {
    let messages = items(messages);
    if messages.is_empty() {
        return Err(Error::invalid("`messages` must be a list of at least one `{role, content}`"));
    }
    for (index, message) in messages.iter().enumerate() {
        if message["role"] == "system" {
            let problem = "A message cannot have the role `system`. Put the system prompt in `instructions`.";
            return Err(Error::wire(WireCode::SystemMessageNotAllowed, problem));
        }
        if message["role"] != "user" && message["role"] != "assistant" {
            return Err(Error::invalid(format!("`messages[{index}].role` must be `user` or `assistant`")));
        }
    }
    if messages.iter().filter(|message| message["content"].is_object()).count() > MOST_RESOLVED {
        return Err(Error::invalid(format!(
            "`messages` can name {MOST_RESOLVED} documents and tools at most"
        )));
    }
    let mut read = Vec::new();
    for (index, message) in messages.iter().enumerate() {
        let content = match &message["content"] {
            Json::String(text) => text.clone(),
            Json::Array(parts) if parts.iter().all(|part| part["text"].is_string()) => {
                parts.iter().filter_map(|part| part["text"].as_str()).collect::<Vec<_>>().join("\n")
            }
            content => Box::pin(resolve(runtime, caller, project, content, index)).await?,
        };
        read.push(if message["role"] == "user" {
            Message::user(content)
        } else {
            Message::assistant(content)
        });
    }
    Ok(read)
}

async fn resolve(
    runtime: &Runtime,
    caller: &Caller,
    project: &ProjectId,
    content: &Json,
    index: usize,
) -> Result<String> {
    match (content["type"].as_str(), content["document_id"].as_str(), content["tool_id"].as_str()) {
        (Some("document"), Some(id), _) => {
            runtime.get(project, "document", id).await?;
            let document = runtime.control.resources().get(&caller.principal, &"document".into(), id).await?;
            let text = document["content"].as_str().map(str::to_owned);
            text.ok_or_else(|| Error::invalid(format!("The document '{id}' has no text that can be shown")))
        }
        (Some("tool_output"), _, Some(id)) => {
            if !content["output_path"].is_null() {
                return Err(Error::unsupported(
                    "`output_path` is not supported. Give the tool an `output_mapping`.",
                ));
            }
            let tool = runtime.get(project, "tool", id).await?;
            let permit = runtime.authorise(caller, "tools:CallTool", &tool).await?;
            runtime.write(move |tx| tx.audit(permit)).await?;
            let (action, input) = (content["action"].as_str().map(str::to_owned), content["input"].clone());
            let call = Invocation { action, input, idempotency_key: None };
            Ok(as_text(&tools::call(runtime, caller, &tool, call).await?))
        }
        _ => Err(Error::invalid(format!(
            "`messages[{index}].content` must be a string, `{{type: document, document_id}}` or \
             `{{type: tool_output, tool_id, input}}`"
        ))),
    }
}

/// Reads `tool_outputs`, which must answer each pending call exactly once.
pub(super) fn read_outputs(outputs: &Json, pending: &[ToolCall]) -> Result<Vec<(String, Json)>> {
    let outputs = items(outputs);
    let answer = |call: &ToolCall| {
        let given = outputs.iter().find(|output| output["tool_call_id"] == call.id)?;
        Some((call.id.clone(), given.get("output")?.clone()))
    };
    let read: Option<Vec<_>> = pending.iter().map(answer).collect();
    read.filter(|read| read.len() == outputs.len()).ok_or_else(|| {
        let ids: Vec<&str> = pending.iter().map(|call| call.id.as_str()).collect();
        let message = format!(
            "`tool_outputs` must have one `{{tool_call_id, output}}` for each of: {}",
            ids.join(", ")
        );
        Error::invalid(message).with("tool_call_ids", json!(ids))
    })
}
