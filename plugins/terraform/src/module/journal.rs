//! The record of a call's latest run: one encrypted file among the plugin's receipts, rewritten whenever the run saves.
//!
//! The process that runs the call holds its lock. The record serves as the run's receipt, and it has any state that
//! has not reached Formwork's store: because the host died, or gave up waiting.
//!
//! A record lags behind its run. The run's tally has a byte for each change that the program began, and a line end once
//! the program has ended. Another process writes it, so it shows whether a killed plugin had recorded them all.

use super::stored::CallState;
use crate::failure::Failure;
use formwork_core_model::group::LogLine;
use formwork_files::{Flush, Mode};
use formwork_model::{InstanceKey, NativeId, sha256_hex};
use formwork_plugin::Operation;
use formwork_secret::Sealed;
use serde::{Deserialize, Serialize};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// A run, as far as it has got.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) operation: Operation,
    /// The earlier runs whose state this one continues, as far as the store may still have it.
    pub(super) continues: Vec<String>,
    /// Its `run` is this run's token.
    pub(super) stored: CallState,
    /// How many of the changes that the program began it takes into account.
    #[serde(default)]
    pub(super) starts: usize,
    /// How it ended, if it has: with success, or with a message.
    pub(super) outcome: Option<Result<(), String>>,
    /// The end of its log, with its warnings and its failed scripts' output. Another process may report the outcome.
    #[serde(default)]
    pub(super) last_lines: Vec<LogLine>,
}

impl Record {
    /// Whether its state is a later version of `stored`. That is false if another machine has run the call since.
    pub(super) fn supersedes(&self, stored: &CallState) -> bool {
        self.continues.contains(&stored.run)
            || self.stored.run == stored.run && self.stored.saves > stored.saves
    }
}

/// The directory of records.
pub(super) struct Journal {
    directory: PathBuf,
    key: InstanceKey,
}

/// The right to run a call.
pub(super) struct Lock(File);

/// A child that is being started holds a copy of every descriptor for a moment, and with it the lock.
impl Drop for Lock {
    fn drop(&mut self) {
        let _ = self.0.unlock();
    }
}

impl Journal {
    pub(super) fn new(directory: PathBuf, key: InstanceKey) -> Self {
        Self { directory, key }
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// The path of one of a call's files: its record, tally, lock or request to stop.
    fn path(&self, id: &NativeId, ending: &str) -> PathBuf {
        self.directory.join(format!("{}.{ending}", &sha256_hex(id.as_str().as_bytes())[..32]))
    }

    /// The failure for an I/O error in the directory of records.
    fn unusable(&self, error: &io::Error) -> Failure {
        Failure::Unavailable(format!("cannot use the records in `{}`: {error}", self.directory.display()))
    }

    /// Takes a call's lock; `None` if it is held already.
    pub(super) fn try_lock(&self, id: &NativeId) -> Result<Option<Lock>, Failure> {
        let opened = OpenOptions::new().append(true).create(true).mode(0o600).open(self.path(id, "lock"));
        let file = opened.map_err(|error| self.unusable(&error))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(Lock(file))),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(self.unusable(&error)),
        }
    }

    /// A call's record. One that was written under another key counts as none.
    pub(super) fn read(&self, id: &NativeId) -> Result<Option<Record>, Failure> {
        let text = match fs::read_to_string(self.path(id, "run")) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(self.unusable(&error)),
        };
        let opened =
            Sealed::parse(text).ok().and_then(|sealed| self.key.open(id.as_str().as_bytes(), &sealed).ok());
        let mut record: Option<Record> = opened.and_then(|plain| serde_json::from_slice(plain.expose()).ok());
        // If the program has ended and the record covers every change that it began, the other planned creates
        // never started, and are not in doubt.
        if let Some(record) = record.as_mut().filter(|record| !record.stored.pending.is_empty())
            && fs::read(self.tally(id))
                .is_ok_and(|tally| tally.len() == record.starts + 1 && tally.ends_with(b"\n"))
        {
            record.stored.pending.clear();
            record.stored.saves += 1;
        }
        Ok(record)
    }

    /// The path of a call's tally.
    pub(super) fn tally(&self, id: &NativeId) -> PathBuf {
        self.path(id, "tally")
    }

    /// Resets the tally to zero changes. Unless the program `is_running`, the tally also says that it has ended.
    pub(super) fn reset_tally(&self, id: &NativeId, is_running: bool) -> Result<(), Failure> {
        let content = if is_running { "" } else { "\n" };
        self.replace(&self.tally(id), content, Flush::ContentsAndName)
    }

    /// Asks the process that has a run to stop it. That is another one if the run has outlived its host.
    pub(super) fn request_stop(&self, id: &NativeId, run: &str, is_graceful: bool) -> Result<(), Failure> {
        self.replace(&self.path(id, "stop"), &format!("{run} {is_graceful}"), Flush::Nothing)
    }

    /// Whether the request to stop a run is graceful; `None` if there is none.
    pub(super) fn stop_request(&self, id: &NativeId, run: &str) -> Option<bool> {
        fs::read_to_string(self.path(id, "stop")).ok()?.strip_prefix(run)?.trim().parse().ok()
    }

    /// Encrypts a call's record, and replaces its file durably.
    pub(super) fn write(&self, id: &NativeId, record: &Record) -> Result<(), Failure> {
        let plain = serde_json::to_vec(record).map_err(|error| self.unusable(&error.into()))?;
        let sealed = self.key.seal(id.as_str().as_bytes(), &plain);
        self.replace(&self.path(id, "run"), sealed.as_str(), Flush::ContentsAndName)
    }

    fn replace(&self, path: &Path, content: &str, flush: Flush) -> Result<(), Failure> {
        formwork_files::write(path, content.as_bytes(), Mode::Private, flush)
            .map_err(|error| self.unusable(&error))
    }

    /// Removes the record of a run whose outcome is in the store.
    pub(super) fn remove(&self, id: &NativeId, run: &str) {
        if let Ok(Some(_lock)) = self.try_lock(id)
            && self.read(id).is_ok_and(|found| found.is_none_or(|record| record.stored.run == run))
        {
            for ending in ["run", "tally", "stop", "lock"] {
                let _ = fs::remove_file(self.path(id, ending));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn planned_creates_stay_in_doubt_unless_the_tally_shows_that_the_record_missed_nothing() {
        let directory = tempfile::tempdir().expect("a directory");
        let journal = Journal::new(directory.path().to_owned(), InstanceKey::from_bytes([1; 32]));
        let id = NativeId::new("module-1");
        let mut stored = CallState::new();
        stored.pending.insert("a_b.c".to_owned());
        let record = Record {
            operation: Operation::Create,
            continues: Vec::new(),
            stored,
            starts: 2,
            outcome: None,
            last_lines: Vec::new(),
        };
        assert!(journal.write(&id, &record).is_ok());
        for (tally, is_complete) in [("..\n", true), ("...\n", false), ("..", false), ("...", false)] {
            fs::write(journal.tally(&id), tally).expect("it is written");
            let read = journal.read(&id).ok().flatten().expect("it is there");
            assert_eq!(read.stored.pending.is_empty(), is_complete, "{tally:?}");
            assert_eq!(read.supersedes(&record.stored), is_complete, "{tally:?}");
        }
    }
}
