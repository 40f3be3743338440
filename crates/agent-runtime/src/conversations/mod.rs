//! Sessions, conversations and chats.

mod chats;
mod history;
mod sessions;

use crate::generation::{self, Outcome, Request, Started};
use crate::route::{Call, Reply, Route};
use crate::{Error, Result, Runtime};
use formwork_http::Method;
use formwork_model::{Json, WireCode};
use formwork_server::Shutdown;
use serde_json::json;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};

const GENERATE: &str = "conversations:GenerateConversationMessage";
const WAIT: &str = "Wait for the reply, instead of answering 202 at once.";
const MODEL: (&str, &str, &str) = ("model", "string", "Another model of the agent's provider.");
const STREAM: (&str, &str, &str) = ("stream", "boolean", "Answer with server-sent events.");
const TOOL_CONTEXT: (&str, &str, &str) = ("tool_context", "object", "Strings that are sent to tools.");

/// What is kept in memory.
#[derive(Debug, Default)]
pub struct State {
    /// For each session, the signal that cancels the reply that this process is preparing.
    replies: Mutex<HashMap<String, std::sync::Weak<Shutdown>>>,
}

/// How a client wants a reply.
enum Delivery {
    Stream,
    Wait,
    /// In the background, with this answer at once.
    Later(Json),
}

impl Delivery {
    fn of(call: &Call, accepted: Json) -> Result<Self> {
        Ok(match (call.field("stream")?, call.flag("wait")? || call.is_from_tool()) {
            (Some(true), _) => Self::Stream,
            (_, true) => Self::Wait,
            _ => Self::Later(accepted),
        })
    }

    fn streams(&self) -> bool {
        matches!(self, Self::Stream)
    }

    /// Runs a generation. `keep` stores its outcome, and returns it with the answer for a client that waits.
    async fn run<F>(
        self,
        runtime: &Runtime,
        started: Started,
        keep: impl FnOnce(Result<Outcome>) -> F + Send + 'static,
    ) -> Result<Reply>
    where
        F: Future<Output = Result<(Outcome, Json)>> + Send + 'static,
    {
        match self {
            Self::Stream => Ok(started.stream(move |ended| async move { Ok(keep(ended).await?.0) })),
            Self::Wait => Ok(Reply::Json(200, keep(started.run().await).await?.1)),
            Self::Later(mut accepted) => {
                accepted["generation_id"] = json!(started.generation_id);
                accepted["trace_id"] = json!(started.trace_id);
                runtime.spawn(async move {
                    if let Err(error) = keep(started.run().await).await {
                        tracing::info!(code = error.code, "a reply was not added to its conversation");
                    }
                });
                Ok(Reply::Json(202, accepted))
            }
        }
    }
}

/// The part of an answer that sessions and conversations share.
fn summary(outcome: &Outcome) -> Json {
    json!({
        "status": outcome.status(), "generation_id": outcome.generation_id, "trace_id": outcome.trace_id,
        "required_action": outcome.required_action(),
    })
}

async fn generate(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut caller = call.caller()?;
    let conversation = runtime.named(&caller, "conversation", call.id(0)).await?;
    let permit = runtime.authorise(&caller, GENERATE, &conversation).await?;
    if conversation.text("status") == Some("closed") {
        return Err(Error::wire(
            WireCode::SessionClosed,
            format!("Conversation '{}' is closed.", conversation.id),
        ));
    }
    let agent_id: String = call.field("agent_id")?.unwrap_or_default();
    let agent = runtime.get(&conversation.project, "agent", &agent_id).await?;
    // The request chooses the agent, so a conversation must not be a way around a ban on it.
    if caller.is_denied("agents:CreateAgentGeneration", &agent) {
        drop(runtime.authorise(&caller, "agents:CreateAgentGeneration", &agent).await?);
    }
    caller.add_tool_context(call.json("tool_context"))?;
    let delivery = Delivery::of(&call, json!({ "status": "accepted", "conversation_id": conversation.id }))?;
    let actor = history::actor(&runtime, &conversation).await?;
    let request = Request {
        messages: history::read(&runtime, &caller, &agent, &conversation.id, history::Speakers::Named)
            .await?,
        more_instructions: actor.as_ref().and_then(|actor| actor.text("instructions")).map(str::to_owned),
        actor_id: actor.map(|actor| actor.object.id),
        model: call.field("model")?,
        stream: delivery.streams(),
        permit: Some(permit),
        ..Request::default()
    };
    let started = generation::begin(&runtime, &caller, &agent, request).await?;
    let handle = Arc::clone(&runtime);
    let keep = move |ended: Result<Outcome>| async move {
        let outcome = ended?;
        let mut answer = summary(&outcome);
        if outcome.pending.is_empty() {
            let reply = outcome.clone();
            answer["message"] =
                handle.write(move |tx| history::append(tx, &conversation.id, &agent_id, &reply)).await?;
            answer["content"] = json!(outcome.content);
            answer["model"] = json!(outcome.model);
        }
        Ok((outcome, answer))
    };
    delivery.run(&runtime, started, keep).await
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
