//! One session with the server, used from a thread that blocks.

use crate::Obstacle;
use crate::sql::Param;
use formwork_libpq::{ConnectError, Connected, Settings, is_lost};
use futures_util::FutureExt as _;
use futures_util::future::maybe_done;
use std::error::Error;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Client, Row};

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
    #[error("the wait for the lock has timed out")]
    Locked(#[source] Obstacle),
    #[error("the server did not respond within {} s", .0.as_secs())]
    Silent(Duration),
    #[error("the connection was lost")]
    Closed,
}

impl SessionError {
    /// Whether the session is of no more use, and another one might be.
    pub(super) fn ends_session(&self) -> bool {
        let Self::Statement(error) = self else { return !matches!(self, Self::Locked(_)) };
        match error.code() {
            // After a failover, the old primary is a standby.
            Some(code) => is_lost(error) || *code == SqlState::READ_ONLY_SQL_TRANSACTION,
            None => error.is_closed() || error.source().is_some_and(<dyn Error>::is::<io::Error>),
        }
    }

    /// Whether the same request may succeed later.
    pub(super) fn may_pass(&self) -> bool {
        self.ends_session() || matches!(self, Self::Locked(_))
    }
}

/// The place for the rows of an answer.
pub(super) type Answer = Arc<OnceLock<Vec<Row>>>;

/// A message for the server.
pub(super) enum Request {
    /// Statements without parameters that begin or end a transaction or a savepoint.
    Control(&'static str),
    /// It is not prepared: that would cost a round trip, and not outlast the transaction behind a pooler.
    Statement { sql: String, params: Vec<Value>, answer: Answer },
}

impl Request {
    async fn run(&self, client: &Client) -> Result<Vec<Row>, SessionError> {
        let answered = match self {
            Self::Control(statements) => client.batch_execute(statements).await.map(|()| Vec::new()),
            Self::Statement { sql, params, .. } => {
                client.query_typed(sql, &params.iter().map(Value::typed).collect::<Vec<_>>()).await
            }
        };
        answered.map_err(|error| match error.code() {
            Some(&SqlState::LOCK_NOT_AVAILABLE) => SessionError::Locked(Obstacle::locked()),
            _ => SessionError::Statement(error),
        })
    }
}

/// A connection with its own runtime. It must be neither made nor dropped where an async runtime runs.
pub(super) struct Session {
    /// `None` only while it is dropped.
    parts: Option<(Runtime, Connected)>,
}

impl Session {
    pub(super) fn open(settings: &Settings) -> Result<Self, SessionError> {
        let runtime = Builder::new_current_thread().enable_all().build().map_err(SessionError::Runtime)?;
        match runtime.block_on(formwork_libpq::connect(settings)) {
            Ok(connected) => Ok(Self { parts: Some((runtime, connected)) }),
            Err(error) => {
                // Dropping it would wait for a name lookup that has timed out.
                runtime.shutdown_background();
                Err(SessionError::Connect(error))
            }
        }
    }

    /// Sends `ROLLBACK` without waiting for the answer. It can fail only with the session, which the next request finds.
    pub(super) fn roll_back(&self) {
        let Some((runtime, connected)) = &self.parts else { return };
        connected.client.batch_execute("ROLLBACK").now_or_never();
        // The connection's task now writes it.
        runtime.block_on(tokio::task::yield_now());
    }

    /// Sends requests in one round trip, and fills in their answers if all succeed. Otherwise returns the first error.
    pub(super) fn send(&self, requests: &[Request]) -> Result<(), SessionError> {
        let (runtime, connected) = self.parts.as_ref().ok_or(SessionError::Closed)?;
        let mut sent = Vec::new();
        for request in requests {
            // The server gets the requests in the order of their first polls.
            let mut running = Box::pin(maybe_done(request.run(&connected.client)));
            let is_unsent = running.as_mut().now_or_never().is_some();
            sent.push(running);
            // It has failed without the server's knowledge, so a later `COMMIT` would succeed.
            if is_unsent {
                break;
            }
        }
        let answers = runtime.block_on(async {
            let mut answers = Vec::new();
            for (request, mut running) in requests.iter().zip(sent) {
                let limit = if matches!(request, Request::Control(_)) { CONTROL } else { STATEMENT };
                tokio::time::timeout(limit, &mut running).await.map_err(|_| SessionError::Silent(limit))?;
                answers.push(running.as_mut().take_output().ok_or(SessionError::Closed)??);
            }
            Ok(answers)
        })?;
        for (request, rows) in requests.iter().zip(answers) {
            if let Request::Statement { answer, .. } = request {
                answer.get_or_init(|| rows);
            }
        }
        Ok(())
    }
}

impl Drop for Session {
    /// Ends the session properly. Otherwise the server would log a lost client for every command.
    fn drop(&mut self) {
        let Some((runtime, Connected { client, task })) = self.parts.take() else { return };
        drop(client);
        runtime.block_on(async { drop(tokio::time::timeout(GOODBYE, task).await) });
        runtime.shutdown_background();
    }
}

/// A [`Param`] that can wait in a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Value {
    Text(String),
    Int(i64),
    Null,
}

impl From<&Param<'_>> for Value {
    fn from(param: &Param<'_>) -> Self {
        match *param {
            Param::Text(text) => Self::Text(text.to_owned()),
            Param::Int(number) => Self::Int(number),
            Param::Null => Self::Null,
        }
    }
}

impl Value {
    fn typed(&self) -> (&(dyn ToSql + Sync), Type) {
        match self {
            Self::Text(text) => (text, Type::TEXT),
            Self::Int(number) => (number, Type::INT8),
            // The server infers the type.
            Self::Null => (&None::<&str>, Type::UNKNOWN),
        }
    }
}
