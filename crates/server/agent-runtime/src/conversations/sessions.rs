//! Replies in sessions. A session prepares one reply at a time: a new request cancels the running one.
//!
//! A session is a conversation with one agent. The tool context holds strings that are sent to tools as headers.

use super::history::{self, Actor, Speakers};
use super::{Body, Delivery, MODEL, STREAM, TOOL_CONTEXT, WAIT, summary};
use crate::generation::{self, Added, Origin, Outcome, Request, SessionState};
use crate::route::{Call, Reply, Route};
use crate::whole::Whole;
use crate::{Caller, Code, Error, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::{ErrorCode, Json, Secret};
use formwork_platform::ensure_session_open;
use formwork_secret::Wipe;
use formwork_server::Shutdown;
use serde::Deserialize;
use serde_json::json;
use std::sync::{Arc, Weak};
use std::time::Duration;

const SEND: &str = "agents:SendSessionMessage";
const SUBMIT: &str = "agents:SubmitSessionToolOutputs";
const LONGEST_DELAY: u64 = 3600;
/// How long a reply waits for the one that it cancels to store its calls.
const HANDOVER: Duration = Duration::from_secs(5);

/// The properties of a session.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Session {
    agent_id: String,
    actor_id: Option<String>,
    auto_generate: bool,
    message_delay_seconds: Whole,
    tool_context: Json,
}

impl Session {
    /// Decrypts and parses a session's properties.
    fn from_record(runtime: &Runtime, record: &Record) -> Result<Secret<Self>> {
        runtime.open_as(record).map(Secret::new)
    }
}

impl Wipe for Session {
    fn wipe(&mut self) {
        self.tool_context.wipe();
    }
}

/// Cancels the reply that this process is preparing for a session. Returns the cancellation signal for the new reply,
/// and a weak reference to the old reply's signal, which stays alive until that reply has ended.
fn supersede(runtime: &Runtime, session_id: &str) -> (Arc<Shutdown>, Weak<Shutdown>) {
    let signal = Arc::new(Shutdown::new());
    let mut replies = runtime.state::<super::State>().replies.lock();
    replies.retain(|_, signal| signal.strong_count() > 0);
    let earlier = replies.insert(session_id.to_owned(), Arc::downgrade(&signal)).unwrap_or_default();
    if let Some(earlier) = earlier.upgrade() {
        earlier.trigger();
    }
    (signal, earlier)
}

/// Loads the session's actor (its end user), and gives the caller the merged tool context. The request's values
/// override the session's, and the keys that the server sets override both.
async fn in_session(
    runtime: &Runtime,
    caller: &Caller,
    record: &Record,
    session: &Session,
) -> Result<(Caller, Actor)> {
    let actor = Actor::load(runtime, &record.project, session.actor_id.as_deref()).await?;
    let mut context = crate::tool_context::parse(&session.tool_context)?;
    let own = [
        ("sessionId", Some(record.id.as_str())),
        ("actorId", actor.id.as_deref()),
        ("actorExternalId", actor.external_id.as_deref()),
    ];
    let given = caller.tool_context.iter().map(|(key, value)| (key.as_str(), Some(value.as_str())));
    for (key, value) in given.chain(own) {
        // They become header names, so case does not tell two keys apart.
        context.retain(|known, _| !known.eq_ignore_ascii_case(key));
        context.extend(value.map(|value| (key.to_owned(), value.to_owned())));
    }
    Ok((Caller { tool_context: context, ..caller.clone() }, actor))
}

/// Starts a reply to a session's messages.
async fn reply(
    runtime: &Runtime,
    caller: &Caller,
    session: &Record,
    request: Request,
    delivery: Delivery,
) -> Result<Reply> {
    ensure_session_open(session, runtime.now())?;
    let opened = Session::from_record(runtime, session)?;
    let agent = runtime.get(&session.project, "agent", &opened.expose().agent_id).await?;
    let (caller, actor) = in_session(runtime, caller, session, opened.expose()).await?;
    let SessionState { conversation_id, generation_id, .. } = session.system_part()?;
    let conversation = conversation_id.unwrap_or_default();
    // Cancel the running reply and wait briefly for it to end, so that the history includes its tool calls.
    let (signal, earlier) = supersede(runtime, &session.id);
    let deadline = tokio::time::Instant::now() + HANDOVER;
    while earlier.strong_count() > 0 && tokio::time::Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    // The previous generation may be paused or in another process, in which case its calls are added from its record.
    if let Some(id) = generation_id {
        generation::add_calls_of_replaced(runtime, &session.project, &id).await?;
    }
    let messages = history::read(runtime, &caller, &agent, &conversation, Speakers::Two).await?;
    let request = Request {
        messages,
        more_instructions: actor.instructions,
        actor_id: actor.id,
        session_id: Some(session.id.clone()),
        stream: delivery.streams(),
        cancel: Some(Shutdown::clone(&signal)),
        ..request
    };
    let started = generation::begin(runtime, &caller, &agent, request).await?;
    // The closure keeps the signal alive until the reply ends, so that a newer request can cancel it.
    let holding = move |outcome: &Outcome| {
        drop(signal);
        answer(outcome)
    };
    delivery.run(runtime, started, holding).await
}

/// The response for a reply that has ended or paused. Fails if a newer request has replaced the reply.
fn answer(outcome: &Outcome) -> Result<Json> {
    if outcome.added == Added::Superseded {
        let error =
            Error::new(Code::GenerationCanceled, "A newer request in this session replaced this one.");
        return Err(error.with("generation_id", outcome.generation_id.as_str()));
    }
    let mut answer = summary(outcome)?;
    if outcome.pending.is_empty() {
        answer["message"] =
            json!({ "role": "assistant", "content": outcome.content, "model": outcome.model });
    }
    Ok(answer)
}

/// Handles `POST /sessions/{id}/generate`.
async fn generate(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (mut caller, session, permit) = call.authorise(&runtime, SEND, "session").await?;
    let body: Body = call.body()?;
    caller.add_tool_context(&body.tool_context)?;
    let delivery = Delivery::new(&call, &body, json!({ "status": "accepted", "session_id": session.id }))?;
    let request = Request { model: body.model, permit: Some(permit), ..Request::default() };
    reply(&runtime, &caller, &session, request, delivery).await
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Submitted {
    generation_id: String,
    tool_outputs: Json,
}

/// Handles `POST /sessions/{id}/tool-outputs`: resumes a paused generation with the results of the client's tools.
async fn submit(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (caller, session, permit) = call.authorise(&runtime, SUBMIT, "session").await?;
    ensure_session_open(&session, runtime.now())?;
    let Submitted { generation_id: id, tool_outputs } = call.body()?;
    let is_expected = session.system_part::<SessionState>()?.generation_id.as_ref() == Some(&id);
    // The generation after an approval is the session's too, although no request of the session started it.
    let follows = |origin: Origin| {
        origin.session_id.as_ref() == Some(&session.id) && origin.initiator_generation_id.is_some()
    };
    let paused = runtime.find(&session.project, "generation", &id).await?;
    let Some(paused) =
        paused.filter(|paused| is_expected || Origin::from_generation(paused).is_ok_and(follows))
    else {
        let message = format!("Generation '{id}' is not the latest one of session '{}'.", session.id);
        return Err(Error::wire(ErrorCode::ResourceNotFound, message));
    };
    let (caller, _) =
        in_session(&runtime, &caller, &session, Session::from_record(&runtime, &session)?.expose()).await?;
    runtime.audit(permit).await?;
    let started = generation::resume(&runtime, &caller, &paused, &tool_outputs).await?;
    Delivery::Wait.run(&runtime, started, answer).await
}

/// Stores a message, and starts the reply if the session has `auto_generate`.
async fn send(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut caller = call.caller()?;
    let session = runtime.record(call.id(0)).await?;
    let Some(session) =
        session.filter(|record| record.type_name == "session" && caller.sees(&record.project))
    else {
        return Err(Error::wire(ErrorCode::ResourceNotFound, format!("Session not found: {}", call.id(0))));
    };
    let mut body = call.request.body.as_object().cloned().unwrap_or_default();
    if *body.entry("session_id").or_insert_with(|| json!(session.id)) != session.id {
        return Err(Error::invalid("`session_id` must be the id in the path"));
    }
    body.entry("project_id").or_insert_with(|| json!(session.project));
    let made = runtime.control.resources.create(&caller.principal, &"message".into(), body.into()).await?;
    let mut shown = made.shown;
    let Session { auto_generate, message_delay_seconds: Whole(delay), .. } = session.properties()?;
    // `existed` means that the idempotency key was seen before, so no second reply is started.
    if made.existed || !auto_generate {
        return Ok(Reply::Json(if made.existed { 200 } else { 201 }, shown));
    }
    let started = match call.body().and_then(|body: Body| caller.add_tool_context(&body.tool_context)) {
        Ok(()) => auto_reply(&runtime, caller, session, delay.min(LONGEST_DELAY)).await,
        Err(error) => Err(error),
    };
    match started {
        Ok(id) => shown["reply_generation_id"] = id,
        // The message is stored, so the request has not failed.
        Err(error) => shown["reply_error"] = error.to_json(),
    }
    Ok(Reply::Json(201, shown))
}

/// Starts a reply and returns its generation's id. With a `delay`, returns null, and starts the reply after that many
/// seconds unless another message or request comes first.
async fn auto_reply(runtime: &Runtime, caller: Caller, session: Record, delay: u64) -> Result<Json> {
    if delay == 0 {
        return reply_now(runtime, &caller, &session).await;
    }
    let handle = runtime.handle();
    let signal = supersede(runtime, &session.id).0;
    runtime.spawn(async move {
        tokio::select! {
            () = signal.triggered() => return,
            () = handle.stopping.triggered() => return,
            () = tokio::time::sleep(Duration::from_secs(delay)) => {}
        }
        // `reply` waits until the previous signal is released, so release this one first.
        drop(signal);
        let later =
            async { reply_now(&handle, &handle.refresh(&caller, &session.project).await?, &session).await };
        if let Err(error) = later.await {
            tracing::warn!(%error, session = session.id, "a delayed reply was not started");
        }
    });
    Ok(Json::Null)
}

/// Reloads the session, authorises the caller, starts a reply in the background and returns its generation's id.
async fn reply_now(runtime: &Runtime, caller: &Caller, session: &Record) -> Result<Json> {
    let session = runtime.get(&session.project, "session", &session.id).await?;
    let request =
        Request { permit: Some(runtime.authorise(caller, SEND, &session).await?), ..Request::default() };
    Ok(match reply(runtime, caller, &session, request, Delivery::Later(json!({}))).await? {
        Reply::Json(_, accepted) => accepted["generation_id"].clone(),
        _ => Json::Null,
    })
}

pub(super) fn routes() -> Vec<Route> {
    let message = Some(json!({ "$ref": "#/components/schemas/Message" }));
    let post = Method::POST;
    vec![
        Route::new(
            post.clone(),
            "/sessions/{session_id}/messages",
            "sendSessionMessage",
            "Send a session message",
            send,
        )
        .permission(SEND)
        .body(&[
            ("message", "string", "The message; excludes `document_id`."),
            ("document_id", "string", "The document that is shown; excludes `message`."),
            (
                "idempotency_key",
                "string",
                "A message that is sent again with the same key is not added twice.",
            ),
            TOOL_CONTEXT,
            ("session_id", "string", "The session; the same as in the path."),
            ("project_id", "string", "The session's project."),
        ])
        .answers_with(200, message)
        .answers(201)
        .refuses(&[409, 410]),
        Route::new(
            post.clone(),
            "/sessions/{session_id}/generate",
            "generateSessionResponse",
            "Let a session's agent reply",
            generate,
        )
        .permission(SEND)
        .query("wait", "boolean", WAIT)
        .body(&[MODEL, STREAM, TOOL_CONTEXT])
        .answers(200)
        .answers(202)
        .refuses(&[409, 410, 429, 502])
        .patient(),
        Route::new(
            post,
            "/sessions/{session_id}/tool-outputs",
            "submitSessionToolOutputs",
            "Answer the client tool calls of a session",
            submit,
        )
        .permission(SUBMIT)
        .body(&[
            ("generation_id*", "string", "The generation that is waiting."),
            ("tool_outputs*", "array", "Objects with `tool_call_id` and `output`."),
        ])
        .answers(200)
        .refuses(&[409, 410, 429, 502])
        .patient(),
    ]
}
