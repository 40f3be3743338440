//! Ingestion: how an uploaded file becomes the text of a document. `jobs` runs it.

mod attempt;
mod pages;
mod parser;
mod pdf;
mod pdf_fonts;
mod rules;
mod text;

pub(crate) use attempt::{Attempt, Chunking, Purpose, finish, status};
pub(crate) use pages::{Converted, Pages};
pub use parser::extract_text_if_asked;
pub(crate) use rules::{Converter, Delivery, Format, Plan, Rule, media_type};
pub(crate) use text::decode;

use crate::{Result, Runtime};
use std::sync::Arc;
use tokio::sync::{Semaphore, oneshot};

/// The semaphore that limits how many files are parsed at once.
struct Parsers(Arc<Semaphore>);

impl Default for Parsers {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(2)))
    }
}

/// The text of a file. A parser that fails or exceeds its limits fails only this file.
pub(crate) async fn extract(
    runtime: &Runtime,
    format: Format,
    content_type: &str,
    bytes: Arc<[u8]>,
) -> Result<Pages> {
    let place = runtime.state::<Parsers>().0.clone().acquire_owned().await;
    let (sender, receiver) = oneshot::channel();
    let content_type = content_type.to_owned();
    // Not one of tokio's threads, which a stopping process would wait for.
    let started = std::thread::Builder::new().spawn(move || {
        let _place = place;
        let _ = sender.send(parser::pages(format, content_type, bytes.to_vec()));
    });
    started.map_err(|error| parser::not_started(&error))?;
    receiver.await.unwrap_or_else(|_| Err(parser::failed("the parser failed on it")))
}
