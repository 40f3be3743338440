//! Finds and reads modules as an evaluation would, without evaluating any: for tools that work on source text.

use crate::Evaluator;
use crate::host::Listed;

impl Evaluator {
    /// The absolute URI of what the module at `base` imports as `written`. A module that several readers have, such as
    /// one of a local dependency, keeps the URI that its own imports are resolved against.
    pub fn resolve_import(&self, base: &str, written: &str) -> Option<String> {
        self.readers.resolve_module(base, written).ok()
    }

    /// The URI by which another reader has the same module, such as the file of a module in a local dependency.
    pub fn other_uri(&self, uri: &str) -> Option<String> {
        self.readers.other_uri(uri)
    }

    /// The source of the module at an absolute URI, if it exists and may be loaded.
    pub fn module_source(&self, uri: &str) -> Option<String> {
        self.readers.read_module(uri).ok()
    }

    /// The modules and directories in the directory at an absolute URI, which ends with a slash.
    pub fn list_modules(&self, uri: &str) -> Vec<Listed> {
        self.readers.module_reader(uri).and_then(|reader| reader.list(uri).ok()).unwrap_or_default()
    }
}
