//! Detects a SQLite store that was copied without its write-ahead log, or replaced by an older copy.
//!
//! The file's header holds a generation (SQLite's `user_version`), which rises at each checkpoint. While the log is in
//! use, the file itself has an odd generation and the log has the next even one. So anything that reads both sees an
//! even number, and a copy of the file alone shows an odd one. A marker file beside the store repeats the generation.

use rusqlite::{Connection, Transaction, TransactionBehavior};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The size of the log from which it is copied into the file.
const LOG_BYTES: u32 = 4 << 20;
/// How much the log grows between two attempts while readers keep it from being emptied.
const RETRY_BYTES: u64 = 256 << 10;
/// After how many commits in a row the first checkpoint is tried, if readers prevent it.
const FIRST_ATTEMPTS: u8 = 8;

/// Why the files of a SQLite store are not the whole store.
#[derive(Debug, thiserror::Error)]
pub enum Incomplete {
    /// The database is gone or empty, though its marker shows that it held data.
    #[error("the ledger `{}` is missing or empty, but `{}` shows that it held data", path.display(), marker.display())]
    Missing {
        /// The database.
        path: PathBuf,
        /// Its marker.
        marker: PathBuf,
    },
    /// The database was in use when it was separated from its log.
    #[error("the ledger `{0}` is missing its write-ahead log `{0}-wal`, which holds its latest changes", path.display())]
    NoLog {
        /// The database.
        path: PathBuf,
    },
    /// The database was replaced by an earlier copy.
    #[error("the ledger `{}` is older than its marker `{}`: it was replaced by an earlier copy", path.display(), marker.display())]
    Older {
        /// The database.
        path: PathBuf,
        /// Its marker.
        marker: PathBuf,
    },
}

fn marker_of(database: &Path) -> PathBuf {
    database.with_extension("marker")
}

fn log_of(database: &Path) -> PathBuf {
    // SQLite follows a symbolic link, and keeps the log beside its target.
    let mut log = fs::canonicalize(database).unwrap_or_else(|_| database.to_owned()).into_os_string();
    log.push("-wal");
    log.into()
}

fn size(log: &Path) -> u64 {
    fs::metadata(log).map_or(0, |log| log.len())
}

/// Checks that the files of a store belong together. A file that is not a database passes: opening it reports that.
/// `was_used` says that something else, such as a key file, shows that the store was opened before.
///
/// The process must not have the store open: closing a file drops all of the process's locks on it.
pub(crate) fn check(database: &Path, was_used: bool) -> Result<(), Incomplete> {
    let path = database.to_owned();
    let marker = marker_of(database);
    let marked = fs::read_to_string(&marker).ok().and_then(|text| text.trim().parse::<u32>().ok());
    let log = log_of(database);
    let had_log = size(&log) > 0;
    let mut header = Vec::new();
    match File::open(database).and_then(|file| file.take(100).read_to_end(&mut header)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Ok(()),
        _ if header.is_empty() && marked.is_some() => return Err(Incomplete::Missing { path, marker }),
        _ => {}
    }
    let number = |at: usize| Some(u32::from_be_bytes(*header.get(at..)?.first_chunk()?));
    if !header.starts_with(b"SQLite format 3\0") {
        return Ok(());
    }
    // SQLite's header has the schema cookie at offset 40, and `user_version` at offset 60.
    let (Some(schema), Some(generation)) = (number(40), number(60)) else { return Ok(()) };
    // An earlier version keeps no generation, but a file without tables has lost them with its log.
    let needs_log = generation % 2 == 1 || (schema == 0 && was_used);
    if needs_log && !had_log && size(&log) == 0 {
        return Err(Incomplete::NoLog { path });
    }
    if marked.is_some_and(|marked| generation < marked) {
        return Err(Incomplete::Older { path, marker });
    }
    Ok(())
}

/// Runs the checkpoints of a writing connection, in place of SQLite's own.
pub(crate) struct Checkpoints {
    log: PathBuf,
    marker: PathBuf,
    /// The connection's count of changed records at its last commit.
    changes: u64,
    first_attempts: u8,
    /// The size of the log at which the next one is due.
    due: u64,
}

impl Checkpoints {
    /// Turns SQLite's automatic checkpoints off for a connection, and repairs the generation after an interrupted one.
    pub(crate) fn take_over(connection: &Connection, database: &Path) -> rusqlite::Result<Self> {
        connection.pragma_update(None, "wal_autocheckpoint", 0)?;
        // A log that starts again is cut to this size, so a larger one is in use up to its end.
        connection.pragma_update(None, "journal_size_limit", LOG_BYTES)?;
        // A process was killed during a checkpoint. Left odd, the file would seem incomplete once its log is emptied.
        if current(connection)? % 2 == 1 {
            raise(connection, 0)?;
        }
        let log = log_of(database);
        let marker = marker_of(database);
        let due = LOG_BYTES.into();
        Ok(Self { log, marker, changes: 0, first_attempts: FIRST_ATTEMPTS, due })
    }

    /// Runs a checkpoint after the first change, and whenever the log is large. A failed one loses nothing.
    pub(crate) fn after_commit(&mut self, connection: &Connection) {
        let before = std::mem::replace(&mut self.changes, connection.total_changes());
        if before == self.changes || (self.first_attempts == 0 && size(&self.log) <= self.due) {
            return;
        }
        // The file gets an odd generation, and the log then the next even one.
        let is_done = self.checkpoint(connection, 1, "PASSIVE").unwrap_or(false);
        drop(raise(connection, 0));
        self.first_attempts = if is_done { 0 } else { self.first_attempts.saturating_sub(1) };
        self.due = size(&self.log).max(LOG_BYTES.into()) + RETRY_BYTES;
    }

    /// Leaves a file that is complete without its log.
    pub(crate) fn close(&self, connection: &Connection) {
        if self.changes > 0 {
            // It does not wait for other processes: the last of them empties the log.
            let impatient = connection.busy_timeout(Duration::ZERO);
            drop(impatient.and_then(|()| self.checkpoint(connection, 0, "TRUNCATE")));
        }
    }

    /// Copies the log into the file, under a new generation of this parity. Returns whether all of it was copied.
    fn checkpoint(&self, connection: &Connection, parity: u32, mode: &str) -> rusqlite::Result<bool> {
        let generation = raise(connection, parity)?;
        let is_done = connection.query_row(&format!("PRAGMA wal_checkpoint({mode})"), [], |row| {
            Ok(row.get::<_, i64>(0)? == 0 && row.get::<_, i64>(1)? == row.get::<_, i64>(2)?)
        })?;
        if is_done {
            // The marker may lag behind the file, so it needs no fsync and a failure is harmless.
            drop(write_marker(&self.marker, generation));
        }
        Ok(is_done)
    }
}

/// The generation, as a connection that reads both the file and the log sees it.
fn current(connection: &Connection) -> rusqlite::Result<u32> {
    connection.pragma_query_value(None, "user_version", |row| row.get(0))
}

/// Raises the generation to the next number of this parity.
fn raise(connection: &Connection, parity: u32) -> rusqlite::Result<u32> {
    let transaction = Transaction::new_unchecked(connection, TransactionBehavior::Immediate)?;
    let before = current(&transaction)?;
    let generation = before + if before % 2 == parity { 2 } else { 1 };
    transaction.pragma_update(None, "user_version", generation)?;
    transaction.commit().map(|()| generation)
}

fn write_marker(path: &Path, generation: u32) -> io::Result<()> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.write(true).create(true).truncate(false).open(path)?;
    // Of one length and in one write, so that a reader never sees a part of it.
    file.write_all(format!("{generation:010}\n").as_bytes())
}
