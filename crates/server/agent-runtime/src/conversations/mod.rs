//! The routes that let a model reply. A conversation is a stored list of messages, a session ties one to a single
//! agent, and a chat is a stored model configuration for one-off completions.

mod chats;
mod history;
mod sessions;

pub(crate) use history::catch_up;

use crate::generation::{self, Added, Outcome, Request, Started};
use crate::route::{Call, Reply, Route};
use crate::{Error, Result, Runtime};
use formwork_http::Method;
use formwork_model::{ErrorCode, Json};
use formwork_server::Shutdown;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use std::collections::HashMap;
use std::sync::Arc;

const GENERATE: &str = "conversations:GenerateConversationMessage";
const WAIT: &str = "Wait for the reply, instead of answering 202 at once.";
const MODEL: (&str, &str, &str) = ("model", "string", "Another model of the agent's provider.");
const STREAM: (&str, &str, &str) = ("stream", "boolean", "Answer with server-sent events.");
const TOOL_CONTEXT: (&str, &str, &str) = ("tool_context", "object", "Strings that are sent to tools.");

/// This module's in-memory state.
#[derive(Debug, Default)]
pub struct State {
    /// For each session, the signal that cancels the reply that this process is preparing.
    replies: Mutex<HashMap<String, std::sync::Weak<Shutdown>>>,
}

/// The body of a request for a reply.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Body {
    agent_id: String,
    model: Option<String>,
    stream: bool,
    tool_context: Json,
}

#[derive(Deserialize)]
struct Conversation {
    status: Option<Status>,
    actor_id: Option<String>,
}

#[derive(PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Status {
    Open,
    Closed,
}

/// How a client wants a reply.
enum Delivery {
    Stream,
    Wait,
    /// In the background, with this answer at once.
    Later(Json),
}

impl Delivery {
    /// Chooses the delivery from the request. A call from a built-in tool always waits. `accepted` is the body of a
    /// 202.
    fn new(call: &Call, body: &Body, accepted: Json) -> Result<Self> {
        Ok(match (body.stream, call.flag("wait")? || call.is_from_tool()) {
            (true, _) => Self::Stream,
            (_, true) => Self::Wait,
            _ => Self::Later(accepted),
        })
    }

    fn streams(&self) -> bool {
        matches!(self, Self::Stream)
    }

    /// Runs a generation. `answer` makes the answer for a client that waits, or refuses the outcome.
    async fn run(
        self,
        runtime: &Runtime,
        started: Started,
        answer: impl FnOnce(&Outcome) -> Result<Json> + Send + 'static,
    ) -> Result<Reply> {
        match self {
            Self::Stream => Ok(started.stream(move |ended| {
                std::future::ready(ended.and_then(|outcome| answer(&outcome).map(|_| outcome)))
            })),
            Self::Wait => Ok(Reply::Json(200, answer(&started.run().await?)?)),
            Self::Later(mut accepted) => {
                accepted["generation_id"] = json!(started.generation_id);
                accepted["trace_id"] = json!(started.trace_id);
                runtime.spawn(async move {
                    if let Err(error) = started.run().await.and_then(|outcome| answer(&outcome)) {
                        tracing::info!(code = error.code, "a reply was not added to its conversation");
                    }
                });
                Ok(Reply::Json(202, accepted))
            }
        }
    }
}

/// The response fields that sessions and conversations share. Fails if the reply could not be added.
fn summary(outcome: &Outcome) -> Result<Json> {
    if outcome.pending.is_empty() && outcome.added == Added::Nothing {
        let error =
            Error::wire(ErrorCode::ResourceNotFound, "The conversation was deleted during the reply.");
        return Err(error.with("generation_id", outcome.generation_id.as_str()));
    }
    let mut summary = json!({
        "status": outcome.status(), "generation_id": outcome.generation_id, "trace_id": outcome.trace_id,
        "required_action": outcome.required_action(),
    });
    outcome.annotate(&mut summary);
    Ok(summary)
}

/// Handles `POST /conversations/{id}/generate`: runs the given agent on the conversation, and adds its reply.
async fn generate(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (mut caller, conversation, permit) = call.authorise(&runtime, GENERATE, "conversation").await?;
    let Conversation { status, actor_id } = runtime.open_as(&conversation)?;
    if status == Some(Status::Closed) {
        return Err(Error::wire(
            ErrorCode::SessionClosed,
            format!("Conversation '{}' is closed.", conversation.id),
        ));
    }
    let body: Body = call.body()?;
    let agent = runtime.get(&conversation.project, "agent", &body.agent_id).await?;
    // The request chooses the agent, so a conversation must not be a way around a ban on it.
    if caller.is_denied("agents:CreateAgentGeneration", &agent) {
        // This audits the denial and returns its error.
        drop(runtime.authorise(&caller, "agents:CreateAgentGeneration", &agent).await?);
    }
    crate::tool_context::refuse_reserved(&body.tool_context)?;
    caller.add_tool_context(&body.tool_context)?;
    let delivery =
        Delivery::new(&call, &body, json!({ "status": "accepted", "conversation_id": conversation.id }))?;
    let actor = history::Actor::load(&runtime, &conversation.project, actor_id.as_deref()).await?;
    let request = Request {
        messages: history::read(&runtime, &caller, &agent, &conversation.id, history::Speakers::Named)
            .await?,
        more_instructions: actor.instructions,
        actor_id: actor.id,
        conversation_id: Some(conversation.id.clone()),
        model: body.model,
        stream: delivery.streams(),
        permit: Some(permit),
        ..Request::default()
    };
    let started = generation::begin(&runtime, &caller, &agent, request).await?;
    let answer = |outcome: &Outcome| {
        let mut answer = summary(outcome)?;
        if let Added::Message(message) = &outcome.added {
            answer["message"] = message.clone();
            answer["content"] = json!(outcome.content);
            answer["model"] = json!(outcome.model);
        }
        Ok(answer)
    };
    delivery.run(&runtime, started, answer).await
}

pub(crate) fn routes() -> Vec<Route> {
    let path = "/conversations/{conversation_id}/generate";
    let own =
        Route::new(Method::POST, path, "generateConversationMessage", "Let an agent add a reply", generate)
            .permission(GENERATE)
            .query("wait", "boolean", WAIT)
            .body(&[("agent_id*", "string", "The agent that replies."), MODEL, STREAM, TOOL_CONTEXT])
            .answers(200)
            .answers(202)
            .refuses(&[409, 429, 502])
            .patient();
    sessions::routes().into_iter().chain([own, chats::route()]).collect()
}
