//! Chat completions: one call of a model, as OpenAI's clients make it. Formwork runs none of its tools.

mod answer;
mod request;

use super::STREAM;
use crate::models::{Binding, Models, Prompt};
use crate::route::{Call, Reply, Route};
use crate::usage::{self, Attribution};
use crate::{Caller, Error, Permit, Record, Result, Runtime};
use answer::Envelope;
use formwork_http::Method;
use futures_util::StreamExt as _;
use request::Body;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use tokio::sync::mpsc;

const COMPLETE: &str = "chats:CreateChatCompletion";
const TARGET_HINT: &str = "Give either `chat_id` or `ai_provider_id`, or one of these ids as `model`";
/// How many of a project's providers are searched for a model.
const MOST_PROVIDERS: usize = 500;

/// The properties of a chat or a provider that a completion needs.
#[derive(Deserialize)]
struct ChatSettings {
    ai_provider_id: Option<String>,
    model: Option<String>,
    instructions: Option<String>,
    default_model: Option<String>,
}

/// Finds and authorises the chat or provider that a request addresses. Also returns the model that the request names.
async fn target(runtime: &Runtime, caller: &Caller, body: &Body) -> Result<(Record, Permit, Option<String>)> {
    let model = body.model.as_deref();
    // OpenAI's clients must send a `model`, so it can be an id, with the provider's model after a slash.
    let (head, tail) =
        model.and_then(|model| model.split_once('/')).map_or((model, None), |(a, b)| (Some(a), Some(b)));
    let (type_name, id) = match (body.chat_id.as_deref(), body.ai_provider_id.as_deref(), head) {
        (Some(_), Some(_), _) | (None, None, None) => return Err(Error::invalid(TARGET_HINT)),
        (Some(id), None, _) => ("chat", id),
        (None, Some(id), _) => ("ai_provider", id),
        (None, None, Some(id)) if id.starts_with("chat_") => ("chat", id),
        (None, None, Some(id)) if id.starts_with("aip_") => ("ai_provider", id),
        (None, None, Some(_)) => return provider_of(runtime, caller, body.model.clone()).await,
    };
    let record = runtime.named(caller, type_name, id).await?;
    let permit = if type_name == "chat" {
        runtime.authorise(caller, COMPLETE, &record).await?
    } else {
        runtime.authorise_any(caller, COMPLETE, &record.project, "chat").await?
    };
    // If `model` supplied the id, only the part after the slash names a model.
    Ok((record, permit, if head == Some(id) { tail } else { model }.map(str::to_owned)))
}

/// The only provider of the caller's project, or else the only one whose default is this model.
async fn provider_of(
    runtime: &Runtime,
    caller: &Caller,
    model: Option<String>,
) -> Result<(Record, Permit, Option<String>)> {
    let project = caller.project(None).map_err(|_| Error::invalid(TARGET_HINT))?;
    let permit = runtime.authorise_any(caller, COMPLETE, &project, "chat").await?;
    let mut providers = runtime.list(&project, "ai_provider", None, MOST_PROVIDERS).await?;
    if providers.len() > 1 {
        providers.retain(|provider| {
            runtime.open_as::<ChatSettings>(provider).is_ok_and(|stored| stored.default_model == model)
        });
    }
    let [provider] = <[Record; 1]>::try_from(providers).map_err(|_| {
        Error::invalid(format!("No single AI provider of the project has this `model`. {TARGET_HINT}"))
    })?;
    Ok((provider, permit, model))
}

/// Handles `POST /chat/completions`.
async fn complete(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let body = call.body::<Body>()?;
    let (target, permit, model) = Box::pin(target(&runtime, &caller, &body)).await?;
    let stored: ChatSettings = runtime.open_as(&target)?;
    let ai_provider_id =
        if target.type_name == "chat" { stored.ai_provider_id } else { Some(target.id.clone()) };
    let binding = Binding { ai_provider_id, model_route_id: None, model: model.or(stored.model) };
    let streams = body.stream;
    let include_usage =
        body.stream_options.as_ref().is_some_and(|options| options.include_usage == Some(true));
    let models = Models::from_binding(&runtime, &target.project, &binding).await?;
    let prompt = Box::pin(body.prompt(&runtime, &caller, &target.project, stored.instructions)).await?;
    runtime.audit(permit).await?;
    let attribution = Attribution::new(&caller, &target.project);
    // Check the quotas before a stream opens, because a refusal is a plain JSON response.
    usage::admit(&runtime, &attribution).await?;
    let envelope = Envelope::new(&runtime, target.project, models.first_model());
    if streams {
        return Ok(stream(&runtime, attribution, models, prompt, envelope, include_usage));
    }
    let completion = models.complete(&runtime, &attribution, &prompt, None).await?;
    answer::check(&completion, &prompt)?;
    Ok(Reply::Json(200, envelope.whole(&runtime, &completion)))
}

/// Calls the model in the background, and responds with its answer as server-sent events.
fn stream(
    runtime: &Runtime,
    attribution: Attribution,
    models: Models,
    prompt: Prompt,
    envelope: Envelope,
    include_usage: bool,
) -> Reply {
    // The limit on a provider's response bounds what can pile up here.
    let (frames, mut arriving) = mpsc::unbounded_channel();
    let handle = runtime.handle();
    runtime.spawn(async move {
        // A disconnected client does not cancel the call: it is billed anyway, so its usage must be recorded.
        let send = |frame: String| drop(frames.send(frame));
        let on_text = |text: &str| send(envelope.text(text).to_string());
        let done = models.complete(&handle, &attribution, &prompt, Some(&on_text)).await;
        match done.and_then(|done| answer::check(&done, &prompt).map(|()| done)) {
            Ok(done) => {
                for chunk in envelope.ending(&handle, &done, include_usage) {
                    send(chunk.to_string());
                }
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
    let ignored = "Accepted for OpenAI's clients, and not used.";
    Route::new(
        Method::POST,
        "/chat/completions",
        "createChatCompletion",
        "Ask a model once, in OpenAI's format",
        complete,
    )
    .permission(COMPLETE)
    .body(&[
        ("chat_id", "string", "The chat whose provider, model and instructions are used."),
        ("ai_provider_id", "string", "The provider; excludes `chat_id`."),
        ("messages*", "array", "Objects with `role`, and `content` or `document_id`."),
        ("model", "string", "Another model of the provider, or the id of a chat or provider."),
        ("instructions", "string", "The system text, instead of the chat's."),
        STREAM,
        ("stream_options", "object", "With `include_usage`, the stream ends with the usage."),
        ("temperature", "number", "How freely the model writes."),
        ("top_p", "number", "The share of probability that the model samples from."),
        ("max_completion_tokens", "integer", "The most tokens of the answer."),
        ("max_tokens", "integer", "The older name of `max_completion_tokens`."),
        ("stop", "any", "A string or strings before which the answer ends."),
        ("seed", "integer", "Makes sampling repeatable, if the provider can."),
        ("presence_penalty", "number", "Discourages tokens that have appeared."),
        ("frequency_penalty", "number", "Discourages tokens by how often they have appeared."),
        ("reasoning_effort", "string", "How much the model reasons."),
        ("response_format", "object", "Asks for JSON: `json_object` or `json_schema`."),
        ("tools", "array", "Functions that the model may call. The client runs them."),
        ("tool_choice", "any", "`auto`, `none`, `required`, or one function."),
        ("parallel_tool_calls", "boolean", "Whether one answer may have several calls."),
        ("n", "integer", "The number of answers; must be 1."),
        ("logprobs", "boolean", "Must be false."),
        ("user", "string", ignored),
        ("safety_identifier", "string", ignored),
        ("prompt_cache_key", "string", ignored),
        ("metadata", "object", ignored),
        ("store", "boolean", ignored),
    ])
    .answers(200)
    .refuses(&[409, 429, 502])
    .patient()
}
