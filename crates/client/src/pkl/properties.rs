//! External properties, with a note of which were asked for.

use pkl_core::host::{Listed, ReadError, Resource, ResourceReader};
use pkl_core::reader::{PropertyReader, percent_decode};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// The names of the properties that an evaluation asked for. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Asked(Arc<Mutex<BTreeSet<String>>>);

impl Asked {
    /// Whether a property was asked for.
    pub(super) fn has(&self, name: &str) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(name)
    }
}

/// Answers like the reader of external properties, and takes note.
pub(super) struct NotingReader {
    reader: PropertyReader,
    asked: Asked,
}

impl NotingReader {
    pub(super) fn new(properties: impl IntoIterator<Item = (String, String)>, asked: Asked) -> Self {
        Self { reader: PropertyReader::new(properties), asked }
    }
}

impl ResourceReader for NotingReader {
    fn scheme(&self) -> &str {
        self.reader.scheme()
    }

    fn is_hierarchical(&self) -> bool {
        self.reader.is_hierarchical()
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let name = uri.split_once(':').map_or(uri, |(_, name)| name);
        let name = percent_decode(name);
        self.asked.0.lock().unwrap_or_else(PoisonError::into_inner).insert(name);
        self.reader.read(uri)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.reader.list(uri)
    }
}
