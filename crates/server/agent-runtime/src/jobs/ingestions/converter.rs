//! Calls a converter: the tool or agent that an ingestion rule names for turning a file into text.
//!
//! Also serves the two signed URLs that a converter tool may be given, one to download the file and one to deliver its
//! text later.

use super::work::{Backing, bytes_of};
use crate::generation::Request;
use crate::ingestion::{self, Attempt, Converted, Converter, Delivery, Pages, Purpose, Rule};
use crate::jobs::{ask, call_tool, ensure_needs_no_client};
use crate::models::{Image, Message};
use crate::route::{Call, Reply, Route};
use crate::tools::Invocation;
use crate::{Caller, Code, Error, Record, Result, Runtime};
use axum::http::HeaderValue;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use formwork_http::Method;
use formwork_model::{ErrorCode, Json};
use serde_json::json;
use std::sync::Arc;

const TRANSCRIBE: &str = "Write out all text in this file, word for word. Reply with that text alone.";

/// The file to convert.
pub(super) struct Source {
    pub(super) id: String,
    pub(super) filename: Option<String>,
    pub(super) content_type: String,
    pub(super) bytes: Arc<[u8]>,
}

/// Runs the converter with the present permissions of whoever asked for the ingestion.
pub(super) async fn convert(
    runtime: &Runtime,
    document: &Record,
    attempt: &Attempt,
    rule: &Rule,
    file: &Source,
) -> Result<Converted> {
    let caller = runtime.restore(&attempt.caller).await?;
    let failed = |id: &str, error: Error| {
        if error.code == ErrorCode::InternalError.as_str() {
            return error;
        }
        // A tool's error may quote its input, so the message is dropped if the rule has secrets.
        let why: String =
            if rule.has_secrets { String::new() } else { error.message.chars().take(500).collect() };
        Error::new(
            Code::ConverterFailed,
            format!("The converter '{id}' failed with {}. {why}", error.code).trim_end(),
        )
    };
    match &rule.converter {
        Converter::Agent { agent_id } => {
            let answered = of_agent(runtime, &caller, document, agent_id, file).await;
            Ok(Converted::Ready(Pages::of_text(&answered.map_err(|error| failed(agent_id, error))?)?))
        }
        Converter::Tool { tool_id, action, preset_parameters, file_delivery } => {
            let mut input = preset_parameters.expose().clone();
            input["file"] = json!({
                "id": file.id, "filename": file.filename, "content_type": file.content_type, "size": file.bytes.len(),
            });
            // Builds a signed URL and its token. `None` if the server has no public URL.
            let address = |purpose, path: &str| {
                let base = runtime.variable("FORMWORK_PUBLIC_URL")?;
                let id = &document.id;
                let token = Attempt::token(&runtime.key, purpose, id, &attempt.id);
                Some((format!("{}/ingestions/{id}/{path}?token={token}", base.trim_end_matches('/')), token))
            };
            match (file_delivery, address(Purpose::Download, "file")) {
                (Delivery::Base64, _) => {
                    input["file"]["data_base64"] = json!(BASE64_STANDARD.encode(&file.bytes));
                }
                (Delivery::DownloadUrl, Some((url, _))) => input["file"]["download_url"] = json!(url),
                (Delivery::DownloadUrl, None) => {
                    let message =
                        "`file_delivery: download_url` needs FORMWORK_PUBLIC_URL. Set it on the server.";
                    return Err(Error::new(Code::FileDownloadUrlNotConfigured, message));
                }
            }
            let callback = address(Purpose::Callback, "callback");
            if let Some((url, token)) = &callback {
                input["callback"] = json!({ "url": url, "token": token });
            }
            let call =
                Invocation { action: action.clone(), input, idempotency_key: Some(attempt.id.clone()) };
            let output = call_tool(runtime, &caller, &document.project, tool_id, call).await;
            match Converted::parse(&output.map_err(|error| failed(tool_id, error))?)? {
                Converted::Pending if callback.is_none() => Err(Error::new(
                    Code::ConverterFailed,
                    "The converter answered `pending`, but has no address to call back. Set FORMWORK_PUBLIC_URL.",
                )),
                converted => Ok(converted),
            }
        }
    }
}

/// Asks an agent to transcribe the file. A PDF or an image is attached, and anything else is sent as text.
async fn of_agent(
    runtime: &Runtime,
    caller: &Caller,
    document: &Record,
    id: &str,
    file: &Source,
) -> Result<String> {
    let is_pdf = file.bytes.starts_with(b"%PDF-");
    let seen = if is_pdf { Some(Image::pdf(&file.bytes)) } else { Image::from_bytes(&file.bytes).ok() };
    let message = if let Some(image) = seen
        && !file.content_type.starts_with("text/")
    {
        Message::User { content: TRANSCRIBE.to_owned(), images: vec![image] }
    } else {
        let unfit = "An agent can be given text, a PDF, or a PNG, JPEG, GIF or WebP image. Use a tool as the converter.";
        let text =
            ingestion::decode(&file.bytes, &file.content_type).map_err(|_| Error::unsupported(unfit))?;
        Message::user(format!("{TRANSCRIBE}\n\n{text}"))
    };
    let agent = runtime.get(&document.project, "agent", id).await?;
    // `extract: false` keeps the file's content out of the agent's memory.
    let request = Request { messages: vec![message], extract: Some(false), ..Request::default() };
    let outcome = ask(runtime, caller, &agent, request).await?;
    ensure_needs_no_client(&outcome)?;
    if outcome.finish_reason != "stop" || !outcome.approvals.is_empty() {
        return Err(Error::new(Code::ConverterFailed, "The agent stopped before the end of the text."));
    }
    Ok(outcome.content)
}

/// Verifies the token of a converter's request, and that its attempt is still open. Returns the document and the
/// attempt's id.
async fn authenticate(runtime: &Runtime, call: &Call, purpose: Purpose) -> Result<(Record, String)> {
    let token = call.query("token").unwrap_or_default();
    let attempt = token.split('.').next().unwrap_or_default();
    let expected = Attempt::token(&runtime.key, purpose, call.id(0), attempt);
    if !formwork_secret::constant_time_eq(token.as_bytes(), expected.as_bytes()) {
        return Err(Error::new(
            Code::IngestionCallbackInvalidToken,
            "The token is not valid for this address.",
        ));
    }
    let document = runtime.record(call.id(0)).await?.ok_or_else(ended)?;
    open_attempt(&document, attempt)?;
    Ok((document, attempt.to_owned()))
}

/// The error for a converter's request whose attempt is over.
fn ended() -> Error {
    Error::new(
        Code::IngestionCallbackConflict,
        "This attempt at the ingestion has ended, or a later one replaced it.",
    )
}

/// The document's open attempt, if it has this id.
fn open_attempt(document: &Record, id: &str) -> Result<Attempt> {
    Attempt::from_document(document)?.filter(|open| open.id == id).ok_or_else(ended)
}

/// Serves the file to a converter that has the signed download URL.
async fn download(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (document, _) = authenticate(&runtime, &call, Purpose::Download).await?;
    let file = bytes_of(&runtime, &document.project, &document.system_part::<Backing>()?.file_id).await?;
    // Never the file's own type: a browser must not run a user's page on this origin.
    let content_type = HeaderValue::from_static("application/octet-stream");
    Ok(Reply::File(formwork_server::File {
        content_type,
        content_security_policy: None,
        content: file.bytes.into(),
    }))
}

/// Receives the text from a converter that answered `pending`, and ends the attempt.
async fn callback(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let (document, attempt) = authenticate(&runtime, &call, Purpose::Callback).await?;
    let output: Json = serde_json::from_slice(&call.request.raw).unwrap_or_default();
    let Converted::Ready(pages) = Converted::parse(&output)? else {
        return Err(Error::new(
            Code::ConverterOutputInvalid,
            "A callback must have the text, and cannot be `pending`.",
        ));
    };
    let finished = runtime.write(move |tx| {
        let document = tx.find(&document.project, super::DOCUMENT, &document.id)?.ok_or_else(ended)?;
        let chunking = open_attempt(&document, &attempt)?.chunking;
        ingestion::finish(tx, &document, Ok((pages, chunking)))
    });
    finished.await.map(|()| Reply::Empty)
}

pub(super) fn routes() -> [Route; 2] {
    let file = "/ingestions/{document_id}/file";
    let done = "/ingestions/{document_id}/callback";
    [
        Route::new(
            Method::GET,
            file,
            "downloadIngestedFile",
            "The file that a converter is to read",
            download,
        )
        .answers_with(200, Some(json!({ "type": "string", "format": "binary" }))),
        Route::new(Method::POST, done, "completeIngestionCallback", "Deliver a converter's text", callback)
            .answers(204),
    ]
    .map(|route| {
        route
            .query("token", "string", "The token that the converter was given.")
            .refuses(&[409])
            .for_strangers()
    })
}
