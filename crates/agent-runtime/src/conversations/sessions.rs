//! Replies in sessions. A session has one reply in the making: a new one cancels it.

use super::history::{self, Speakers};
use super::{Delivery, MODEL, STREAM, TOOL_CONTEXT, WAIT, summary};
use crate::generation::{self, Outcome, Request, Started};
use crate::route::{Call, Reply, Route};
use crate::{Caller, Error, Record, Result, Runtime, Tx};
use formwork_http::Method;
use formwork_model::{Json, WireCode};
use formwork_platform::{demand_open_session, records::iso};
use formwork_server::Shutdown;
use serde_json::json;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

const SEND: &str = "agents:SendSessionMessage";
const SUBMIT: &str = "agents:SubmitSessionToolOutputs";
/// Where the system part names the generation whose reply the session expects. Only that one is added, whichever
/// process runs it.
const EXPECTED: &str = "generation_id";
const GENERATING_AT: &str = "generating_at";
const LONGEST_DELAY: u64 = 3600;

/// Cancels the reply that this process is preparing for a session, and returns the signal of the next one.
fn supersede(runtime: &Runtime, session_id: &str) -> Arc<Shutdown> {
    let signal = Arc::new(Shutdown::new());
    let mut replies = runtime.conversations.replies.lock().unwrap_or_else(PoisonError::into_inner);
    replies.retain(|_, signal| signal.strong_count() > 0);
    if let Some(earlier) =
        replies.insert(session_id.to_owned(), Arc::downgrade(&signal)).and_then(|it| it.upgrade())
    {
        earlier.trigger();
    }
    signal
}

/// The caller with the session's tool context below the request's, and the keys that only the server sets.
fn in_session(
    runtime: &Runtime,
    caller: &Caller,
    session: &Record,
    actor: Option<&Record>,
) -> Result<Caller> {
    let mut context = crate::tools::context::parse(&runtime.open(session)?.expose()["tool_context"])?;
    let own = [
        ("sessionId", Some(session.id.as_str())),
        ("actorId", actor.map(|actor| actor.id.as_str())),
        ("actorExternalId", actor.and_then(|actor| actor.text("external_id"))),
    ];
    let given = caller.tool_context.iter().map(|(key, value)| (key.as_str(), Some(value.as_str())));
    for (key, value) in given.chain(own) {
        // They become header names, so case does not tell two keys apart.
        context.retain(|known, _| !known.eq_ignore_ascii_case(key));
        context.extend(value.map(|value| (key.to_owned(), value.to_owned())));
    }
    Ok(Caller { tool_context: context, ..caller.clone() })
}

/// Starts a reply to a session's messages.
async fn reply(
    runtime: &Runtime,
    caller: &Caller,
    session: &Record,
    request: Request,
    delivery: Delivery,
) -> Result<Reply> {
    demand_open_session(session, runtime.now())?;
    let agent = runtime.get(&session.project, "agent", session.text("agent_id").unwrap_or_default()).await?;
    let actor = history::actor(runtime, session).await?;
    let caller = in_session(runtime, caller, session, actor.as_ref())?;
    let conversation = session.system("conversation_id").as_str().unwrap_or_default();
    let messages = history::read(runtime, &caller, &agent, conversation, Speakers::Two).await?;
    let signal = supersede(runtime, &session.id);
    let request = Request {
        messages,
        more_instructions: actor.as_ref().and_then(|actor| actor.text("instructions")).map(str::to_owned),
        actor_id: actor.map(|actor| actor.object.id),
        session_id: Some(session.id.clone()),
        stream: delivery.streams(),
        cancel: Some(Shutdown::clone(&signal)),
        ..request
    };
    let started = generation::begin(runtime, &caller, &agent, request).await?;
    follow(runtime, session, started, Some(signal), delivery).await
}

/// Marks a generation as the one that the session expects, runs it, and adds its reply.
async fn follow(
    runtime: &Runtime,
    session: &Record,
    started: Started,
    signal: Option<Arc<Shutdown>>,
    delivery: Delivery,
) -> Result<Reply> {
    let (marked, id) = (session.clone(), started.generation_id.clone());
    let expecting = runtime.write(move |tx| {
        let (session, now) = (tx.get(&marked.project, "session", &marked.id)?, iso(tx.now()?));
        tx.rewrite(&session, |_, system| {
            system.extend([(EXPECTED.to_owned(), json!(id)), (GENERATING_AT.to_owned(), json!(now))]);
        })
    });
    if let Err(error) = expecting.await {
        // Its record exists, so it must still come to an end.
        signal.inspect(|signal| signal.trigger());
        let _ = started.run().await;
        return Err(error);
    }
    let (handle, session, id) = (runtime.handle(), session.clone(), started.generation_id.clone());
    let keep = move |ended: Result<Outcome>| async move {
        let outcome = ended.as_ref().ok().cloned();
        let is_expected = handle.write(move |tx| finish(tx, &session, &id, outcome.as_ref())).await?;
        drop(signal);
        let outcome = ended?;
        if !is_expected {
            let error =
                Error::new(409, "GENERATION_CANCELED", "A newer request in this session replaced this one.");
            return Err(error.with("generation_id", outcome.generation_id));
        }
        let mut answer = summary(&outcome);
        if outcome.pending.is_empty() {
            answer["message"] =
                json!({ "role": "assistant", "content": outcome.content, "model": outcome.model });
        }
        Ok((outcome, answer))
    };
    delivery.run(runtime, started, keep).await
}

/// Adds a generation's reply, if it has one and the session still expects it. Returns whether the session does.
fn finish(tx: &mut Tx<'_>, session: &Record, generation_id: &str, outcome: Option<&Outcome>) -> Result<bool> {
    let session = tx.get(&session.project, "session", &session.id)?;
    if session.system(EXPECTED) != generation_id {
        return Ok(false);
    }
    if let Some(reply) = outcome.filter(|outcome| outcome.pending.is_empty()) {
        let conversation = session.system("conversation_id").as_str().unwrap_or_default();
        history::append(tx, conversation, session.text("agent_id").unwrap_or_default(), reply)?;
    }
    let now = iso(tx.now()?);
    tx.rewrite(&session, |_, system| {
        system.shift_remove(GENERATING_AT);
        system.insert("last_activity_at".to_owned(), json!(now));
    })?;
    Ok(true)
}

async fn generate(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut caller = call.caller()?;
    let session = runtime.named(&caller, "session", call.id(0)).await?;
    let permit = runtime.authorise(&caller, SEND, &session).await?;
    caller.add_tool_context(call.json("tool_context"))?;
    let delivery = Delivery::of(&call, json!({ "status": "accepted", "session_id": session.id }))?;
    let request = Request { model: call.field("model")?, permit: Some(permit), ..Request::default() };
    reply(&runtime, &caller, &session, request, delivery).await
}

async fn submit(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let session = runtime.named(&caller, "session", call.id(0)).await?;
    let permit = runtime.authorise(&caller, SUBMIT, &session).await?;
    demand_open_session(&session, runtime.now())?;
    let id: String = call.field("generation_id")?.unwrap_or_default();
    if *session.system(EXPECTED) != id {
        let message = format!("Generation '{id}' is not the latest one of session '{}'.", session.id);
        return Err(Error::wire(WireCode::ResourceNotFound, message));
    }
    let paused = runtime.get(&session.project, "generation", &id).await?;
    let actor = history::actor(&runtime, &session).await?;
    let caller = in_session(&runtime, &caller, &session, actor.as_ref())?;
    runtime.write(move |tx| tx.audit(permit)).await?;
    let started = generation::resume(&runtime, &caller, &paused, call.json("tool_outputs")).await?;
    follow(&runtime, &session, started, None, Delivery::Wait).await
}

/// Stores a message, and starts the reply if the session has `auto_generate`.
async fn send(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let mut caller = call.caller()?;
    let session = runtime.reader.object(call.id(0)).await?.and_then(Record::of);
    let Some(session) = session.filter(|it| it.type_name == "session" && caller.sees(&it.project)) else {
        return Err(Error::wire(WireCode::ResourceNotFound, format!("Session not found: {}", call.id(0))));
    };
    let mut body = call.request.body.as_object().cloned().unwrap_or_default();
    if *body.entry("session_id").or_insert_with(|| json!(session.id)) != session.id {
        return Err(Error::invalid("`session_id` must be the id in the path"));
    }
    body.entry("project_id").or_insert_with(|| json!(session.project));
    let made = runtime.control.resources().create(&caller.principal, &"message".into(), body.into()).await?;
    let mut shown = made.shown;
    if made.existed || session.get("auto_generate") != true {
        return Ok(Reply::Json(if made.existed { 200 } else { 201 }, shown));
    }
    let started = match caller.add_tool_context(call.json("tool_context")) {
        Ok(()) => reply_by_itself(&runtime, caller, session).await,
        Err(error) => Err(error),
    };
    match started {
        Ok(id) => shown["reply_generation_id"] = id,
        // The message is stored, so the request has not failed.
        Err(error) => shown["reply_error"] = error.to_json(),
    }
    Ok(Reply::Json(201, shown))
}

/// Starts a reply now and returns its generation's id, or after `message_delay_seconds` without a message.
async fn reply_by_itself(runtime: &Runtime, caller: Caller, session: Record) -> Result<Json> {
    let delay = session.get("message_delay_seconds").as_u64().unwrap_or(0).min(LONGEST_DELAY);
    if delay == 0 {
        return reply_now(runtime, &caller, &session).await;
    }
    let (handle, signal) = (runtime.handle(), supersede(runtime, &session.id));
    runtime.spawn(async move {
        tokio::select! {
            () = signal.triggered() => return,
            () = handle.stopping.triggered() => return,
            () = tokio::time::sleep(Duration::from_secs(delay)) => {}
        }
        let later =
            async { reply_now(&handle, &handle.refresh(&caller, &session.project).await?, &session).await };
        if let Err(error) = later.await {
            tracing::warn!(%error, session = session.id, "a delayed reply was not started");
        }
    });
    Ok(Json::Null)
}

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
