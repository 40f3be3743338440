//! Receipts: one file for each client token, which says how far its change got.
//!
//! The process that works on a change holds the file's lock. Each line is an encrypted [`Entry`].
//!
//! | Lock | Content | Meaning |
//! |---|---|---|
//! | any | an outcome | The change is over |
//! | held | no outcome | It is running, perhaps in an earlier bridge |
//! | free | nothing | It was never sent to the provider |
//! | free | only its start | Its bridge died: the outcome is unknown |

use formwork_model::{ClientToken, InstanceKey, Json};
use formwork_plugin::{Operation, ProgressResult};
use formwork_secret::Sealed;
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The age at which [`Receipts::prune`] considers a receipt.
const PRUNE_AFTER: Duration = Duration::from_hours(7 * 24);

/// The record that a change is about to be sent.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct ChangeStart {
    /// The identity of an object to be created that was seen not to exist, or its id as a string.
    pub(crate) absent: Option<Json>,
    /// The places of the declaration's secrets.
    pub(crate) hidden: crate::value::paths::SecretPatterns,
}

/// How a change ended.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ChangeOutcome {
    pub(crate) result: ProgressResult,
    /// The object's private bytes.
    pub(crate) stored: Option<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Entry {
    Start(ChangeStart),
    Outcome(Box<ChangeOutcome>),
}

/// The state of a change, according to its receipt.
pub(crate) enum ReceiptState {
    /// Another task or process holds the lock, and there is no outcome yet.
    Running { has_started: bool },
    /// The change is over. The receipt is included, locked, if its lock was free.
    Over(Box<ChangeOutcome>, Option<Receipt>),
    /// The change was never sent.
    Unsent(Receipt),
    /// The change was sent, and its outcome was never written.
    Abandoned(ChangeStart),
}

/// The directory of receipts.
pub(crate) struct Receipts {
    directory: PathBuf,
    handle: File,
    pub(crate) key: InstanceKey,
    /// Set if no host gave a directory.
    _temporary: Option<tempfile::TempDir>,
}

impl Receipts {
    pub(crate) fn open(directory: PathBuf, key: InstanceKey) -> io::Result<Self> {
        Ok(Self { handle: File::open(&directory)?, directory, key, _temporary: None })
    }

    /// Receipts that last as long as the process.
    pub(crate) fn temporary() -> io::Result<Self> {
        let temporary = tempfile::Builder::new().prefix("formwork-receipts-").tempdir()?;
        let opened = Self::open(temporary.path().to_owned(), InstanceKey::generate())?;
        Ok(Self { _temporary: Some(temporary), ..opened })
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    fn path(&self, token: ClientToken) -> PathBuf {
        self.directory.join(token.to_string())
    }

    /// Reads a token's receipt. A missing one is created if `create` is set, and is a `NotFound` error otherwise.
    pub(crate) fn find(&self, token: ClientToken, create: bool) -> io::Result<ReceiptState> {
        let mut file =
            OpenOptions::new().read(true).append(true).create(create).mode(0o600).open(self.path(token))?;
        let is_ours = match file.try_lock() {
            Ok(()) => true,
            Err(TryLockError::WouldBlock) => false,
            Err(TryLockError::Error(error)) => return Err(error),
        };
        let mut content = Vec::new();
        file.read_to_end(&mut content)?;
        let mut entries = content.split(|byte| *byte == b'\n').filter_map(|line| self.decrypt(token, line));
        let last = entries.next_back();
        let receipt = is_ours.then(|| Receipt { file, token, key: self.key.clone() });
        Ok(match (last, receipt) {
            (Some(Entry::Outcome(outcome)), receipt) => ReceiptState::Over(outcome, receipt),
            (_, None) => ReceiptState::Running { has_started: !content.is_empty() },
            (Some(Entry::Start(start)), Some(_)) => ReceiptState::Abandoned(start),
            (None, Some(receipt)) if content.is_empty() => ReceiptState::Unsent(receipt),
            // Damaged, or written under another key: it may have been sent.
            (None, Some(_)) => ReceiptState::Abandoned(ChangeStart::default()),
        })
    }

    /// Decrypts one line of a receipt; `None` if it is damaged, or has another key or token.
    fn decrypt(&self, token: ClientToken, line: &[u8]) -> Option<Entry> {
        let sealed = Sealed::parse(std::str::from_utf8(line).ok()?).ok()?;
        serde_json::from_slice(self.key.open(token.to_string().as_bytes(), &sealed).ok()?.expose()).ok()
    }

    /// Makes the names of all receipts durable.
    pub(crate) fn flush_names(&self) -> io::Result<()> {
        self.handle.sync_all()
    }

    /// Removes a receipt, unless its change is still running: its outcome may then be asked for later.
    pub(crate) fn remove(&self, token: ClientToken) {
        let path = self.path(token);
        if File::open(&path).is_ok_and(|file| file.try_lock().is_ok()) {
            let _ = std::fs::remove_file(path);
        }
    }

    /// Removes old receipts that a killed host never released and that nothing depends on: those of changes that were not
    /// sent, and those of deletes, which can be repeated.
    pub(crate) fn prune(&self) {
        for entry in std::fs::read_dir(&self.directory).into_iter().flatten().flatten() {
            let age = entry
                .metadata()
                .and_then(|metadata| metadata.modified())
                .ok()
                .and_then(|at| at.elapsed().ok());
            let token = entry.file_name().to_str().and_then(|name| name.parse().ok());
            let Some(token) = token else { continue };
            if age.is_none_or(|age| age <= PRUNE_AFTER) {
                continue;
            }
            let _lock = match self.find(token, false) {
                Ok(ReceiptState::Unsent(receipt)) => receipt,
                Ok(ReceiptState::Over(outcome, Some(receipt)))
                    if outcome.result.operation == Operation::Delete =>
                {
                    receipt
                }
                _ => continue,
            };
            let _ = std::fs::remove_file(entry.path());
        }
    }
}

/// A locked receipt.
pub(crate) struct Receipt {
    file: File,
    token: ClientToken,
    key: InstanceKey,
}

impl Receipt {
    pub(crate) fn write_start(&self, start: ChangeStart) -> io::Result<()> {
        self.append(&Entry::Start(start))
    }

    pub(crate) fn write_outcome(&self, outcome: ChangeOutcome) -> io::Result<()> {
        self.append(&Entry::Outcome(Box::new(outcome)))
    }

    /// Forgets an outcome that had no effect, so that the change can be tried again.
    pub(crate) fn clear(&self) -> io::Result<()> {
        self.file.set_len(0)
    }

    pub(crate) fn flush(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    /// Encrypts an entry, and appends it as a line.
    fn append(&self, entry: &Entry) -> io::Result<()> {
        let sealed = self.key.seal(self.token.to_string().as_bytes(), &serde_json::to_vec(entry)?);
        (&self.file).write_all(format!("{}\n", sealed.as_str()).as_bytes())
    }
}

/// A child that is being started holds a copy of every descriptor for a moment, and with it the lock.
impl Drop for Receipt {
    fn drop(&mut self) {
        let _ = self.file.unlock();
    }
}
