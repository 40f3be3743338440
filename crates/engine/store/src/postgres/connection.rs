//! The transactions of one thread, over a session that is opened again when it is lost.

use super::fault;
use super::session::{Session, SessionError};
use crate::sql::{Connection, Control, Param, SqlRow, SqlTx};
use crate::{StoreError, Unavailable};
use formwork_core_model::Timestamp;
use formwork_libpq::Settings;
use formwork_store_core::backend::StoreResult;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Begins a transaction. Nothing is set outside one, since behind a pooler the session is shared.
///
/// A commit is durable when it is acknowledged, whatever the server's default is; a process that stops in the middle
/// of a transaction loses it, so that the others can go on.
macro_rules! begin {
    ($mode:literal, $then:literal) => {
        concat!(
            "BEGIN ISOLATION LEVEL ",
            $mode,
            "; SET LOCAL search_path TO formwork; SET LOCAL synchronous_commit TO on; \
             SET LOCAL idle_in_transaction_session_timeout TO '30s'; SET LOCAL lock_timeout TO '60s'; \
             SET LOCAL client_min_messages TO warning",
            $then
        )
    };
}

/// The key of the lock is this program's name in ASCII.
const WRITE: &str =
    begin!("READ COMMITTED", "; SELECT pg_catalog.pg_advisory_xact_lock(x'666f726d776f726b'::bigint)");
const READ: &str = begin!("REPEATABLE READ, READ ONLY", "");
/// A backup waits for the program that reads its output.
const SNAPSHOT: &str =
    begin!("REPEATABLE READ, READ ONLY", "; SET LOCAL idle_in_transaction_session_timeout TO 0");

/// For how long a failure to connect also answers the next jobs. Otherwise each job in the queue would wait for a
/// time-out of its own.
const REST: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Writer,
    Reader,
}

pub(super) struct PostgresConnection {
    settings: Arc<Settings>,
    role: Role,
    session: Option<Session>,
    /// When connecting last failed, and why.
    refused: Option<(Instant, Arc<SessionError>)>,
    /// Whether a statement has failed, after which PostgreSQL accepts only a rollback.
    spoiled: bool,
}

impl PostgresConnection {
    pub(super) fn open(settings: &Arc<Settings>, role: Role) -> StoreResult<Self> {
        let session = Session::open(settings).map_err(|error| fault("connecting to the database", error))?;
        Ok(Self { settings: settings.clone(), role, session: Some(session), refused: None, spoiled: false })
    }

    /// Begins a transaction. A session that was lost while it was idle fails only here. Nothing was done in it, so a
    /// new session is tried once.
    fn begin(&mut self, statement: &'static str) -> StoreResult<()> {
        let attempt =
            |this: &mut Self| this.with("beginning a transaction", |session| session.control(statement));
        match attempt(self) {
            Err(_) if self.session.is_none() => self.revive().and_then(|()| attempt(self)),
            begun => begun,
        }
    }

    /// Runs a request on the session. A failure marks the transaction as failed, and drops a session that is lost.
    fn with<T>(
        &mut self,
        doing: &'static str,
        request: impl FnOnce(&mut Session) -> Result<T, SessionError>,
    ) -> StoreResult<T> {
        self.session.as_mut().ok_or(SessionError::Closed).and_then(request).map_err(|error| {
            self.spoiled = true;
            if error.ends_session() {
                self.session = None;
            }
            if error.may_pass() { fault(doing, Unavailable(Box::new(error))) } else { fault(doing, error) }
        })
    }
}

impl SqlRow for tokio_postgres::Row {
    fn maybe_text(&self, column: usize) -> StoreResult<Option<&str>> {
        self.try_get(column).map_err(|error| fault("reading a record", error))
    }

    fn maybe_int(&self, column: usize) -> StoreResult<Option<i64>> {
        self.try_get(column).map_err(|error| fault("reading a record", error))
    }
}

impl SqlTx for PostgresConnection {
    fn execute(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<u64> {
        self.with("writing a record", |session| session.execute(sql, params))
    }

    fn query(
        &mut self,
        sql: &str,
        params: &[Param<'_>],
        each: &mut dyn FnMut(&dyn SqlRow) -> StoreResult<()>,
    ) -> StoreResult<()> {
        let rows = self.with("reading a record", |session| session.query(sql, params))?;
        rows.iter().try_for_each(|row| each(row))
    }

    fn now(&mut self) -> StoreResult<Timestamp> {
        let mut now = Timestamp::default();
        let sql = "SELECT CAST(EXTRACT(EPOCH FROM clock_timestamp()) * 1000 AS BIGINT)";
        self.query(sql, &[], &mut |row| {
            now = Timestamp(row.maybe_int(0)?.unwrap_or_default());
            Ok(())
        })?;
        Ok(now)
    }
}

impl Connection for PostgresConnection {
    /// Runs the statement that begins or ends a transaction or a savepoint.
    fn control(&mut self, control: Control) -> StoreResult<()> {
        let mut run = |statement, doing| self.with(doing, |session| session.control(statement));
        match control {
            Control::Commit => run("COMMIT", "committing"),
            Control::RollBack => run("ROLLBACK", "rolling back"),
            Control::Savepoint => run("SAVEPOINT unit", "beginning a unit"),
            Control::Release => run("RELEASE SAVEPOINT unit", "ending a unit"),
            Control::RollBackTo => run("ROLLBACK TO SAVEPOINT unit", "rolling back a unit"),
            Control::Begin => self.begin(if self.role == Role::Writer { WRITE } else { READ }),
            Control::BeginSnapshot => self.begin(SNAPSHOT),
        }?;
        self.spoiled = false;
        Ok(())
    }

    /// Opens a new session if the last one was lost. For a short while after a failure, returns that failure again.
    fn revive(&mut self) -> Result<(), StoreError> {
        if self.session.is_some() {
            return Ok(());
        }
        let error = match self.refused.as_ref().filter(|(at, _)| at.elapsed() < REST) {
            Some((_, error)) => error.clone(),
            None => match Session::open(&self.settings) {
                Ok(session) => {
                    self.session = Some(session);
                    return Ok(());
                }
                Err(error) => self.refused.insert((Instant::now(), Arc::new(error))).1.clone(),
            },
        };
        Err(fault("connecting to the database", Unavailable(Box::new(error))))
    }

    fn has_failed_statement(&self) -> bool {
        self.spoiled
    }

    /// The statistics are gathered again, because they hold sample values. The server's write-ahead log, and its archives and
    /// replicas, are out of reach. So is a table that the role does not own: the server skips it, so that gets a warning.
    fn erase_remains(&mut self) -> StoreResult<()> {
        let skipped = "SELECT 1 FROM pg_class c, pg_database d \
                       WHERE c.oid = to_regclass('formwork.rows') AND d.datname = current_database() \
                       AND NOT pg_has_role(c.relowner, 'USAGE') AND NOT pg_has_role(d.datdba, 'USAGE')";
        if !self.with("reading its tables' owner", |session| session.query(skipped, &[]))?.is_empty() {
            tracing::warn!(
                "the database may keep old copies of secrets, since this role does not own its tables; \
                 run `VACUUM (FULL, ANALYZE)` as their owner"
            );
        }
        let sql = "VACUUM (FULL, ANALYZE) formwork.objects, formwork.rows, formwork.plans, formwork.journal, \
                   formwork.history, formwork.events, formwork.operations, formwork.object_effects, formwork.blobs, \
                   formwork.saved_plans";
        self.with("compacting its tables", |session| session.execute(sql, &[])).map(drop)
    }
}
