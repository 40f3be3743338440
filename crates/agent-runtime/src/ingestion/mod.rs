//! Ingestion: how an uploaded file becomes the text of a document. `jobs` runs it.

mod attempt;
mod pages;
mod pdf;
mod pdf_fonts;
mod rules;
mod text;

pub(crate) use attempt::{Attempt, Chunking, Purpose, finish, status};
pub(crate) use pages::{Converted, Pages};
pub(crate) use rules::{Converter, Delivery, Format, Plan, Rule, media_type};
pub(crate) use text::decode;

use crate::{Code, Error, Result, Runtime};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Semaphore, oneshot};

/// How long a file may be parsed.
const TIME: Duration = Duration::from_secs(60);
/// The parsers recurse into nested structures. Only the part that is used takes memory.
const STACK: usize = 256 << 20;

/// The places of files that are being parsed.
struct Parsers(Arc<Semaphore>);

impl Default for Parsers {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(2)))
    }
}

/// The text of a file, extracted on a thread of its own. A parser that panics fails only this file.
pub(crate) async fn extract(
    runtime: &Runtime,
    format: Format,
    content_type: &str,
    bytes: Arc<[u8]>,
) -> Result<Pages> {
    let place = runtime.state::<Parsers>().0.clone().acquire_owned().await;
    let ((tell, told), content_type) = (oneshot::channel(), content_type.to_owned());
    let parse = move || {
        let (_place, deadline) = (place, Instant::now() + TIME);
        let _ = tell.send(match format {
            Format::Text => decode(&bytes, &content_type).and_then(|text| Pages::of_text(&text)),
            Format::Html => text::of_html(&bytes, &content_type, deadline),
            Format::Pdf => pdf::pages(&bytes, deadline),
        });
    };
    let started = std::thread::Builder::new().name("ingestion".to_owned()).stack_size(STACK).spawn(parse);
    started.map_err(|error| Error::internal(format!("cannot start a thread: {error}")).transient(true))?;
    let failed = |why: &str| Error::new(Code::FileParseFailed, format!("The file cannot be read: {why}."));
    match tokio::time::timeout(2 * TIME, told).await {
        Ok(Ok(pages)) => pages,
        Ok(Err(_)) => Err(failed("the parser failed on it")),
        Err(_) => Err(failed("parsing it takes too long")),
    }
}
