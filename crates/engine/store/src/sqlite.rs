//! A store in one SQLite file.
//!
//! Write-ahead log with `synchronous=FULL`: a commit is one fsync, and readers never wait for the
//! writer. Several processes may use one file; their writers take turns.

use crate::generation::{self, Checkpoints, Incomplete};
use crate::sql::{
    Access, Connection, Control, Dialect, LONG_LOCK_MILLIS, Param, READERS, SqlRow, SqlStore, SqlTx,
    create_or_check, fault,
};
use crate::{Clock, Obstacle, StoreError, SystemClock, Unavailable};
use formwork_core_model::Timestamp;
use formwork_store_core::backend::StoreResult;
use rusqlite::config::DbConfig;
use rusqlite::types::{Assign, ValueRef};
use rusqlite::{OpenFlags, ToSql};
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A store in one SQLite file.
pub type SqliteStore = SqlStore<Sqlite>;

/// The database of a [`SqliteStore`].
#[derive(Debug)]
pub enum Sqlite {}

/// How a SQLite store behaves.
#[derive(Clone)]
pub struct SqliteOptions {
    /// The clock that leases run by. All processes that use the file must agree on it, which those
    /// of one machine do.
    pub clock: Arc<dyn Clock>,
    /// How long a writer waits for that of another process.
    pub busy_timeout: Duration,
}

impl Default for SqliteOptions {
    fn default() -> Self {
        Self { clock: Arc::new(SystemClock), busy_timeout: Duration::from_secs(30) }
    }
}

impl fmt::Debug for SqliteOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SqliteOptions").field("busy_timeout", &self.busy_timeout).finish_non_exhaustive()
    }
}

pub(crate) const DIALECT: Dialect =
    Dialect { text: "TEXT", clustered: " WITHOUT ROWID", serial: "INTEGER PRIMARY KEY" };

/// How many prepared statements a connection keeps: more than there are in this crate.
const STATEMENTS: usize = 256;

impl SqliteStore {
    /// Opens the store in a file, which is made (readable by its owner only) if it is not there. The directory must exist.
    ///
    /// # Errors
    /// [`StoreError::Newer`] for the store of a newer version, and [`StoreError::Unmigrated`] for that of an older one.
    /// Both are left as they are. [`StoreError::Fault`].
    pub fn open(path: impl AsRef<Path>, options: &SqliteOptions) -> Result<Self, StoreError> {
        let path = path.as_ref();
        create_owner_only(path).map_err(|error| fault("opening the store", error))?;
        let writer = SqliteConnection::open(path, Access::Write, options)?;
        let readers = (0..READERS)
            .map(|_| SqliteConnection::open(path, Access::Read, options))
            .collect::<StoreResult<_>>()?;
        Self::over(writer, readers, |writer| create_or_check(writer, DIALECT))
    }

    /// Checks, before a store is opened in this process, that its file is not a partial or an outdated copy.
    /// `was_used` says that something else, such as a key file, shows that the store was opened before.
    ///
    /// # Errors
    /// [`Incomplete`].
    pub fn check_files(path: &Path, was_used: bool) -> Result<(), Incomplete> {
        generation::check(path, was_used)
    }
}

/// One connection to a store in whichever format it has.
pub(crate) fn connect_one(path: &Path, access: Access) -> StoreResult<Box<dyn Connection>> {
    if access == Access::Write {
        create_owner_only(path).map_err(|error| fault("opening the store", error))?;
    }
    Ok(Box::new(SqliteConnection::open(path, access, &SqliteOptions::default())?))
}

/// Makes the file, so that nobody but its owner can ever read it. SQLite gives the log and its
/// index the same permissions.
#[cfg(unix)]
fn create_owner_only(path: &Path) -> std::io::Result<()> {
    use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
    const OWNER_ONLY: u32 = 0o600;
    let file =
        std::fs::OpenOptions::new().write(true).create(true).truncate(false).mode(OWNER_ONLY).open(path)?;
    file.set_permissions(std::fs::Permissions::from_mode(OWNER_ONLY))
}

#[cfg(not(unix))]
fn create_owner_only(path: &Path) -> std::io::Result<()> {
    std::fs::OpenOptions::new().write(true).create(true).truncate(false).open(path).map(drop)
}

pub(crate) struct SqliteConnection {
    pub(crate) connection: rusqlite::Connection,
    access: Access,
    clock: Arc<dyn Clock>,
    /// Whether a statement has failed since the last one that began or ended a transaction or a savepoint.
    spoiled: bool,
    /// When the last transaction began.
    began: Instant,
    /// The checkpoints of the write-ahead log, which only a writer runs.
    checkpoints: Option<Checkpoints>,
}

impl Drop for SqliteConnection {
    fn drop(&mut self) {
        if let Some(checkpoints) = &self.checkpoints {
            checkpoints.close(&self.connection);
        }
    }
}

/// Why a statement was not run.
#[derive(Debug, thiserror::Error)]
#[error("the transaction was rolled back by an earlier error")]
struct NoTransaction;

/// Why the log could not be emptied.
#[derive(Debug, thiserror::Error)]
#[error("another process is using the store; stop it, and try again")]
struct StillInUse;

/// Has a connection prepare each statement only once.
pub(crate) fn cache_statements(connection: &rusqlite::Connection) -> rusqlite::Result<()> {
    connection.set_prepared_statement_cache_capacity(STATEMENTS);
    // Without this guarantee, statements whose plan might gain by knowing the parameters are
    // prepared again each time they are run.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true).map(drop)
}

impl SqliteConnection {
    /// Wraps an open connection, and leaves its checkpoints to SQLite.
    pub(crate) fn new(connection: rusqlite::Connection, access: Access, clock: Arc<dyn Clock>) -> Self {
        Self { connection, access, clock, spoiled: false, began: Instant::now(), checkpoints: None }
    }

    fn open(path: &Path, access: Access, options: &SqliteOptions) -> StoreResult<Self> {
        let mode = match access {
            Access::Write => OpenFlags::SQLITE_OPEN_READ_WRITE,
            Access::Read => OpenFlags::SQLITE_OPEN_READ_ONLY,
        };
        let connect = || {
            let flags = mode | OpenFlags::SQLITE_OPEN_NO_MUTEX;
            let connection = rusqlite::Connection::open_with_flags(path, flags)?;
            connection.busy_timeout(options.busy_timeout)?;
            cache_statements(&connection)?;
            match access {
                Access::Write => {
                    connection.pragma_update(None, "journal_mode", "wal")?;
                    connection.pragma_update(None, "synchronous", "full")?;
                    // On macOS a plain fsync leaves the data in the drive's cache. Other systems ignore these two.
                    connection.pragma_update(None, "fullfsync", true)?;
                    connection.pragma_update(None, "checkpoint_fullfsync", true)?;
                    connection.pragma_update(None, "foreign_keys", true)?;
                    // In KiB. With the usual 2 MB the beginning of a large operation writes its pages several times.
                    connection.pragma_update(None, "cache_size", -16_384)?;
                }
                Access::Read => connection.pragma_update(None, "query_only", true)?,
            }
            let checkpoints = (access == Access::Write).then(|| Checkpoints::take_over(&connection, path));
            Ok((connection, checkpoints.transpose()?))
        };
        let (connection, checkpoints) =
            connect().map_err(|error: rusqlite::Error| fault("opening the store", error))?;
        let mut opened = Self::new(connection, access, options.clock.clone());
        opened.checkpoints = checkpoints;
        Ok(opened)
    }

    /// Prepares a statement, binds its parameters and passes it to `run`. A fault marks the current unit as failed.
    fn run<T>(
        &mut self,
        sql: &str,
        params: &[Param<'_>],
        run: impl FnOnce(&mut rusqlite::Statement<'_>) -> StoreResult<T>,
    ) -> StoreResult<T> {
        // Some errors roll the whole transaction back; what follows must not stand alone.
        if self.connection.is_autocommit() {
            self.spoiled = true;
            return Err(fault("running a statement", NoTransaction));
        }
        let ran = self
            .connection
            .prepare_cached(sql)
            .and_then(|mut statement| {
                for (index, param) in params.iter().enumerate() {
                    statement.raw_bind_parameter(index + 1, param)?;
                }
                Ok(statement)
            })
            .map_err(|error| fault("preparing a statement", error))
            .and_then(|mut statement| run(&mut statement));
        self.spoiled |= matches!(ran, Err(StoreError::Fault { .. }));
        ran
    }
}

impl ToSql for Param<'_> {
    fn to_sql(&self, place: Assign<'_>) -> rusqlite::Result<()> {
        let value = match self {
            Param::Text(text) => ValueRef::Text(text.as_bytes()),
            Param::Int(number) => ValueRef::Integer(*number),
            Param::Null => ValueRef::Null,
        };
        value.to_sql(place)
    }
}

impl SqlRow for rusqlite::Row<'_> {
    fn maybe_text(&self, column: usize) -> StoreResult<Option<&str>> {
        let value = self.get_ref(column).map_err(|error| fault("reading a record", error))?;
        value.as_str_or_null().map_err(|error| damaged(column, &error))
    }

    fn maybe_int(&self, column: usize) -> StoreResult<Option<i64>> {
        let value = self.get_ref(column).map_err(|error| fault("reading a record", error))?;
        value.as_i64_or_null().map_err(|error| damaged(column, &error))
    }
}

/// A column that holds something else than what is always written there.
fn damaged(column: usize, error: &rusqlite::types::FromSqlError) -> StoreError {
    StoreError::Unreadable { record: format!("column {column}"), reason: error.to_string() }
}

impl SqlTx for SqliteConnection {
    fn execute(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<()> {
        self.run(sql, params, |statement| {
            statement.raw_execute().map(drop).map_err(|error| fault("writing a record", error))
        })
    }

    fn query(
        &mut self,
        sql: &str,
        params: &[Param<'_>],
        each: &mut dyn FnMut(&dyn SqlRow) -> StoreResult<()>,
    ) -> StoreResult<()> {
        self.run(sql, params, |statement| {
            let mut rows = statement.raw_query();
            while let Some(row) = rows.next().map_err(|error| fault("reading a record", error))? {
                each(row)?;
            }
            Ok(())
        })
    }

    fn now(&mut self) -> StoreResult<Timestamp> {
        Ok(self.clock.now())
    }
}

impl Connection for SqliteConnection {
    fn control(&mut self, control: Control) -> StoreResult<()> {
        let (statement, doing) = match (control, self.access) {
            (Control::Begin | Control::BeginDryRun, Access::Write) => {
                ("BEGIN IMMEDIATE", "beginning a transaction")
            }
            (Control::Begin | Control::BeginDryRun, Access::Read) | (Control::BeginSnapshot, _) => {
                ("BEGIN", "beginning a transaction")
            }
            (Control::Settle, _) => return Ok(()),
            (Control::Commit, _) => ("COMMIT", "committing"),
            (Control::RollBack, _) => ("ROLLBACK", "rolling back"),
            (Control::Savepoint, _) => ("SAVEPOINT unit", "beginning a unit"),
            (Control::Release, _) => ("RELEASE unit", "ending a unit"),
            (Control::RollBackTo, _) => ("ROLLBACK TO unit", "rolling back a unit"),
        };
        self.spoiled = false;
        self.connection.prepare_cached(statement).and_then(|mut statement| statement.raw_execute()).map_err(
            |error| match error.sqlite_error_code() {
                Some(rusqlite::ErrorCode::DatabaseBusy) => {
                    fault(doing, Unavailable(Box::new(Obstacle::locked())))
                }
                _ => fault(doing, error),
            },
        )?;
        if matches!(control, Control::Begin | Control::BeginDryRun) {
            self.began = Instant::now();
        }
        if let (Control::Commit, Some(checkpoints)) = (control, &mut self.checkpoints) {
            checkpoints.after_commit(&self.connection);
        }
        Ok(())
    }

    fn millis_locked(&self) -> Option<String> {
        let millis = self.began.elapsed().as_millis();
        (millis > LONG_LOCK_MILLIS).then(|| millis.to_string())
    }

    fn has_failed_statement(&self) -> bool {
        self.spoiled
    }

    fn erase_remains(&mut self) -> StoreResult<()> {
        const DOING: &str = "compacting its file";
        self.connection.execute_batch("VACUUM").map_err(|error| fault(DOING, error))?;
        // The file has the old pages until the log is copied into it, and the log has them until it is emptied.
        let is_busy = self.connection.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |row| row.get(0));
        if is_busy.map_err(|error| fault(DOING, error))? { Err(fault(DOING, StillInUse)) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_writer_asks_for_flushes_that_reach_the_medium() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let writer = SqliteConnection::open(file.path(), Access::Write, &SqliteOptions::default()).unwrap();
        let setting =
            |name| writer.connection.pragma_query_value(None, name, |row| row.get::<_, i64>(0)).unwrap();
        assert_eq!(["synchronous", "fullfsync", "checkpoint_fullfsync"].map(setting), [2, 1, 1]);
    }
}
