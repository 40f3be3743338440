//! Records what evaluations read besides Pkl modules: which variables they use, and whether a secret may have reached
//! them.

use formwork_forma::library;
use parking_lot::Mutex;
use pkl_core::EvaluatorBuilder;
use pkl_core::host::{Listed, ReadError, Resource, ResourceReader};
use pkl_core::reader::percent_decode;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The reads of resources. It has no `Debug`, since the values may be secret.
#[derive(Default)]
pub(super) struct ReadLog {
    /// The external properties and environment variables that were requested, by `scheme:name`; `None` for one that
    /// is not set.
    pub(super) requested: BTreeMap<String, Option<String>>,
    /// Whether any resource was found.
    pub(super) has_found: bool,
}

/// Logs the reads of the readers that were added so far, except that of the built-in functions.
pub(super) fn observe(builder: EvaluatorBuilder, log: &Arc<Mutex<ReadLog>>) -> EvaluatorBuilder {
    builder.map_resource_readers(|reader| {
        if reader.scheme() == library::SCHEME {
            return reader;
        }
        Box::new(LoggedReader { reader, log: Arc::clone(log) })
    })
}

struct LoggedReader {
    reader: Box<dyn ResourceReader>,
    log: Arc<Mutex<ReadLog>>,
}

impl ResourceReader for LoggedReader {
    fn scheme(&self) -> &str {
        self.reader.scheme()
    }

    fn is_hierarchical(&self) -> bool {
        self.reader.is_hierarchical()
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let found = self.reader.read(uri)?;
        let mut log = self.log.lock();
        log.has_found |= found.is_some();
        if let scheme @ ("prop" | "env") = self.scheme() {
            let name = percent_decode(uri.split_once(':').map_or(uri, |(_, name)| name));
            let value = if let Some(Resource::Text(text)) = &found { Some(text.to_string()) } else { None };
            log.requested.insert(format!("{scheme}:{name}"), value);
        }
        Ok(found)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.reader.list(uri)
    }
}
