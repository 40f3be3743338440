//! A store over a SQL database: hands jobs to the threads that own its connections.

use super::schema::is_current;
use super::worker::{Connection, JobError, JobResult, ReadJob, ReadPass, Workers, WriteJob};
use super::{Cipher, Control, SqlTables, fault};
use crate::{InstanceRecord, StoreError};
use formwork_core_model::InstanceKey;
use formwork_store_core::backend::{Backend, ObjectTables as _, Snapshots, StoreResult, Tables, Write};
use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};
use tokio::sync::{oneshot, watch};

/// A store in a SQL database: [`SqliteStore`](crate::SqliteStore), [`PostgresStore`](crate::PostgresStore) or
/// [`BucketStore`](crate::BucketStore).
///
/// Dropping it waits until what was handed to it is done.
pub struct SqlStore<Database> {
    writer: Workers<WriteJob>,
    reader: Arc<SqlReader>,
    signal: watch::Sender<u64>,
    database: PhantomData<fn() -> Database>,
}

impl<Database> fmt::Debug for SqlStore<Database> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SqlStore").finish_non_exhaustive()
    }
}

/// The reading side of a store in a SQL database.
pub struct SqlReader {
    readers: Workers<ReadJob>,
    /// The instance key that this process uses.
    key: OnceLock<InstanceKey>,
}

impl<Database> SqlStore<Database> {
    /// A store over its connections. Only if its tables are not in the newest format is the lock taken, under which
    /// `prepare` creates or refuses them.
    pub(crate) fn over<C: Connection>(
        mut writer: C,
        reading: Vec<C>,
        prepare: impl FnOnce(&mut C) -> StoreResult<()>,
    ) -> StoreResult<Self> {
        writer.control(Control::BeginSnapshot)?;
        SqlTables::new(&mut writer).rehearse_sql(|tables| (is_current(tables.tx), tables.newest_event()));
        if !matches!(is_current(&mut writer), Ok(true)) {
            drop(writer.control(Control::RollBack));
            writer.control(Control::Begin)?;
            prepare(&mut writer)?;
            writer.control(Control::Commit)?;
            writer.control(Control::BeginSnapshot)?;
        }
        let newest = SqlTables::new(&mut writer).newest_event()?;
        writer.control(Control::RollBack)?;
        let signal = watch::Sender::new(newest);
        let no_thread = |error: std::io::Error| fault("starting a thread", error);
        let writer = Workers::writing(writer, signal.clone()).map_err(no_thread)?;
        let readers = Workers::reading(reading).map_err(no_thread)?;
        let reader = Arc::new(SqlReader { readers, key: OnceLock::new() });
        Ok(Self { writer, reader, signal, database: PhantomData })
    }
}

impl<Database: 'static> Backend for SqlStore<Database> {
    type Snapshots = SqlReader;

    fn snapshots(&self) -> Arc<SqlReader> {
        self.reader.clone()
    }

    fn signal(&self) -> watch::Receiver<u64> {
        self.signal.subscribe()
    }

    fn use_key(&self, key: &InstanceKey) {
        self.reader.key.get_or_init(|| key.clone());
    }

    /// Queues a job for the writing thread, and waits until the transaction that includes it has been committed.
    async fn write<T, E>(
        &self,
        write: Write,
        job: impl FnOnce(&mut dyn Tables) -> Result<T, E> + Send + 'static,
    ) -> Result<T, E>
    where
        T: Send + 'static,
        E: From<StoreError> + Send + 'static,
    {
        let Write { doing, is_dry_run, .. } = write;
        let key = self.reader.key.get().cloned();
        let (answer, answered) = oneshot::channel();
        let run = Box::new(move |tables: Result<&mut SqlTables<'_>, JobError>| {
            let done = match tables {
                Ok(tables) => {
                    tables.cipher = Cipher(key);
                    tables.unchecked_write = Some(doing);
                    tables.rehearse_sql(|tables| (tables.object(InstanceRecord::ID), tables.tx.now()));
                    let done = job(tables);
                    tables.require_key().map_err(E::from).and(done)
                }
                Err(lost) => Err(lost.while_(doing).into()),
            };
            let keep = done.is_ok();
            // The job's result is held back until the writer knows whether the commit succeeded.
            let notify = Box::new(move |durable: Result<(), JobError>| {
                let told = match (done, durable) {
                    (Ok(value), Ok(())) => Ok(value),
                    (Err(error), _) => Err(error),
                    (Ok(_), Err(lost)) => Err(lost.while_(doing).into()),
                };
                // Nobody may be waiting any more; what was stored stays stored.
                drop(answer.send(told));
            });
            JobResult { keep, notify }
        });
        let begin = if is_dry_run { Control::BeginDryRun } else { Control::Begin };
        self.writer.send(WriteJob { begin, run }).await.map_err(|lost| lost.while_(doing))?;
        answered.await.map_err(|_| JobError::Closed.while_(doing))?
    }
}

impl Snapshots for SqlReader {
    async fn read<T: Send + 'static>(
        &self,
        job: impl Fn(&mut dyn Tables) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        const DOING: &str = "reading";
        let key = self.key.get().cloned();
        let (answer, answered) = oneshot::channel();
        let mut answer = Some(answer);
        let job = Box::new(move |pass: ReadPass<'_, '_>| match pass {
            ReadPass::Rehearsal(tables) => tables.rehearse_sql(|tables| job(tables)),
            ReadPass::Real(tables) => {
                let read = tables.map_err(|lost| lost.while_(DOING)).and_then(|tables| {
                    tables.cipher = Cipher(key.clone());
                    job(tables)
                });
                drop(answer.take().map(|answer| answer.send(read)));
            }
        });
        self.readers.send(job).await.map_err(|lost| lost.while_(DOING))?;
        answered.await.map_err(|_| JobError::Closed.while_(DOING))?
    }
}
