//! A reader of external properties that records which ones were requested.

use pkl_core::host::{Listed, ReadError, Resource, ResourceReader};
use pkl_core::reader::{PropertyReader, percent_decode};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// The names of the properties that an evaluation requested. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct RequestedProperties(Arc<Mutex<BTreeSet<String>>>);

impl RequestedProperties {
    /// Whether a property was requested.
    pub(super) fn has(&self, name: &str) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(name)
    }
}

/// A [`PropertyReader`] that records each requested name.
pub(super) struct RecordingReader {
    reader: PropertyReader,
    requested: RequestedProperties,
}

impl RecordingReader {
    pub(super) fn new(
        properties: impl IntoIterator<Item = (String, String)>,
        requested: RequestedProperties,
    ) -> Self {
        Self { reader: PropertyReader::new(properties), requested }
    }
}

impl ResourceReader for RecordingReader {
    fn scheme(&self) -> &str {
        self.reader.scheme()
    }

    fn is_hierarchical(&self) -> bool {
        self.reader.is_hierarchical()
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let name = uri.split_once(':').map_or(uri, |(_, name)| name);
        let name = percent_decode(name);
        self.requested.0.lock().unwrap_or_else(PoisonError::into_inner).insert(name);
        self.reader.read(uri)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.reader.list(uri)
    }
}
