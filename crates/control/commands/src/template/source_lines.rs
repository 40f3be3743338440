//! The text of a template as its sender may quote it. A client knows only the platform's types, so it masks the
//! properties of all others. The server knows which of them are secret.

use super::Templates;
use formwork_core_model::SourceFile;
use formwork_formation::redacted_source;
use formwork_platform::Platform;
use futures_util::future::BoxFuture;
use std::borrow::Cow;

/// The number of characters on each side of a location that a client may show.
const REACH: usize = 120;

/// A template that is masked twice.
#[derive(Debug)]
pub struct MaskedSource {
    by_client: SourceFile,
    by_server: SourceFile,
}

impl Templates {
    /// Masks the secrets in a template's text; `None` if a client needs no help to show the rest.
    pub fn masked_source<'a>(&'a self, text: &'a str) -> BoxFuture<'a, Option<MaskedSource>> {
        Box::pin(self.blocking.run(move || {
            // `redacted_source` masks what may be secret, and borrows the text if nothing is.
            let Cow::Owned(by_client) = redacted_source(text, &*Platform::catalog()) else { return None };
            let by_server = redacted_source(text, &*self.services.catalog);
            (by_server != by_client.as_str()).then(|| MaskedSource {
                by_server: SourceFile::new("", by_server),
                by_client: SourceFile::new("", by_client),
            })
        }))
    }
}

impl MaskedSource {
    /// The part of a line around a column, with the column at which it begins; `None` if a client has the same.
    pub fn around(&self, line: u32, column: usize) -> Option<(usize, String)> {
        let skipped = column.saturating_sub(1 + REACH);
        let [known, shown] = [&self.by_client, &self.by_server]
            .map(|file| file.line(line).chars().skip(skipped).take(2 * REACH).collect::<String>());
        (known != shown).then_some((skipped + 1, shown))
    }
}
