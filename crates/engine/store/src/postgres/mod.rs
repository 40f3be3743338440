//! A store in PostgreSQL, in the schema `formwork` of a database.
//!
//! Writers of all processes take turns under one advisory lock, which a whole group commit holds.
//! That keeps every rule as simple as with one process: no deadlocks, references can't appear
//! behind a check, and events become visible in the order of their numbers.

mod connection;
mod session;

use crate::StoreError;
use crate::sql::{
    Access, Connection, Control, Dialect, READERS, SqlStore, SqlTx as _, create_or_check, fault,
};
use connection::PostgresConnection;
use formwork_libpq::{ClientDefaults, Settings};
use formwork_store_core::backend::StoreResult;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::thread;
use tokio::sync::oneshot;

/// A store in PostgreSQL.
pub type PostgresStore = SqlStore<Postgres>;

/// The database of a [`PostgresStore`].
#[derive(Debug)]
pub enum Postgres {}

pub(crate) const DIALECT: Dialect =
    Dialect { text: "TEXT COLLATE \"C\"", clustered: "", serial: "BIGINT PRIMARY KEY" };

/// Whether the role may use the schema, if there is one, and whether it may create one.
const PRIVILEGES: &str = "SELECT (SELECT pg_catalog.has_schema_privilege(oid, 'USAGE')::int::bigint \
    FROM pg_catalog.pg_namespace WHERE nspname = 'formwork'), \
    pg_catalog.has_database_privilege(pg_catalog.current_database(), 'CREATE')::int::bigint";

/// The role can neither use nor create the schema.
#[derive(Debug, thiserror::Error)]
enum NoSchema {
    #[error(
        "the schema `formwork` does not exist, and this role may not create it: have an administrator run \
         `CREATE SCHEMA formwork AUTHORIZATION <role>`"
    )]
    Missing,
    #[error(
        "this role may not use the schema `formwork`: connect as its owner, or have an administrator run \
         `GRANT <owner> TO <role>`"
    )]
    Foreign,
}

impl PostgresStore {
    /// Opens the store in a database (`postgres://user:password@host/database`, or `host=… …`),
    /// and makes its schema if it is not there.
    ///
    /// Settings that the string lacks are found as in libpq: in this process's `PG*` variables and home directory.
    /// Leases run by the server's clock. [`event_signal`](crate::Store::event_signal) rises with the
    /// events of this process; those of others are seen by whoever reads again after a while.
    ///
    /// # Errors
    /// [`StoreError::Newer`] for the store of a newer version, and [`StoreError::Unmigrated`] for that of an older one.
    /// Both are left as they are. [`StoreError::Fault`].
    pub async fn open(url: &str) -> Result<Self, StoreError> {
        let settings = settings_of(url)?;
        let (answer, answered) = oneshot::channel();
        // The client blocks, and must neither be made nor dropped where an async runtime runs.
        thread::Builder::new()
            .name("store-open".to_owned())
            .spawn(move || drop(answer.send(connect(&settings))))
            .map_err(|error| fault("starting a thread", error))?;
        answered.await.map_err(|error| fault("opening the store", error))?
    }
}

fn settings_of(url: &str) -> StoreResult<Arc<Settings>> {
    let settings = Settings::resolve(url, &ClientDefaults::of_process());
    settings.map(Arc::new).map_err(|error| fault("reading the connection settings", error))
}

/// One connection to a store in whichever format it has. It must be made and dropped outside an async runtime.
pub(crate) fn connect_one(url: &str, access: Access) -> StoreResult<Box<dyn Connection>> {
    let mut connection = PostgresConnection::open(&settings_of(url)?, access)?;
    if access == Access::Write {
        connection.control(Control::Begin)?;
        ensure_schema(&mut connection)?;
        connection.control(Control::Commit)?;
    }
    Ok(Box::new(connection))
}

/// Opens all connections at the same time, and creates or checks the schema.
fn connect(settings: &Arc<Settings>) -> StoreResult<PostgresStore> {
    let (writer, reading) = thread::scope(|scope| {
        let open_reader = |_| scope.spawn(|| PostgresConnection::open(settings, Access::Read));
        let opening: Vec<_> = (0..READERS).map(open_reader).collect();
        let writer = PostgresConnection::open(settings, Access::Write);
        let reading =
            opening.into_iter().map(|open| open.join().unwrap_or_else(|panic| resume_unwind(panic)));
        (writer, reading.collect::<StoreResult<_>>())
    });
    PostgresStore::over(writer?, reading?, |writer| {
        ensure_schema(writer)?;
        create_or_check(writer, DIALECT)
    })
}

/// Creates the schema if it is missing, and fails if the role may not use or create it. `CREATE SCHEMA IF NOT EXISTS`
/// would need the right to create schemas even if this one exists.
fn ensure_schema(writer: &mut PostgresConnection) -> StoreResult<()> {
    let mut privileges = (None, None);
    writer.query(PRIVILEGES, &[], &mut |row| {
        privileges = (row.maybe_int(0)?, row.maybe_int(1)?);
        Ok(())
    })?;
    match privileges {
        (Some(1), _) => Ok(()),
        (None, Some(1)) => writer.execute("CREATE SCHEMA formwork", &[]),
        (Some(_), _) => Err(fault("opening its schema", NoSchema::Foreign)),
        (None, _) => Err(fault("creating its schema", NoSchema::Missing)),
    }
}
