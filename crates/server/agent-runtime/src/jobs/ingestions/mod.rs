//! The routes of ingestion, which turns an uploaded file into a searchable document. They queue an attempt on the
//! document, and `work` runs it.

mod converter;
mod work;

pub(super) use work::carry_out;

use super::{one_deeper, worker};
use crate::ingestion::{self, Attempt, Chunking, Plan, media_type};
use crate::records::shown_without;
use crate::route::{Call, Reply, Route};
use crate::{Code, Error, Record, Result, Runtime};
use formwork_http::Method;
use formwork_model::Json;
use formwork_platform::ingested::{self, Ingestion, Status};
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

const INGEST: &str = "documents:IngestDocument";
const GET: &str = "documents:GetDocument";
const DOCUMENT: &str = "document";

#[derive(Deserialize)]
struct Request {
    file_id: String,
    project_id: Option<String>,
    path_prefix: Option<String>,
    tags: Option<Json>,
}

/// A file, as the routes show it.
#[derive(Deserialize)]
struct File {
    filename: Option<String>,
    content_type: Option<String>,
    path: Option<String>,
}

/// A file's system part.
#[derive(Deserialize)]
struct Owner {
    document_id: Option<String>,
}

/// Fails if the file already belongs to a document.
fn ensure_not_ingested(file: &Record) -> Result<()> {
    let Owner { document_id: Some(document) } = file.system_part()? else { return Ok(()) };
    let message = format!(
        "File '{}' already belongs to document '{document}'. Run `reingest-document`, or upload a copy.",
        file.id
    );
    Err(Error::new(Code::FileAlreadyIngested, message)
        .with("file_id", &*file.id)
        .with("document_id", document))
}

/// Responds with the document without its text: 201 if its attempt has ended, and else 202. With `wait`, it first waits
/// for the attempt, though not for a converter's callback.
async fn answer(runtime: &Runtime, mut document: Record, wait: bool) -> Result<Reply> {
    if wait {
        document = worker::wait_for_work(runtime, &document, Duration::ZERO).await?.record;
    }
    let status = Ingestion::from_document(&document)?.unwrap_or_default().status;
    let mut shown = shown_without(&document, "content")?;
    shown["chunk_count"] = ingestion::status(runtime, &document).await?["chunk_count"].take();
    Ok(Reply::Json(if matches!(status, Status::Pending | Status::Processing) { 202 } else { 201 }, shown))
}

/// Handles `POST /documents/ingest`: creates a document for a file, and queues its ingestion.
async fn ingest(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let wait = call.flag("wait")?;
    let request = call.body::<Request>()?;
    let chunking: Chunking = call.body()?;
    let source = runtime.named(&caller, "file", &request.file_id).await?;
    if request.project_id.is_some() && caller.project(request.project_id.as_deref())? != source.project {
        return Err(Error::not_found("file", &source.id));
    }
    let permit = runtime.authorise_any(&caller, INGEST, &source.project, DOCUMENT).await?;
    // The document shows the file's content, so ingesting it is reading it.
    drop(runtime.authorise(&caller, "files:DownloadFile", &source).await?);
    ensure_not_ingested(&source)?;
    let File { filename, content_type, path } = source.parse(&source.shown()?)?;
    let content_type = media_type(content_type.as_deref(), filename.as_deref());
    // Fail before queueing anything if the file's type is unsupported or its bytes cannot be read.
    Plan::load(&runtime, &source.project, &content_type).await?;
    work::bytes_of(&runtime, &source.project, &source.id).await?;
    // The document's path is the prefix and the file name, with single slashes.
    let moved = |prefix: String| {
        let parts = prefix.split('/').chain([filename.as_deref().unwrap_or(&source.id)]);
        parts.filter(|part| !part.is_empty()).flat_map(|part| ["/", part]).collect::<String>()
    };
    let mut properties = chunking.properties();
    properties["path"] = json!(request.path_prefix.map(moved).or(path));
    properties["tags"] = json!(request.tags);
    properties["filename"] = json!(filename);
    properties["title"] = json!(filename);
    let state = Ingestion { content_type, ..Ingestion::default() };
    let state = Attempt::begin(state, one_deeper(&caller, &source.project)?, chunking);
    let actor = caller.actor().clone();
    let created = runtime.write(move |tx| {
        // Check again inside the transaction, in case of a concurrent request for the same file.
        let source = tx.get(&source.project, "file", &source.id)?;
        ensure_not_ingested(&source)?;
        tx.audit(permit)?;
        tx.wake();
        let object = ingested::create(tx.raw, tx.env, &source, properties, &state, &actor)?;
        Ok(Record { object, project: source.project })
    });
    answer(&runtime, created.await?, wait).await
}

/// Handles `POST /documents/{id}/ingest`: starts a new attempt, which replaces any open one.
async fn reingest(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let caller = call.caller()?;
    let wait = call.flag("wait")?;
    let chunking = call.body::<Chunking>()?;
    let document = runtime.named(&caller, DOCUMENT, call.id(0)).await?;
    let permit = runtime.authorise(&caller, INGEST, &document).await?;
    if let Some(state) = Ingestion::from_document(&document)? {
        ingested::check(&chunking.properties())?;
        Plan::load(&runtime, &document.project, &state.content_type).await?;
    }
    let stored = one_deeper(&caller, &document.project)?;
    let begun = runtime.write(move |tx| {
        tx.audit(permit)?;
        let document = tx.get(&document.project, DOCUMENT, &document.id)?;
        // A document that was created from text has no file to read, so it is only split into chunks again.
        let Some(before) = Ingestion::from_document(&document)? else {
            return tx.update(document, json!(chunking), &stored.actor);
        };
        tx.wake();
        let object = Attempt::begin(before, stored, chunking).save(tx.raw, tx.env, &document)?;
        Ok(Record { object, project: document.project })
    });
    answer(&runtime, begun.await?, wait).await
}

async fn status(runtime: Arc<Runtime>, call: Call) -> Result<Reply> {
    let document = runtime.readable(&call.caller()?, GET, DOCUMENT, call.id(0)).await?;
    Ok(Reply::Json(200, ingestion::status(&runtime, &document).await?))
}

pub(super) fn routes() -> Vec<Route> {
    let starting = |route: Route, more: &[(&str, &str, &str)]| {
        let chunking = [
            ("chunk_strategy", "string", "`page`, `whole` or `size`; by default the rule's, or else `page`."),
            ("chunk_size", "integer", "Characters per chunk, for `size`."),
            ("chunk_overlap", "integer", "Characters that a chunk shares with the one before."),
        ];
        let route = route.permission(INGEST).query(
            "wait",
            "boolean",
            "Wait until the document is ready or has failed.",
        );
        route.body(&[more, &chunking].concat()).answers(201).answers(202).refuses(&[409]).patient()
    };
    let again = "/documents/{document_id}/ingest";
    let of_status = "/documents/{document_id}/status";
    let mut routes = vec![
        starting(
            Route::new(
                Method::POST,
                "/documents/ingest",
                "ingestDocument",
                "Turn a file into a document",
                ingest,
            ),
            &[
                ("file_id*", "string", "The file."),
                ("project_id", "string", "The file's project."),
                ("path_prefix", "string", "The directory of the document; the file moves there."),
                ("tags", "object", "The document's tags."),
            ],
        ),
        starting(
            Route::new(Method::POST, again, "reingestDocument", "Ingest a document's file again", reingest),
            &[],
        ),
        Route::new(
            Method::GET,
            of_status,
            "getDocumentStatus",
            "Show how far a document's ingestion is",
            status,
        )
        .permission(GET)
        .answers(200),
    ];
    routes.extend(converter::routes());
    routes
}
