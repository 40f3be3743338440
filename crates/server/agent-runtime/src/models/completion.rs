//! Turns a provider's decoded response (a draft) into a [`Completion`]. No I/O.

use super::protocols::Draft;
use super::reasoning::Block;
use super::request::Request;
use super::settings::Api;
use super::transcript::Ids;
use super::{Completion, Finish, Message, Reasoning, ToolCall, as_text};
use crate::egress::{self, cleaned};
use formwork_model::Json;
use formwork_platform::records::new_id;
use formwork_secret::Redactor;
use serde_json::json;
use std::collections::HashSet;

/// How deeply a provider's own data may be nested, to be stored inside a message.
const DEEPEST: usize = 16;

/// Builds the completion: redacts secrets, gives each tool call an id that `earlier` does not have, and corrects the
/// finish reason.
pub(super) fn from_draft(
    draft: Draft,
    request: &Request<'_>,
    earlier: &[Message],
    secrets: &Redactor,
) -> Completion {
    let Draft { mut blocks, finish, tokens } = draft;
    let calls = earlier.iter().flat_map(|message| match message {
        Message::Assistant { tool_calls, .. } => tool_calls.as_slice(),
        _ => &[],
    });
    let mut used: HashSet<String> = calls.map(|call| call.id.clone()).collect();
    let mut content = String::new();
    let mut tool_calls = Vec::new();
    for block in &mut blocks {
        // Collect the text and the calls. `opaque` is the provider's own data in the block, which is sent back later.
        let opaque = match block {
            Block::Thought(data) => data,
            Block::Text { text, extra } => {
                content.push_str(text);
                extra
            }
            Block::Call { id, name, arguments, extra } => {
                *id = cleaned(secrets, id);
                if id.is_empty() || !used.insert(id.clone()) {
                    *id = new_id("call");
                }
                let is_empty = matches!(arguments.trim(), "" | "null");
                let mut args = if is_empty { json!({}) } else { egress::json_or_text(arguments) };
                egress::redact(secrets, &mut args);
                tool_calls.push(ToolCall { id: id.clone(), tool_name: cleaned(secrets, name), args });
                extra
            }
        };
        egress::redact(secrets, opaque);
        if formwork_model::depth(opaque) > DEEPEST {
            *opaque = Json::Null;
        }
    }
    blocks.retain(|block| *block != Block::Thought(Json::Null));
    // Keep the reasoning if it has provider data, or if a call has an unusual id: only the reasoning shows later that
    // the id came from this model.
    let mut is_needed = blocks.iter().any(|block| !block.opaque().is_null())
        || tool_calls.iter().any(|call| !Ids::Plain.take(&call.id));
    // The output schema was sent as a forced tool, so that call's arguments are the answer.
    if request.answers_by_tool
        && let Some(answer) = std::mem::take(&mut tool_calls).first()
    {
        content = as_text(&answer.args);
        is_needed = false;
    }
    // llama-server reports every response as completed, and some servers report `tool_calls` for any answer with calls.
    // Truncation is then detected from the token count.
    let may_hide_limit =
        request.api == Api::Responses || (request.api == Api::ChatCompletions && !tool_calls.is_empty());
    let finish_reason = match finish {
        _ if may_hide_limit && request.options.max_tokens == Some(tokens.output_tokens) => Finish::Length,
        Finish::Stop if !tool_calls.is_empty() => Finish::ToolCalls,
        Finish::ToolCalls if tool_calls.is_empty() => Finish::Stop,
        finish => finish,
    };
    if matches!(finish_reason, Finish::Length | Finish::ContentFilter) {
        // Arguments that were cut off can still be valid JSON.
        tool_calls.clear();
    }
    Completion {
        content: cleaned(secrets, &content),
        tool_calls,
        reasoning: is_needed.then(|| Reasoning::new(request.origin.clone(), blocks)),
        finish_reason,
        model: request.settings.model.clone(),
        tokens,
    }
}
