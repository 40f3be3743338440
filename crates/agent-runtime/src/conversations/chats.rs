//! Chat completions: one call of a model without tools, in OpenAI's shape.

use super::STREAM;
use crate::models::{self, Binding, Completion, Prompt};
use crate::route::{Call, Reply, Route};
use crate::usage::{self, Attribution};
use crate::{Error, Result, Runtime, generation};
use formwork_http::Method;
use formwork_model::Json;
use futures_util::StreamExt as _;
use serde_json::json;
use std::sync::Arc;
use tokio::sync::mpsc;

const COMPLETE: &str = "chats:CreateChatCompletion";

async fn complete(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let (target, mut binding) =
        match (call.field::<String>("chat_id")?, call.field::<String>("ai_provider_id")?) {
            (Some(id), None) => {
                let chat = runtime.named(&caller, "chat", &id).await?;
                let binding = Binding::of(&chat.doc["properties"]);
                (chat, binding)
            }
            (None, Some(id)) => {
                let provider = runtime.named(&caller, "ai_provider", &id).await?;
                (provider, Binding { ai_provider_id: Some(id), ..Binding::default() })
            }
            _ => return Err(Error::invalid("Give either `chat_id` or `ai_provider_id`")),
        };
    let permit = if target.type_name == "chat" {
        runtime.authorise(&caller, COMPLETE, &target).await?
    } else {
        runtime.authorise_any(&caller, COMPLETE, &target.project, "chat").await?
    };
    binding.model = call.field("model")?.or(binding.model);
    let stored = runtime.open(&target)?.expose()["instructions"].as_str().map(str::to_owned);
    let prompt = Prompt {
        instructions: call.field("instructions")?.or(stored),
        messages: generation::read_messages(
            &runtime,
            &caller,
            &target.project,
            &with_documents(call.json("messages")),
        )
        .await?,
        ..Prompt::default()
    };
    let streams = call.field("stream")? == Some(true);
    runtime.write(move |tx| tx.audit(permit)).await?;
    let attribution = Attribution::new(&caller, &target.project);
    if streams {
        // A refusal is plain JSON, so it must come before the stream opens.
        usage::admit(&runtime, &attribution).await?;
        return Ok(stream(&runtime, attribution, binding, prompt));
    }
    let Completion { content, finish_reason, model, tokens, .. } =
        models::complete(&runtime, &attribution, &binding, &prompt, None).await?;
    let input = tokens.input_tokens.saturating_add(tokens.cached_tokens);
    let answer = json!({
        "object": "chat.completion",
        "model": model,
        "choices": [{ "index": 0, "message": { "role": "assistant", "content": content }, "finish_reason": finish_reason }],
        "usage": {
            "prompt_tokens": input, "completion_tokens": tokens.output_tokens,
            "total_tokens": input.saturating_add(tokens.output_tokens),
        },
    });
    Ok(Reply::Json(200, answer))
}

/// The messages with each `document_id` spelled as the content of a generation's message is.
fn with_documents(messages: &Json) -> Json {
    let mut messages = messages.clone();
    for message in messages.as_array_mut().into_iter().flatten().filter_map(Json::as_object_mut) {
        if !message.contains_key("content")
            && let Some(id) = message.shift_remove("document_id")
        {
            message.insert("content".to_owned(), json!({ "type": "document", "document_id": id }));
        }
    }
    messages
}

fn stream(runtime: &Runtime, attribution: Attribution, binding: Binding, prompt: Prompt) -> Reply {
    // The limit on a provider's response bounds what can pile up here.
    let (frames, mut arriving) = mpsc::unbounded_channel();
    let handle = runtime.handle();
    runtime.spawn(async move {
        // A client that has gone stops nothing: the call is paid for, and must be recorded.
        let send = |frame: String| drop(frames.send(frame));
        let on_text = |text: &str| {
            send(json!({ "choices": [{ "index": 0, "delta": { "content": text } }] }).to_string());
        };
        match models::complete(&handle, &attribution, &binding, &prompt, Some(&on_text)).await {
            Ok(done) => {
                send(
                    json!({ "choices": [{ "index": 0, "delta": {}, "finish_reason": done.finish_reason }] })
                        .to_string(),
                );
                send("[DONE]".to_owned());
            }
            Err(error) => {
                send(json!({ "error": error.to_json()["message"], "code": error.code }).to_string());
            }
        }
    });
    Reply::Events(futures_util::stream::poll_fn(move |context| arriving.poll_recv(context)).boxed())
}

pub(super) fn route() -> Route {
    Route::new(
        Method::POST,
        "/chat/completions",
        "createChatCompletion",
        "Ask a model, without tools",
        complete,
    )
    .permission(COMPLETE)
    .body(&[
        ("chat_id", "string", "The chat whose provider, model and instructions are used."),
        ("ai_provider_id", "string", "The provider; excludes `chat_id`."),
        ("messages*", "array", "Objects with `role`, and `content` or `document_id`."),
        ("model", "string", "Another model of the provider."),
        ("instructions", "string", "The system text, instead of the chat's."),
        STREAM,
    ])
    .answers(200)
    .refuses(&[409, 429, 502])
    .patient()
}
