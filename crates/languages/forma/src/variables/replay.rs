//! Replays the reads of the real evaluation in one with dummy values, so that only the secrets differ.

use parking_lot::{Mutex, MutexGuard};
use pkl_core::host::{Listed, ReadError, Resource, ResourceReader};
use std::collections::HashMap;
use std::sync::Arc;

/// The property that `@formae` reads when it meets a secret variable. Its value is the first dummy value to try.
const DUMMY_VALUES: &str = "prop:$standIns";

/// The schemes whose reads have no effect outside this machine. Only these are read with a dummy value in the URI.
const LOCAL: [&str; 8] =
    ["prop", "env", "file", "libext", "tfvars", "modulepath", "package", "projectpackage"];

type ReadResult = Result<Option<Resource>, ReadError>;

/// The record of the real evaluation. It has no `Debug`, since the answers may be secret.
#[derive(Default)]
pub(super) struct Record {
    /// Whether the evaluator is that of a forma. Otherwise nothing is recorded or held back.
    pub(super) is_active: bool,
    /// Whether a secret variable has been met.
    pub(super) has_secrets: bool,
    /// The first dummy value to try, during an evaluation with dummy values.
    pub(super) dummy_value: Option<u8>,
    /// The lines of `trace` since a secret variable was met.
    pub(super) traces: Vec<String>,
    /// For each URI, its answers, and how many of them have been repeated.
    answers: HashMap<String, (Vec<ReadResult>, usize)>,
}

impl Record {
    /// Begins an evaluation with dummy values.
    pub(super) fn rewind(&mut self, dummy_value: u8) {
        self.dummy_value = Some(dummy_value);
        self.traces.clear();
        self.answers.values_mut().for_each(|(_, repeated)| *repeated = 0);
    }

    /// The name and value of each environment variable that was read.
    pub(super) fn environment(&self) -> Vec<(&str, &str)> {
        self.answers
            .iter()
            .filter_map(|(uri, (answers, _))| match answers.first() {
                Some(Ok(Some(Resource::Text(value)))) => Some((uri.strip_prefix("env:")?, &**value)),
                _ => None,
            })
            .collect()
    }

    /// The next recorded answer for a URI, or the last one if all are used; `None` if the URI was never read.
    fn repeat(&mut self, uri: &str) -> Option<ReadResult> {
        let (answers, repeated) = self.answers.get_mut(uri)?;
        *repeated += 1;
        answers.get(*repeated - 1).or(answers.last()).cloned()
    }
}

/// A record that an evaluator's readers and its host share.
#[derive(Clone, Default)]
pub(super) struct Shared(Arc<Mutex<Record>>);

impl Shared {
    pub(super) fn lock(&self) -> MutexGuard<'_, Record> {
        self.0.lock()
    }
}

/// A reader that records or repeats the answers of another.
pub(super) struct Replaying {
    pub(super) reader: Box<dyn ResourceReader>,
    pub(super) record: Shared,
}

impl ResourceReader for Replaying {
    fn scheme(&self) -> &str {
        self.reader.scheme()
    }

    fn is_hierarchical(&self) -> bool {
        self.reader.is_hierarchical()
    }

    /// Records the answer during the real evaluation, and repeats it during one with dummy values.
    fn read(&self, uri: &str) -> ReadResult {
        let mut record = self.record.lock();
        let dummy_value = record.dummy_value;
        // A lookup's URI has its target's credentials, so its reader repeats the answers itself.
        let is_active = record.is_active && self.scheme() != "lookup";
        if is_active && uri == DUMMY_VALUES {
            // No value from the command line counts, so dummy values are never applied.
            record.has_secrets = true;
            return Ok(dummy_value.map(|first| Resource::Text(first.to_string().into())));
        }
        if is_active && dummy_value.is_some() {
            if let Some(answer) = record.repeat(uri) {
                return answer;
            }
            if !LOCAL.contains(&self.scheme()) {
                return Err(ReadError::Failed("its address depends on a secret variable".to_owned()));
            }
        }
        drop(record);
        let answer = self.reader.read(uri);
        if is_active && dummy_value.is_none() {
            self.record.lock().answers.entry(uri.to_owned()).or_default().0.push(answer.clone());
        }
        answer
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.reader.list(uri)
    }
}
