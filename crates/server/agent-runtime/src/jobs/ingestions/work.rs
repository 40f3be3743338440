//! Runs one attempt at turning a document's file into text.
//!
//! The worker holds a lease on the document.

use super::converter;
use crate::ingestion::{self, Attempt, Chunking, Converted, Pages, Plan};
use crate::jobs::lease::{Lease, after};
use crate::{Code, Error, Record, Result, Runtime};
use formwork_model::ProjectId;
use formwork_platform::ingested::Ingestion;
use formwork_platform::work::queue::{self, Kind};
use formwork_platform::{FileBytes, Platform};
use serde::Deserialize;
use std::time::Duration;

/// An attempt fails after this many starts, because the file itself may be crashing the processes.
const MOST_STARTS: u32 = 3;
/// How long a converter has to call back.
const CALLBACK_TIME: Duration = Duration::from_mins(30);

/// A document's system part.
#[derive(Deserialize)]
pub(super) struct Backing {
    pub(super) file_id: String,
}

/// Loads a file of a project. No permission is checked.
pub(super) async fn bytes_of(runtime: &Runtime, project: &ProjectId, file: &str) -> Result<FileBytes> {
    let platform = Platform::new(runtime.store.clone(), runtime.key.clone());
    Ok(platform.rest_download(Some(std::slice::from_ref(project)), file).await?)
}

/// Runs the open attempt of a claimed document, and stores its text, its failure, or that a callback is awaited.
pub(in crate::jobs) async fn carry_out(runtime: &Runtime, lease: &Lease) -> Result<()> {
    let started = lease.write(runtime, |tx, document| {
        let failure = match Attempt::from_document(&document)? {
            None => return Ok(queue::remove(tx.raw, &document.id).map(|()| None)?),
            // A deferred attempt becomes due again only when the time for its callback is over.
            Some(attempt) if attempt.is_deferred => {
                Error::new(Code::ConversionTimeout, "The converter did not call back within 30 minutes.")
            }
            Some(attempt) if attempt.starts >= MOST_STARTS => Error::new(
                Code::IngestionTimeout,
                format!("The ingestion was interrupted {MOST_STARTS} times."),
            ),
            Some(attempt) => {
                let attempt = Attempt { starts: attempt.starts + 1, ..attempt };
                attempt.save(tx, &document)?;
                return Ok(Some((document, attempt)));
            }
        };
        ingestion::finish(tx, &document, Err(failure)).map(|()| None)
    });
    let Some((document, mut attempt)) = started.await? else { return Ok(()) };
    let outcome = Box::pin(text_of(runtime, lease, &document, &mut attempt)).await;
    // Work that the end of this process cut short is taken up again.
    if outcome.is_err() && runtime.stopping.is_triggered() {
        return lease.release(runtime).await;
    }
    let ended = lease.write(runtime, move |tx, document| match outcome {
        Ok(Converted::Ready(pages)) => ingestion::finish(tx, &document, Ok((pages, attempt.chunking))),
        Ok(Converted::Pending) => {
            Attempt { is_deferred: true, ..attempt }.save(tx, &document)?;
            let due = after(tx.now()?, CALLBACK_TIME);
            Ok(queue::put(tx.raw, Kind::Ingestion, &document.id, due)?)
        }
        Err(error) => ingestion::finish(tx, &document, Err(error)),
    });
    ended.await
}

/// Extracts the text, and asks the rule's converter if there is none.
async fn text_of(
    runtime: &Runtime,
    lease: &Lease,
    document: &Record,
    attempt: &mut Attempt,
) -> Result<Converted> {
    let content_type = Ingestion::from_document(document)?.unwrap_or_default().content_type;
    let Plan { format, rule } = Plan::load(runtime, &document.project, &content_type).await?;
    let Backing { file_id } = document.system_part()?;
    let FileBytes { bytes, filename, .. } = bytes_of(runtime, &document.project, &file_id).await?;
    let file = converter::Source { id: file_id, filename, content_type, bytes: bytes.into() };
    let mut pages = Pages::default();
    if let Some(format) = format {
        pages = ingestion::extract(runtime, format, &file.content_type, file.bytes.clone()).await?;
    }
    let rule = match rule {
        Some(rule) if pages.count() == 0 => rule,
        _ => return Ok(Converted::Ready(pages)),
    };
    // Saved first, because the callback may come before the converter's own answer.
    attempt.chunking = Chunking::or(attempt.chunking, rule.chunking);
    let saved = attempt.clone();
    lease.write(runtime, move |tx, document| saved.save(tx, &document)).await?;
    converter::convert(runtime, document, attempt, &rule, &file).await
}
