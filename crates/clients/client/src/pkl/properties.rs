//! Readers of external properties and environment variables that record which ones were requested.

use parking_lot::Mutex;
use pkl_core::host::{Listed, ReadError, Resource, ResourceReader};
use pkl_core::reader::percent_decode;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The values that an evaluation requested, by `scheme:name`; `None` for one that is not set. Clones share them. It has
/// no `Debug`, since the values may be secret.
#[derive(Clone, Default)]
pub(super) struct RequestedProperties(Arc<Mutex<BTreeMap<String, Option<String>>>>);

impl RequestedProperties {
    /// Whether a property was requested.
    pub(super) fn has(&self, name: &str) -> bool {
        self.0.lock().contains_key(&format!("prop:{name}"))
    }

    /// The values that were requested and are set.
    pub(super) fn values(&self) -> BTreeMap<String, String> {
        let requested = self.0.lock();
        requested.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect()
    }
}

/// A reader of named values that records each request.
pub(super) struct RecordingReader<R> {
    reader: R,
    requested: RequestedProperties,
}

impl<R> RecordingReader<R> {
    pub(super) fn new(reader: R, requested: RequestedProperties) -> Self {
        Self { reader, requested }
    }
}

impl<R: ResourceReader> ResourceReader for RecordingReader<R> {
    fn scheme(&self) -> &str {
        self.reader.scheme()
    }

    fn is_hierarchical(&self) -> bool {
        self.reader.is_hierarchical()
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let name = percent_decode(uri.split_once(':').map_or(uri, |(_, name)| name));
        let found = self.reader.read(uri)?;
        let value = if let Some(Resource::Text(text)) = &found { Some(text.to_string()) } else { None };
        let name = format!("{}:{name}", self.scheme());
        self.requested.0.lock().insert(name, value);
        Ok(found)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.reader.list(uri)
    }
}
