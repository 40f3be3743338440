//! Records whether evaluations have read anything besides Pkl modules, since that is how most secrets reach them.

use formwork_forma::library;
use pkl_core::EvaluatorBuilder;
use pkl_core::host::{Listed, ReadError, Resource, ResourceReader};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether a resource was found. Clones share the answer.
#[derive(Clone, Default)]
pub(super) struct OutsideReads(Arc<AtomicBool>);

impl OutsideReads {
    /// Observes the readers that were added so far, except that of the built-in functions.
    pub(super) fn observe(&self, builder: EvaluatorBuilder) -> EvaluatorBuilder {
        builder.map_resource_readers(|reader| {
            if reader.scheme() == library::SCHEME {
                return reader;
            }
            Box::new(ObservedReader { reader, reads: self.clone() })
        })
    }

    pub(super) fn happened(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

struct ObservedReader {
    reader: Box<dyn ResourceReader>,
    reads: OutsideReads,
}

impl ResourceReader for ObservedReader {
    fn scheme(&self) -> &str {
        self.reader.scheme()
    }

    fn is_hierarchical(&self) -> bool {
        self.reader.is_hierarchical()
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let found = self.reader.read(uri)?;
        self.reads.0.fetch_or(found.is_some(), Ordering::Relaxed);
        Ok(found)
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.reader.list(uri)
    }
}
