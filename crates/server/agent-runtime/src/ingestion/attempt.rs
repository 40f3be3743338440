//! One attempt at ingesting a file, from the request to its outcome.
//!
//! Ingestion turns an uploaded file into the text of a document.

use super::Pages;
use crate::events::emit_about;
use crate::listing::query;
use crate::records::shown_without;
use crate::whole::Whole;
use crate::{Code, Error, Record, Result, Runtime, StoredCaller, Tx};
use formwork_model::{ErrorCode, InstanceKey, Json};
use formwork_platform::ingested::{self, Ingestion, Status};
use formwork_platform::records::new_id;
use formwork_store_core::{ListQuery, UnreadableRecord};
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Strategy {
    Page,
    Whole,
    Size,
}

/// The settings of a request or a rule for splitting a text into chunks.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Chunking {
    #[serde(rename = "chunk_strategy", skip_serializing_if = "Option::is_none")]
    strategy: Option<Strategy>,
    #[serde(rename = "chunk_size", skip_serializing_if = "Option::is_none")]
    size: Option<Whole>,
    #[serde(rename = "chunk_overlap", skip_serializing_if = "Option::is_none")]
    overlap: Option<Whole>,
}

impl Chunking {
    /// These settings, and the others where these say nothing.
    pub(crate) fn or(self, other: Self) -> Self {
        Self {
            strategy: self.strategy.or(other.strategy),
            size: self.size.or(other.size),
            overlap: self.overlap.or(other.overlap),
        }
    }

    /// The three chunking properties of a document, with defaults filled in. The default overlap shrinks with a small
    /// chunk size, so that it always fits.
    pub(crate) fn properties(self) -> Json {
        let size = self.size.unwrap_or(Whole(1000));
        json!(self.or(Self {
            strategy: Some(Strategy::Page),
            size: Some(size),
            overlap: Some(Whole(200.min(size.0 / 5)))
        }))
    }
}

/// The use that a signed URL allows a converter.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    Download,
    Callback,
}

/// An attempt that has not ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Attempt {
    pub(crate) id: String,
    pub(crate) caller: StoredCaller,
    pub(crate) chunking: Chunking,
    /// How often a process has started on it.
    pub(crate) starts: u32,
    /// Whether a converter has promised to call back.
    pub(crate) is_deferred: bool,
}

impl Attempt {
    /// The state of a document with a new attempt, which replaces any open one.
    pub(crate) fn begin(before: Ingestion, caller: StoredCaller, chunking: Chunking) -> Ingestion {
        let attempt = Self { id: new_id("attempt"), caller, chunking, starts: 0, is_deferred: false };
        Ingestion { status: Status::Pending, attempt: json!(attempt), ..before.ended(None) }
    }

    /// A document's open attempt.
    pub(crate) fn from_document(document: &Record) -> Result<Option<Self>> {
        let Some(ingestion) = Ingestion::from_document(document)? else { return Ok(None) };
        let attempt = Option::deserialize(ingestion.attempt);
        Ok(attempt.map_err(|_| UnreadableRecord::at(document, "system.ingestion.attempt"))?)
    }

    /// Stores the attempt on its document, with the status `Processing`.
    pub(crate) fn save(&self, tx: &mut Tx<'_>, document: &Record) -> Result<()> {
        let before = Ingestion::from_document(document)?.unwrap_or_default();
        Ingestion { status: Status::Processing, attempt: json!(self), ..before }
            .save(tx.raw, tx.env, document)?;
        Ok(())
    }

    /// Builds the token for a converter's URL: the attempt's id with a signature that is valid for one document and
    /// purpose.
    pub(crate) fn token(key: &InstanceKey, purpose: Purpose, document: &str, attempt: &str) -> String {
        let signature = key.token(&[b"ingestion", &[purpose as u8], document.as_bytes(), attempt.as_bytes()]);
        format!("{attempt}.{}", formwork_secret::hex(&signature))
    }
}

/// Ends a document's attempt with its text or its failure, and sends the events.
pub(crate) fn finish(tx: &mut Tx<'_>, document: &Record, outcome: Result<(Pages, Chunking)>) -> Result<()> {
    let before = Ingestion::from_document(document)?.unwrap_or_default();
    let written = outcome.and_then(|(pages, chunking)| {
        if pages.count() == 0 {
            let message = "The file has no text. For a scan, add an ingestion rule with a converter and run \
                           `reingest-document`.";
            return Err(Error::new(Code::FileParseFailed, message));
        }
        let total_pages = Some(pages.count());
        let skipped_pages = pages.skipped();
        let state = Ingestion { total_pages, skipped_pages, ..before.clone().ended(None) };
        Ok(ingested::finish(tx.raw, tx.env, document, pages.joined(), &chunking.properties(), &state)?)
    });
    let (object, names) = match written {
        // Only a document's first successful ingestion counts as its creation.
        Ok(object) if before.total_pages.is_none() => {
            (object, &["documents.created", "documents.ingested"][..])
        }
        Ok(object) => (object, &["documents.ingested"][..]),
        // An internal error is not the file's fault, so it is not stored as the outcome.
        Err(error) if error.code == ErrorCode::InternalError.as_str() => return Err(error),
        Err(Error { code, message, .. }) => (
            before.ended(Some((code, message))).save(tx.raw, tx.env, document)?,
            &["documents.ingest_failed"][..],
        ),
    };
    let mut data = shown_without(&object, "content")?;
    data["chunk_count"] = json!(tx.raw.list(&chunks_of(document))?.total);
    names.iter().try_for_each(|name| emit_about(tx, document, name, &data))
}

/// A query for counting the chunks of a document.
fn chunks_of(document: &Record) -> ListQuery {
    let linked = Some(("document_id", document.id.as_str()));
    ListQuery { limit: 1, ..query("document_chunk", vec![document.project.clone()], linked) }
}

/// The response of `get-document-status`. Chunks are written all at once, so progress is 0 or 100.
pub(crate) async fn status(runtime: &Runtime, document: &Record) -> Result<Json> {
    let Ingestion { status, error, error_message, total_pages, skipped_pages, .. } =
        Ingestion::from_document(document)?.unwrap_or_default();
    let chunks = runtime.reader.objects(&chunks_of(document)).await?.total;
    let is_ready = status == Status::Ready;
    let progress = (status != Status::Failed).then_some(if is_ready { 100 } else { 0 });
    Ok(json!({
        "id": document.id, "status": status, "chunk_count": chunks, "total_chunks": is_ready.then_some(chunks),
        "total_pages": total_pages, "skipped_pages": skipped_pages, "progress": progress, "error": error,
        "error_message": error_message,
    }))
}
