//! One session with the server, used from a thread that blocks.

use crate::sql::Param;
use bytes::BytesMut;
use formwork_libpq::{ConnectError, Connected, Settings, is_lost};
use std::collections::HashMap;
use std::error::Error;
use std::io;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, Row, Statement};

/// How many prepared statements a session keeps. Lists over several projects have a text for
/// each number of them, so the texts are not limited.
const STATEMENTS: usize = 256;
/// How long the server may take for a statement, which may be a migration.
const STATEMENT: Duration = Duration::from_secs(300);
/// How long it may take for one that steers a transaction: a little more than `lock_timeout`.
const CONTROL: Duration = Duration::from_secs(70);
/// How long the message that ends a session may take.
const GOODBYE: Duration = Duration::from_secs(1);

/// Why a session can't be had, or a statement failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum SessionError {
    #[error(transparent)]
    Runtime(io::Error),
    #[error(transparent)]
    Connect(ConnectError),
    #[error(transparent)]
    Statement(tokio_postgres::Error),
    #[error("the server did not respond within {} s", .0.as_secs())]
    Silent(Duration),
    #[error("the connection was lost")]
    Closed,
}

impl SessionError {
    /// Whether the session is of no more use, and another one might be.
    pub(super) fn ends_session(&self) -> bool {
        let Self::Statement(error) = self else { return true };
        match error.code() {
            // After a failover, the old primary is a standby.
            Some(code) => is_lost(error) || *code == SqlState::READ_ONLY_SQL_TRANSACTION,
            None => error.is_closed() || error.source().is_some_and(<dyn Error>::is::<io::Error>),
        }
    }

    /// Whether the same request may succeed later.
    pub(super) fn may_pass(&self) -> bool {
        self.ends_session()
            || matches!(self, Self::Statement(error) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE))
    }
}

/// A connection with its own runtime and its prepared statements. It must be neither made nor dropped where an async
/// runtime runs.
pub(super) struct Session {
    /// `None` only while it is dropped.
    parts: Option<(Runtime, Connected)>,
    statements: HashMap<String, Statement>,
}

impl Session {
    pub(super) fn open(settings: &Settings) -> Result<Self, SessionError> {
        let runtime = Builder::new_current_thread().enable_all().build().map_err(SessionError::Runtime)?;
        match runtime.block_on(formwork_libpq::connect(settings)) {
            Ok(connected) => Ok(Self { parts: Some((runtime, connected)), statements: HashMap::new() }),
            Err(error) => {
                // Dropping it would wait for a name lookup that has timed out.
                runtime.shutdown_background();
                Err(SessionError::Connect(error))
            }
        }
    }

    /// Runs statements without parameters that begin or end a transaction or a savepoint.
    pub(super) fn control(&self, statements: &str) -> Result<(), SessionError> {
        self.run(CONTROL, async |client| client.batch_execute(statements).await)
    }

    pub(super) fn execute(&mut self, sql: &str, params: &[Param<'_>]) -> Result<u64, SessionError> {
        match self.prepared(sql)? {
            Some(known) => self.run(STATEMENT, async |client| client.execute(&known, &untyped(params)).await),
            None => self.run(STATEMENT, async |client| client.execute_typed(sql, &typed(params)).await),
        }
    }

    pub(super) fn query(&mut self, sql: &str, params: &[Param<'_>]) -> Result<Vec<Row>, SessionError> {
        match self.prepared(sql)? {
            Some(known) => self.run(STATEMENT, async |client| client.query(&known, &untyped(params)).await),
            None => self.run(STATEMENT, async |client| client.query_typed(sql, &typed(params)).await),
        }
    }

    /// The prepared statement for a text, from the cache if possible. `None` behind a pooler, where the next
    /// transaction may be in a server process that has not prepared it.
    fn prepared(&mut self, sql: &str) -> Result<Option<Statement>, SessionError> {
        if self.parts.as_ref().is_some_and(|(_, connected)| connected.is_pooled) {
            return Ok(None);
        }
        if let Some(known) = self.statements.get(sql) {
            return Ok(Some(known.clone()));
        }
        let statement = self.run(STATEMENT, async |client| client.prepare(sql).await)?;
        if self.statements.len() >= STATEMENTS {
            self.statements.clear();
        }
        self.statements.insert(sql.to_owned(), statement.clone());
        Ok(Some(statement))
    }

    /// Blocks until a request is answered, or `limit` has passed.
    fn run<T>(
        &self,
        limit: Duration,
        request: impl AsyncFnOnce(&Client) -> Result<T, tokio_postgres::Error>,
    ) -> Result<T, SessionError> {
        let (runtime, connected) = self.parts.as_ref().ok_or(SessionError::Closed)?;
        let answer =
            runtime.block_on(async { tokio::time::timeout(limit, request(&connected.client)).await });
        answer.map_err(|_| SessionError::Silent(limit))?.map_err(SessionError::Statement)
    }
}

impl Drop for Session {
    /// Ends the session properly. Otherwise the server would log a lost client for every command.
    fn drop(&mut self) {
        let Some((runtime, Connected { client, task, .. })) = self.parts.take() else { return };
        drop(client);
        runtime.block_on(async { drop(tokio::time::timeout(GOODBYE, task).await) });
        runtime.shutdown_background();
    }
}

impl ToSql for Param<'_> {
    fn to_sql(&self, type_: &Type, out: &mut BytesMut) -> Result<IsNull, Box<dyn Error + Sync + Send>> {
        match self {
            Param::Text(text) => text.to_sql(type_, out),
            Param::Int(number) => number.to_sql(type_, out),
            Param::Null => Ok(IsNull::Yes),
        }
    }

    /// All columns and parameters are of the two types that a parameter can have.
    fn accepts(type_: &Type) -> bool {
        <&str as ToSql>::accepts(type_) || <i64 as ToSql>::accepts(type_)
    }

    to_sql_checked!();
}

fn untyped<'a>(params: &'a [Param<'a>]) -> Vec<&'a (dyn ToSql + Sync)> {
    params.iter().map(|param| param as _).collect()
}

fn typed<'a>(params: &'a [Param<'a>]) -> Vec<(&'a (dyn ToSql + Sync), Type)> {
    let type_of = |param: &Param<'_>| match param {
        Param::Text(_) => Type::TEXT,
        Param::Int(_) => Type::INT8,
        // The server infers it.
        Param::Null => Type::UNKNOWN,
    };
    params.iter().map(|param| (param as _, type_of(param))).collect()
}
