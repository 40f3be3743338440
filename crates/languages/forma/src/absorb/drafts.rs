//! Edited modules that are not written yet.

use parking_lot::Mutex;
use pkl_core::host::{Listed, ModuleReader, ReadError};
use pkl_core::reader::{FileReader, percent_decode};
use std::collections::HashMap;
use std::sync::Arc;

/// Source text that an evaluator reads in place of files. It is keyed by decoded URI, since an import may or
/// may not percent-encode a path. Clones share the same drafts.
#[derive(Clone, Default)]
pub struct Drafts(Arc<Mutex<HashMap<String, Arc<str>>>>);

impl Drafts {
    /// Returns a module reader that serves the drafts, and falls back to `files`.
    pub fn over(&self, files: FileReader) -> impl ModuleReader + use<> {
        Reader { drafts: self.clone(), files }
    }

    /// Replaces all drafts with these texts, each with its URI.
    pub fn set(&self, texts: impl Iterator<Item = (String, Arc<str>)>) {
        let texts = texts.map(|(uri, text)| (percent_decode(&uri), text));
        *self.0.lock() = texts.collect();
    }
}

impl std::fmt::Debug for Drafts {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Drafts").finish_non_exhaustive()
    }
}

struct Reader {
    drafts: Drafts,
    files: FileReader,
}

impl ModuleReader for Reader {
    fn scheme(&self) -> &str {
        self.files.scheme()
    }

    fn is_local(&self) -> bool {
        self.files.is_local()
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        let draft = self.drafts.0.lock().get(&percent_decode(uri)).cloned();
        draft.map_or_else(|| self.files.read(uri), |text| Ok(text.to_string()))
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.files.list(uri)
    }
}
