//! Connections: a bounded number for each target, kept for a while after use.

use crate::failure::{Failure, is_lost};
use crate::session::{Limits, Session};
use crate::target::{Target, TlsMode};
use formwork_libpq::Tls;
use formwork_plugin::OperationErrorCode;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::{RwLock, Semaphore};
use tokio_postgres::config::{ChannelBinding, SslMode};
use tokio_postgres::{Client, Config};

/// The most connections to one target, those of all its databases together.
const MAX_CONNECTIONS: usize = 8;

/// The most targets whose idle connections are kept.
const MAX_TARGETS: usize = 64;

/// How long an idle connection is kept. It keeps its database from being dropped by others.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The pools of all targets.
#[derive(Default)]
pub(crate) struct Pools(Arc<PoolMap>);

/// The pools, by a digest of each target's configuration.
type PoolMap = Mutex<HashMap<String, Arc<Pool>>>;

/// The connections to one target.
pub(crate) struct Pool {
    pub(crate) target: Target,
    pub(crate) tls: Tls,
    /// Shared by all writes. A write that commits a borrowed role has it alone, so that no other write mistakes
    /// that membership for a lasting one.
    pub(crate) writes: RwLock<()>,
    permits: Arc<Semaphore>,
    idle: Mutex<Vec<IdleConnection>>,
    /// The pools that this one is among: other targets may be the same server.
    all: Weak<PoolMap>,
    /// Whether the task that closes idle connections is running.
    watched: AtomicBool,
}

/// An open connection. Nothing is ever set or prepared on it outside a transaction: behind a pooler, the next
/// transaction on the same server process may be an application's.
pub(crate) struct Connection {
    pub(crate) client: Client,
    pub(crate) server: ServerFacts,
}

/// Facts about the server and the target's user, read when connecting.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServerFacts {
    /// Whether a role membership has a grantor and the options `INHERIT` and `SET` (PostgreSQL 16 and newer).
    pub(crate) has_membership_options: bool,
    pub(crate) is_superuser: bool,
    /// Whether the server's platform supports `client_connection_check_interval`.
    pub(crate) detects_disconnects: bool,
}

impl ServerFacts {
    /// Asks the server for its version and the user's status, and tests whether it can detect a lost client.
    async fn read(client: &Client) -> Result<Self, tokio_postgres::Error> {
        let facts = "SELECT pg_catalog.current_setting('server_version_num')::pg_catalog.int4, \
            pg_catalog.current_setting('is_superuser')::pg_catalog.bool";
        let row = client.query_typed_one(facts, &[]).await?;
        let probe = "SELECT pg_catalog.set_config('client_connection_check_interval', '1s', true)";
        let detects_disconnects = match client.batch_execute(probe).await {
            Err(error) if is_lost(&error) => return Err(error),
            outcome => outcome.is_ok(),
        };
        let version: i32 = row.try_get(0)?;
        Ok(Self {
            has_membership_options: version >= 160_000,
            is_superuser: row.try_get(1)?,
            detects_disconnects,
        })
    }
}

struct IdleConnection {
    database: String,
    connection: Connection,
    since: Instant,
}

impl Pools {
    /// The pool of a target, made if there is none.
    pub(crate) fn get_or_create(&self, target: Target) -> Result<Arc<Pool>, Failure> {
        let mut pools = self.0.lock();
        if let Some(pool) = pools.get(&target.key) {
            return Ok(pool.clone());
        }
        if pools.len() >= MAX_TARGETS {
            // Drop the pools that no call is using.
            pools.retain(|_, pool| Arc::strong_count(pool) > 1);
        }
        let tls = crate::tls::settings(&target)?;
        let key = target.key.clone();
        let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        let idle = Mutex::default();
        let all = Arc::downgrade(&self.0);
        let watched = AtomicBool::new(false);
        let pool = Arc::new(Pool { target, tls, writes: RwLock::default(), permits, idle, all, watched });
        pools.insert(key, pool.clone());
        Ok(pool)
    }
}

impl Pool {
    /// Begins a transaction in a database.
    pub(crate) async fn begin(self: &Arc<Self>, database: &str, limits: &Limits) -> Result<Session, Failure> {
        let closed = |_| Failure::new(OperationErrorCode::ServiceUnavailable, "the plugin is shutting down");
        let permit = self.permits.clone().acquire_owned().await.map_err(closed)?;
        let kept = self.take(database);
        let begin = |connection, permit| {
            let session = Session::new(self.clone(), database, connection, permit, limits.clone());
            async move { session.begin().await.map(|()| session) }
        };
        let permit = match kept {
            None => permit,
            // It may have been lost while it was idle. Nothing has been run on it yet, so a new one can be tried.
            Some(connection) => match begin(connection, permit).await {
                Err(error) if is_lost(&error) => {
                    self.permits.clone().acquire_owned().await.map_err(closed)?
                }
                outcome => return outcome.map_err(Failure::from),
            },
        };
        let connection = self.connect(database).await?;
        begin(connection, permit).await.map_err(Failure::from)
    }

    /// Takes back a connection that is outside of any transaction.
    pub(crate) fn give_back(self: &Arc<Self>, database: String, connection: Connection) {
        if connection.client.is_closed() {
            return;
        }
        self.idle.lock().push(IdleConnection { database, connection, since: Instant::now() });
        // Start the task that closes idle connections, unless it is running.
        if !self.watched.swap(true, Ordering::AcqRel) {
            tokio::spawn(watch(Arc::downgrade(self)));
        }
    }

    /// Closes the idle connections to a database of this name, in the pools of all targets.
    pub(crate) fn close_idle(&self, database: &str) {
        let Some(all) = self.all.upgrade() else { return };
        for pool in all.lock().values() {
            pool.idle.lock().retain(|idle| idle.database != database);
        }
    }

    /// Takes the most recently used idle connection to a database. Without one, closes others to make room for one.
    fn take(&self, database: &str) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|kept| !kept.connection.client.is_closed() && kept.since.elapsed() < IDLE_TIMEOUT);
        let found = idle.iter().rposition(|kept| kept.database == database);
        let connection = found.map(|at| idle.remove(at).connection);
        // Make room for a new connection, which is already counted through its caller's permit.
        let used = MAX_CONNECTIONS - self.permits.available_permits();
        while connection.is_none() && !idle.is_empty() && idle.len() + used > MAX_CONNECTIONS {
            idle.remove(0);
        }
        connection
    }

    /// Opens a new connection to a database, within the target's connect timeout.
    async fn connect(&self, database: &str) -> Result<Connection, Failure> {
        let Target { host, port, user, password, .. } = &self.target;
        let mut config = Config::new();
        config.host(host).port(*port).user(user).dbname(database).application_name("formwork");
        // Channel binding would fail behind a proxy that terminates TLS, and a target has no setting for it.
        config.channel_binding(ChannelBinding::Disable);
        config.connect_timeout(self.target.connect_timeout);
        if let Some(password) = password {
            config.password(password.expose());
        }
        config.ssl_mode(match self.target.tls {
            TlsMode::Disable => SslMode::Disable,
            TlsMode::Require | TlsMode::VerifyCa | TlsMode::VerifyFull => SslMode::Require,
        });
        let connecting = async {
            let (client, connection) = config.connect(self.tls.clone()).await?;
            tokio::spawn(async move {
                if let Err(error) = connection.await {
                    // The connection's user gets an error too.
                    tracing::debug!(%error, "a connection to PostgreSQL ended");
                }
            });
            let server = ServerFacts::read(&client).await?;
            Ok::<_, tokio_postgres::Error>(Connection { client, server })
        };
        let place =
            || format!("cannot connect to {} as `{user}`, database `{database}`", self.target.place());
        match tokio::time::timeout(self.target.connect_timeout, connecting).await {
            Ok(Ok(connection)) => Ok(connection),
            Ok(Err(error)) => Err(match Failure::from(error) {
                Failure::Refused { code, message, cause } => {
                    Failure::Refused { code, message: format!("{}: {message}", place()), cause }
                }
                other => other,
            }),
            Err(_) => {
                let seconds = self.target.connect_timeout.as_secs();
                let message = format!("{}: no response within {seconds} s", place());
                Err(Failure::new(OperationErrorCode::ServiceUnavailable, message))
            }
        }
    }

    /// Closes the expired idle connections, and returns whether none is left.
    fn close_old(&self) -> bool {
        let mut idle = self.idle.lock();
        idle.retain(|kept| !kept.connection.client.is_closed() && kept.since.elapsed() < IDLE_TIMEOUT);
        idle.is_empty()
    }
}

/// Closes idle connections as they expire, until none is left.
async fn watch(pool: Weak<Pool>) {
    loop {
        tokio::time::sleep(IDLE_TIMEOUT / 3).await;
        let Some(pool) = pool.upgrade() else { return };
        if pool.close_old() {
            pool.watched.store(false, Ordering::Release);
            // A connection that was returned just before that store has started no task, so check again.
            if pool.close_old() || pool.watched.swap(true, Ordering::AcqRel) {
                return;
            }
        }
    }
}
