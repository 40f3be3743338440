//! The answers that a module's data sources gave to a plan.
//!
//! An apply plans its module again, with the final inputs and the latest state. A data source may answer differently each
//! time, so that plan gets the answers of the one that was shown. The host keeps them among the plan's secrets.

use super::read_arguments::Exchange;
use crate::type_facts::FACTS;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_secret::{hex, random_bytes};
use parking_lot::Mutex;
use prost::Message;
use prost::bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The most bytes of encoded answers. They travel in one message with the module's state.
const MAX_BYTES: usize = 4 << 20;

/// The reads of one plan. All of it is secret.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Reads {
    /// The same for every plan that repeats this one.
    pub(super) id: String,
    /// The result of `plantimestamp()`.
    pub(super) time: String,
    /// The identity of the working directory, in which a data source may have left files.
    directory: String,
    /// The answers in Base64, by the digest of their request. Several blocks may send the same one.
    answers: BTreeMap<String, VecDeque<String>>,
}

/// Records the reads of a plan while it is made, and repeats those of an earlier one.
pub(super) struct Recorder {
    earlier: Mutex<BTreeMap<String, VecDeque<String>>>,
    /// Whether the earlier plan was made in another directory, which has the files that its data sources wrote.
    pub(super) has_moved: bool,
    reads: Mutex<Reads>,
    /// The bytes of all answers, also of those for which there was no room.
    bytes: AtomicUsize,
    /// All reads, also those that are never repeated.
    exchanges: Mutex<Vec<Exchange>>,
}

/// The part of a data source's request that names it.
#[derive(Message)]
struct ReadRequest {
    #[prost(string, tag = "1")]
    type_name: String,
}

/// The present time, as `plantimestamp()` gives it.
pub(super) fn now() -> String {
    jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

/// Whether the answer to an encoded request may be given again.
pub(super) fn is_repeatable(request: &Bytes) -> bool {
    ReadRequest::decode(request.clone()).is_ok_and(|read| !FACTS.writing_reads.has(&read.type_name))
}

/// A text that differs for another directory, and for a fresh checkout at the same path.
fn identity(directory: &Path) -> String {
    let found = directory.metadata().ok().map(|found| (found.ino(), found.created().ok()));
    format!("{} {found:?}", directory.display())
}

impl Recorder {
    /// A recorder for a plan in this working directory. It repeats the answers and the time of `earlier`, if given.
    pub(super) fn new(earlier: Option<&Reads>, directory: &Path) -> Self {
        let directory = identity(directory);
        let mut reads = earlier.cloned().unwrap_or_else(|| Reads {
            id: hex(&random_bytes::<16>()),
            time: now(),
            directory: directory.clone(),
            answers: BTreeMap::new(),
        });
        let answers = std::mem::take(&mut reads.answers);
        Self {
            earlier: Mutex::new(answers),
            has_moved: reads.directory != directory,
            bytes: AtomicUsize::new(0),
            exchanges: Mutex::default(),
            reads: Mutex::new(reads),
        }
    }

    /// The earlier plan's next answer to a request.
    pub(super) fn take_earlier(&self, digest: &str) -> Option<Bytes> {
        let answer = self.earlier.lock().get_mut(digest)?.pop_front()?;
        STANDARD.decode(answer).ok().map(Bytes::from)
    }

    /// Records an answer, unless there is no room for it.
    pub(super) fn note(&self, digest: String, answer: &[u8]) {
        let answer = STANDARD.encode(answer);
        if self.bytes.fetch_add(answer.len(), Ordering::Relaxed) + answer.len() <= MAX_BYTES {
            self.reads.lock().answers.entry(digest).or_default().push_back(answer);
        }
    }

    /// Records a request with the answer that the program got.
    pub(super) fn note_exchange(&self, request: Bytes, answer: Bytes) {
        self.exchanges.lock().push(Exchange { request, answer });
    }

    /// The requests that have been answered so far.
    pub(super) fn exchanges(&self) -> Vec<Exchange> {
        self.exchanges.lock().clone()
    }

    /// Drops the answers of a run that is repeated.
    pub(super) fn forget(&self) {
        self.reads.lock().answers.clear();
        self.bytes.store(0, Ordering::Relaxed);
    }

    /// The warning for a plan whose answers did not all fit.
    pub(super) fn warning(&self) -> Option<String> {
        let text = "the answers of its data sources are too large to be kept, so the apply may read some again. It fails \
                    if those have changed";
        (self.bytes.load(Ordering::Relaxed) > MAX_BYTES).then(|| text.to_owned())
    }

    /// The reads that have been recorded so far.
    pub(super) fn reads(&self) -> Reads {
        self.reads.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_answer_is_repeated_once_and_only_those_that_were_used_are_passed_on() {
        let home = tempfile::tempdir().expect("a directory");
        let first = Recorder::new(None, home.path());
        first.note("a".to_owned(), b"one");
        first.note("a".to_owned(), b"two");
        first.note("large".to_owned(), &vec![0; MAX_BYTES]);

        let second = Recorder::new(Some(&first.reads()), home.path());
        let answers = ["a", "a", "a", "large"].map(|digest| second.take_earlier(digest));
        assert_eq!(answers, [Some(Bytes::from("one")), Some(Bytes::from("two")), None, None]);
        assert!(!second.has_moved && second.reads().answers.is_empty());
        assert_eq!(second.reads().id, first.reads().id);
        assert!(Recorder::new(Some(&first.reads()), &home.path().join("clone")).has_moved);
    }
}
