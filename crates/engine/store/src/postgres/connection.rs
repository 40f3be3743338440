//! The transactions of one thread, over a session that is opened again when it is lost.
//!
//! Statements wait in a queue until one of their answers is needed, and then travel together.

use super::session::{Answer, Request, Session, SessionError, Value};
use crate::sql::{Access, Connection, Control, Param, SqlRow, SqlTx, fault};
use crate::{StoreError, Unavailable};
use formwork_core_model::Timestamp;
use formwork_libpq::Settings;
use formwork_store_core::backend::StoreResult;
use std::collections::HashMap;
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

/// The server's clock, in milliseconds.
macro_rules! now {
    () => {
        "CAST(EXTRACT(EPOCH FROM clock_timestamp()) * 1000 AS BIGINT)"
    };
}

/// Takes the lock, whose key is this program's name in ASCII, and notes the time.
const WRITE: &str = concat!(
    begin!("READ COMMITTED", "; SELECT pg_catalog.pg_advisory_xact_lock(x'666f726d776f726b'::bigint)"),
    concat!("; SELECT set_config('formwork.locked_at', ", now!(), "::text, true)")
);
const READ: &str = begin!("REPEATABLE READ, READ ONLY", "");
/// A backup waits for the program that reads its output.
const SNAPSHOT: &str =
    begin!("REPEATABLE READ, READ ONLY", "; SET LOCAL idle_in_transaction_session_timeout TO 0");

/// A lease's expiry, with the time that a slow holder of the lock is going to add to it.
const EXTENDED_EXPIRY: &str = "expires_at + COALESCE((\
    SELECT CAST(EXTRACT(EPOCH FROM clock_timestamp() - MIN(a.xact_start)) * 1000 AS BIGINT) \
    FROM pg_lock_status() l, pg_stat_get_activity(l.pid) a, pg_database d \
    WHERE l.classid = x'666f726d'::int AND l.objid = x'776f726b'::int AND l.granted AND l.database = d.oid \
    AND d.datname = current_database() AND a.xact_start < clock_timestamp() - interval '2 s'), 0)";

/// For how long a failure to connect also answers the next jobs. Otherwise each job in the queue would wait for a
/// time-out of its own.
const REST: Duration = Duration::from_millis(200);

/// How many bytes of writes may wait in the queue.
const MOST_QUEUED: usize = 8 << 20;

pub(super) struct PostgresConnection {
    settings: Arc<Settings>,
    access: Access,
    session: Option<Session>,
    /// When connecting last failed, and why.
    refused: Option<(Instant, Arc<SessionError>)>,
    transaction: Transaction,
}

/// The client's side of a transaction.
#[derive(Default)]
struct Transaction {
    queue: Vec<Request>,
    queued_bytes: usize,
    is_rehearsing: bool,
    /// The answers to the queries of this unit's rehearsals, by text and parameters.
    rehearsed: HashMap<String, HashMap<Vec<Value>, Answer>>,
    /// The first error, after which PostgreSQL accepts only a rollback.
    failure: Option<Arc<SessionError>>,
}

impl Transaction {
    /// Whether the server has yet to be told to begin it.
    fn is_beginning(&self) -> bool {
        matches!(self.queue.first(), Some(Request::Control(WRITE | READ | SNAPSHOT)))
    }

    fn enqueue(&mut self, sql: &str, params: Vec<Value>) -> Answer {
        let answer = Answer::default();
        self.queue.push(Request::Statement { sql: sql.to_owned(), params, answer: answer.clone() });
        answer
    }
}

impl PostgresConnection {
    pub(super) fn open(settings: &Arc<Settings>, access: Access) -> StoreResult<Self> {
        let session = Session::open(settings).map_err(|error| fault("connecting to the database", error))?;
        let transaction = Transaction::default();
        Ok(Self { settings: settings.clone(), access, session: Some(session), refused: None, transaction })
    }

    /// Sends the queue and waits for its answers, unless the transaction has failed.
    fn flush(&mut self, doing: &'static str) -> StoreResult<()> {
        let is_beginning = self.transaction.is_beginning();
        let queue = std::mem::take(&mut self.transaction.queue);
        self.transaction.queued_bytes = 0;
        if self.transaction.failure.is_none() {
            self.send(&queue);
        }
        // A session that was lost while it was idle fails only here. Nothing was written in it, so a new one is tried.
        if is_beginning && self.session.is_none() {
            self.revive()?;
            self.send(&queue);
        }
        match self.transaction.failure.clone() {
            None => Ok(()),
            Some(error) if error.may_pass() => Err(fault(doing, Unavailable(Box::new(error)))),
            Some(error) => Err(fault(doing, error)),
        }
    }

    /// Makes one round trip. A failure marks the transaction as failed, and drops a session that is lost.
    fn send(&mut self, queue: &[Request]) {
        let sent = self.session.as_ref().ok_or(SessionError::Closed).and_then(|session| session.send(queue));
        if sent.as_ref().is_err_and(SessionError::ends_session) {
            self.session = None;
        }
        self.transaction.failure = sent.err().map(Arc::new);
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
    fn execute(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<()> {
        if self.transaction.is_rehearsing {
            return Ok(());
        }
        // A write that followed a failed `BEGIN` would be committed at once.
        if self.transaction.is_beginning() || self.transaction.queued_bytes > MOST_QUEUED {
            self.flush("writing a record")?;
        }
        let texts = params.iter().map(|param| if let Param::Text(text) = param { text.len() } else { 0 });
        self.transaction.queued_bytes += sql.len() + texts.sum::<usize>();
        self.transaction.enqueue(sql, params.iter().map(Value::from).collect());
        Ok(())
    }

    fn query(
        &mut self,
        sql: &str,
        params: &[Param<'_>],
        each: &mut dyn FnMut(&dyn SqlRow) -> StoreResult<()>,
    ) -> StoreResult<()> {
        let transaction = &mut self.transaction;
        let params: Vec<_> = params.iter().map(Value::from).collect();
        let known = transaction.rehearsed.get(sql).and_then(|answers| answers.get(&params)).cloned();
        let answer = known.unwrap_or_else(|| transaction.enqueue(sql, params.clone()));
        if transaction.is_rehearsing {
            transaction.rehearsed.entry(sql.to_owned()).or_default().insert(params, answer.clone());
        } else if answer.get().is_none() {
            self.flush("reading a record")?;
        }
        answer.get().into_iter().flatten().try_for_each(|row| each(row))
    }

    fn lease_expiry(&self) -> &'static str {
        if self.access == Access::Read { EXTENDED_EXPIRY } else { "expires_at" }
    }

    fn rehearse(&mut self, steps: &mut dyn FnMut(&mut dyn SqlTx)) {
        let was_rehearsing = std::mem::replace(&mut self.transaction.is_rehearsing, true);
        steps(self);
        self.transaction.is_rehearsing = was_rehearsing;
    }

    fn forget_rehearsed(&mut self, write: &str) {
        if !self.transaction.is_rehearsing {
            // Keywords are in capitals, so the first other word is the table.
            let table =
                write.split(' ').find(|word| word.starts_with(char::is_lowercase)).unwrap_or_default();
            self.transaction.rehearsed.retain(|query, _| !query.contains(table));
        }
    }

    fn now(&mut self) -> StoreResult<Timestamp> {
        let mut now = Timestamp::default();
        self.query(concat!("SELECT ", now!()), &[], &mut |row| {
            now = Timestamp(row.maybe_int(0)?.unwrap_or_default());
            Ok(())
        })?;
        Ok(now)
    }
}

impl Connection for PostgresConnection {
    /// Runs the statement that ends a transaction or a savepoint. One that begins them only joins the queue.
    fn control(&mut self, control: Control) -> StoreResult<()> {
        let (statement, doing) = match control {
            Control::Begin | Control::BeginDryRun if self.access == Access::Write => (WRITE, None),
            Control::Begin | Control::BeginDryRun => (READ, None),
            Control::BeginSnapshot => (SNAPSHOT, None),
            Control::Savepoint => ("SAVEPOINT unit", None),
            Control::Settle => return self.flush("running its statements"),
            Control::Commit => ("COMMIT", Some("committing")),
            Control::RollBack => {
                if !std::mem::take(&mut self.transaction).is_beginning() {
                    self.session.iter().for_each(Session::roll_back);
                }
                return Ok(());
            }
            Control::Release => ("RELEASE SAVEPOINT unit", Some("ending a unit")),
            Control::RollBackTo => {
                // The savepoint may still be in the queue.
                drop(self.flush("rolling back a unit"));
                ("ROLLBACK TO SAVEPOINT unit", Some("rolling back a unit"))
            }
        };
        if !matches!(control, Control::Savepoint | Control::Release | Control::Commit) {
            self.transaction = Transaction::default();
        }
        self.transaction.rehearsed.clear();
        self.transaction.queue.push(Request::Control(statement));
        doing.map_or(Ok(()), |doing| self.flush(doing))
    }

    fn is_distant(&self) -> bool {
        true
    }

    fn millis_locked(&self) -> Option<String> {
        Some(concat!("(", now!(), " - current_setting('formwork.locked_at')::bigint)").to_owned())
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
        self.transaction.failure.is_some()
    }

    /// The statistics are gathered again, because they hold sample values. The server's write-ahead log, and its archives and
    /// replicas, are out of reach. So is a table that the role does not own: the server skips it, so that gets a warning.
    fn erase_remains(&mut self) -> StoreResult<()> {
        let skipped = "SELECT 1 FROM pg_class c, pg_database d \
                       WHERE c.oid = to_regclass('formwork.rows') AND d.datname = current_database() \
                       AND NOT pg_has_role(c.relowner, 'USAGE') AND NOT pg_has_role(d.datdba, 'USAGE')";
        self.query(skipped, &[], &mut |_| {
            tracing::warn!(
                "the database may keep old copies of secrets, since this role does not own its tables; \
                 run `VACUUM (FULL, ANALYZE)` as their owner"
            );
            Ok(())
        })?;
        let sql = "VACUUM (FULL, ANALYZE) formwork.objects, formwork.rows, formwork.plans, formwork.journal, \
                   formwork.history, formwork.events, formwork.operations, formwork.object_effects, formwork.blobs, \
                   formwork.saved_plans";
        self.execute(sql, &[])?;
        self.flush("compacting its tables")
    }
}
