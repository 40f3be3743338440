//! The connection and the transaction of one call.
//!
//! A borrowed role is one that the target's user has granted itself for this transaction. A revocation is the statement
//! that revokes it again.

use crate::failure::{Failure, is_lost};
use crate::pool::{Connection, Pool, ServerFacts};
use crate::sql::{Name, add};
use formwork_model::Json;
use formwork_plugin::OperationErrorCode;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::OwnedSemaphorePermit;
use tokio_postgres::types::{FromSqlOwned, ToSql, Type};
use tokio_postgres::{Client, Row};

/// A parameter of a statement.
pub(crate) type Param<'a> = &'a dyn Typed;

/// A value that knows its SQL type. That lets statements be unnamed, so that none outlives its transaction.
pub(crate) trait Typed: ToSql + Sync {
    fn sql_type(&self) -> Type;
}

macro_rules! typed {
    ($($rust:ty => $sql:ident),* $(,)?) => {
        $(impl Typed for $rust {
            fn sql_type(&self) -> Type {
                Type::$sql
            }
        })*
    };
}

typed! {
    &str => TEXT, Option<&str> => TEXT, u32 => OID, i64 => INT8,
    Vec<&str> => TEXT_ARRAY, Option<Vec<String>> => TEXT_ARRAY, &[u32] => OID_ARRAY, &[i32] => INT4_ARRAY,
}

/// The start of every transaction. How values are spelled and read must not depend on the role or the database, and
/// only `pg_catalog` is searched, so that everything else is named in full.
const BEGIN: &str = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL search_path TO pg_catalog; \
    SET LOCAL standard_conforming_strings TO on; SET LOCAL check_function_bodies TO on; \
    SET LOCAL client_min_messages TO warning; SET LOCAL TimeZone TO 'UTC'; SET LOCAL DateStyle TO 'ISO, YMD'; \
    SET LOCAL IntervalStyle TO iso_8601; SET LOCAL extra_float_digits TO 1; \
    SET LOCAL quote_all_identifiers TO off; SET LOCAL synchronous_commit TO on; \
    SET LOCAL idle_in_transaction_session_timeout TO '60s'";

/// The shortest statement timeout, so that a call that is almost over still fails by its own deadline.
const SHORTEST: Duration = Duration::from_millis(100);

/// How long the server may take to hear that a statement is to be cancelled.
const CANCEL: Duration = Duration::from_secs(5);

/// Records whether a call has had a lasting effect, or has sent a statement that may have one and is still unconfirmed.
#[derive(Clone, Debug, Default)]
pub(crate) struct EffectTracker(Arc<Effects>);

#[derive(Debug, Default)]
struct Effects {
    open: AtomicBool,
    lasting: AtomicBool,
    created: AtomicBool,
}

impl EffectTracker {
    /// Whether it is certain that the call did nothing.
    pub(crate) fn is_nothing_done(&self) -> bool {
        !self.0.open.load(Ordering::Acquire) && !self.0.lasting.load(Ordering::Acquire)
    }

    /// Whether the call has created its object for good, whatever has failed since.
    pub(crate) fn has_created(&self) -> bool {
        self.0.created.load(Ordering::Acquire)
    }
}

/// The time limits of a call, and the record of its effects.
#[derive(Clone, Debug)]
pub(crate) struct Limits {
    pub(crate) deadline: Instant,
    /// How long a statement may wait for a lock; zero is until the deadline.
    pub(crate) lock_timeout: Duration,
    pub(crate) effects: EffectTracker,
}

/// A connection in a transaction. If it is dropped there, the connection is closed, which rolls the
/// transaction back.
pub(crate) struct Session {
    pool: Arc<Pool>,
    database: String,
    /// Taken when it goes back to the pool.
    connection: Option<Connection>,
    permit: Option<OwnedSemaphorePermit>,
    pub(crate) server: ServerFacts,
    limits: Limits,
    /// The statements that give back borrowed roles before the transaction commits.
    revocations: Mutex<Vec<String>>,
}

impl Session {
    pub(crate) fn new(
        pool: Arc<Pool>,
        database: &str,
        connection: Connection,
        permit: OwnedSemaphorePermit,
        limits: Limits,
    ) -> Self {
        let server = connection.server;
        let connection = Some(connection);
        let permit = Some(permit);
        Self {
            pool,
            database: database.to_owned(),
            connection,
            permit,
            server,
            limits,
            revocations: Mutex::default(),
        }
    }

    fn client(&self) -> &Client {
        &self.connection.as_ref().expect("a session has its connection until it ends").client
    }

    pub(crate) fn pool(&self) -> &Arc<Pool> {
        &self.pool
    }

    /// Begins the transaction; no statement of it takes longer than the call has.
    pub(crate) async fn begin(&self) -> Result<(), tokio_postgres::Error> {
        let mut begin = BEGIN.to_owned();
        add(&mut begin, format_args!("; SET LOCAL statement_timeout TO {}", self.left().as_millis()));
        add(&mut begin, format_args!("; SET LOCAL lock_timeout TO {}", self.limits.lock_timeout.as_millis()));
        if self.server.detects_disconnects {
            // If this process is killed, the server aborts the statement instead of running it to its end.
            begin.push_str("; SET LOCAL client_connection_check_interval TO '500ms'");
        }
        self.client().batch_execute(&begin).await
    }

    /// The time until the call's deadline.
    pub(crate) fn left(&self) -> Duration {
        self.limits
            .deadline
            .saturating_duration_since(Instant::now())
            .clamp(SHORTEST, Duration::from_hours(24))
    }

    /// Gives back borrowed roles, commits, and returns the connection to the pool.
    pub(crate) async fn commit(mut self) -> Result<(), Failure> {
        self.return_borrowed_roles().await?;
        self.run_lasting("COMMIT").await?;
        self.give_back();
        Ok(())
    }

    /// Rolls back, and returns the connection to the pool.
    pub(crate) async fn roll_back(mut self) -> Result<(), Failure> {
        self.client().batch_execute("ROLLBACK").await?;
        self.give_back();
        Ok(())
    }

    /// Closes the connection inside the transaction, which makes a pooler close its own as well.
    pub(crate) fn disconnect(mut self) {
        self.connection = None;
    }

    /// Rolls back, and begins the next transaction.
    pub(crate) async fn restart(&self) -> Result<(), Failure> {
        self.client().batch_execute("ROLLBACK").await?;
        self.take_revocations();
        Ok(self.begin().await?)
    }

    /// Returns the connection to the pool, and releases its permit.
    fn give_back(&mut self) {
        if let Some(connection) = self.connection.take() {
            self.pool.give_back(std::mem::take(&mut self.database), connection);
        }
        drop(self.permit.take());
    }

    /// Notes the statements that give back borrowed roles.
    pub(crate) fn add_revocations(&self, statements: Vec<String>) {
        self.revocations.lock().extend(statements);
    }

    /// Whether the transaction has borrowed a role.
    pub(crate) fn has_revocations(&self) -> bool {
        !self.revocations.lock().is_empty()
    }

    /// Removes and returns the statements that give back borrowed roles.
    fn take_revocations(&self) -> Vec<String> {
        std::mem::take(&mut self.revocations.lock())
    }

    /// Gives back borrowed roles.
    pub(crate) async fn return_borrowed_roles(&self) -> Result<(), Failure> {
        for statement in self.take_revocations().iter().rev() {
            self.run(statement).await?;
        }
        Ok(())
    }

    /// Commits, runs a statement that PostgreSQL allows only outside a transaction, and begins the next
    /// transaction. Borrowed roles last for the statement and are given back whether or not it succeeds.
    pub(crate) async fn run_outside_transaction(&self, sql: &str) -> Result<(), Failure> {
        self.run_outside(sql, false).await
    }

    /// [`run_outside_transaction`](Self::run_outside_transaction), with the statement that creates the call's object.
    pub(crate) async fn create_outside_transaction(&self, sql: &str) -> Result<(), Failure> {
        self.run_outside(sql, true).await
    }

    /// Runs a statement between two transactions, and records its effect. `creates` says that it creates the object.
    async fn run_outside(&self, sql: &str, creates: bool) -> Result<(), Failure> {
        let effects = &self.limits.effects.0;
        self.run_lasting("COMMIT").await?;
        let outcome = self.run_lasting(sql).await;
        match outcome {
            Ok(()) => {
                effects.lasting.store(true, Ordering::Release);
                effects.created.fetch_or(creates, Ordering::AcqRel);
            }
            Err(Failure::InDoubt { .. }) => return outcome,
            Err(_) => {}
        }
        self.begin().await?;
        // The first commit has made the borrowed roles lasting, so their return is committed at once too.
        if self.has_revocations() {
            self.return_borrowed_roles().await?;
            self.run_lasting("COMMIT").await?;
            self.begin().await?;
        }
        outcome
    }

    /// Runs a statement that takes effect for good.
    async fn run_lasting(&self, sql: &str) -> Result<(), Failure> {
        let open = &self.limits.effects.0.open;
        // Until the server responds, it is unknown whether the statement has taken effect.
        open.store(true, Ordering::Release);
        match self.client().execute_typed(sql, &[]).await {
            Err(error) if is_lost(&error) => {
                let cause = error
                    .as_db_error()
                    .map_or_else(|| error.to_string(), |db_error| db_error.message().to_owned());
                let reason =
                    format!("the connection was lost before the server confirmed the change ({cause})");
                Err(Failure::InDoubt { reason })
            }
            outcome => {
                open.store(false, Ordering::Release);
                outcome.map(drop).map_err(Failure::from)
            }
        }
    }

    /// Runs one statement without parameters. Two at once are a syntax error.
    pub(crate) async fn run(&self, sql: &str) -> Result<(), Failure> {
        self.client().execute_typed(sql, &[]).await?;
        Ok(())
    }

    /// Runs `work` and undoes its effects. The inner error is a statement that the server rejected; the transaction
    /// goes on after it.
    pub(crate) async fn try_out<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<Result<T, Failure>, Failure> {
        self.run("SAVEPOINT trial").await?;
        let outcome = match work.await {
            Err(failure) if !failure.is_final() => return Err(failure),
            outcome => outcome,
        };
        self.run("ROLLBACK TO SAVEPOINT trial").await?;
        self.run("RELEASE SAVEPOINT trial").await?;
        Ok(outcome)
    }

    /// Runs a query. Its columns must have built-in types: the client library prepares statements to look up others.
    pub(crate) async fn rows(&self, sql: &str, params: &[Param<'_>]) -> Result<Vec<Row>, Failure> {
        let typed: Vec<(&(dyn ToSql + Sync), Type)> =
            params.iter().map(|param| (*param as &(dyn ToSql + Sync), param.sql_type())).collect();
        Ok(self.client().query_typed(sql, &typed).await?)
    }

    /// The first column of all rows.
    pub(crate) async fn column<T: FromSqlOwned>(
        &self,
        sql: &str,
        params: &[Param<'_>],
    ) -> Result<Vec<T>, Failure> {
        self.rows(sql, params).await?.iter().map(|row| Ok(row.try_get(0)?)).collect()
    }

    /// The first column of the first row.
    pub(crate) async fn first<T: FromSqlOwned>(
        &self,
        sql: &str,
        params: &[Param<'_>],
    ) -> Result<Option<T>, Failure> {
        Ok(self.column(sql, params).await?.into_iter().next())
    }

    /// The text in the first column of the first row.
    pub(crate) async fn text(&self, sql: &str, params: &[Param<'_>]) -> Result<Option<String>, Failure> {
        Ok(self.first::<Option<String>>(sql, params).await?.flatten())
    }

    /// Whether a query has a row.
    pub(crate) async fn any(&self, sql: &str, params: &[Param<'_>]) -> Result<bool, Failure> {
        Ok(!self.rows(sql, params).await?.is_empty())
    }

    /// The JSON in the first column of the first row; members that are null are left out.
    pub(crate) async fn json(&self, sql: &str, params: &[Param<'_>]) -> Result<Option<Json>, Failure> {
        let Some(text) = self.text(sql, params).await? else { return Ok(None) };
        let mut json: Json = serde_json::from_str(&text)
            .map_err(|error| Failure::new(OperationErrorCode::InternalFailure, error.to_string()))?;
        without_nulls(&mut json);
        Ok(Some(json))
    }

    /// Waits until no other call of ours changes the same thing: PostgreSQL fails one of two
    /// transactions that change a row of its catalogs at once.
    pub(crate) async fn advisory_lock(&self, thing: &str) -> Result<(), Failure> {
        let lock = "SELECT pg_advisory_xact_lock(hashtextextended($1, 8245936452318752))";
        self.rows(lock, &[&thing]).await.map(drop)
    }

    /// Looks unqualified names up in a schema, besides `pg_catalog`, until [`Session::reset_search_path`].
    pub(crate) async fn set_search_path(&self, schema: &Name) -> Result<(), Failure> {
        self.run(&format!("SET LOCAL search_path TO {}", schema.quoted())).await
    }

    /// Looks unqualified names up in `pg_catalog` only.
    pub(crate) async fn reset_search_path(&self) -> Result<(), Failure> {
        self.run("SET LOCAL search_path TO pg_catalog").await
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let Some(Connection { client, .. }) = self.connection.take() else { return };
        // A statement that still runs would hold its locks until it is over.
        let cancel = client.cancel_token();
        let tls = self.pool.tls.clone();
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                let _ = tokio::time::timeout(CANCEL, cancel.cancel_query(tls)).await;
            });
        }
    }
}

/// Removes the members that are null, at any depth.
fn without_nulls(json: &mut Json) {
    match json {
        Json::Object(members) => {
            members.retain(|_, value| !value.is_null());
            members.values_mut().for_each(without_nulls);
        }
        Json::Array(items) => items.iter_mut().for_each(without_nulls),
        _ => {}
    }
}
