//! The threads that own database connections: one writer and several readers.
//!
//! The writer uses group commit: it runs the waiting jobs in one transaction, so that they share one fsync. A unit
//! is the writes of one job, which are kept or rolled back together.

use super::{SqlTables, SqlTx};
use crate::StoreError;
use formwork_store_core::backend::StoreResult;
use parking_lot::Mutex;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use tokio::sync::mpsc::error::TryRecvError;
use tokio::sync::{mpsc, watch};

/// How many units share one fsync at most.
const MAX_GROUP_SIZE: usize = 256;

/// How long a group waits for the callers of the previous group, which may be about to send their next unit. It is a
/// fraction of an fsync, and a single caller never waits.
const GROUP_WAIT: Duration = Duration::from_millis(1);

/// How often a waiting group polls the queue.
const POLL_INTERVAL: Duration = Duration::from_micros(20);

/// How many jobs may wait for the writer; beyond that, callers wait to hand theirs over.
const QUEUE_CAPACITY: usize = 1024;

/// From how many milliseconds on the time under the lock is added to the leases.
pub(crate) const LONG_LOCK_MILLIS: u128 = 2_000;

/// A statement that steers the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Control {
    /// Begins the transaction: of a writer, so that no other writer can have one at the same time.
    Begin,
    /// Begins a writer's transaction that will be rolled back.
    BeginDryRun,
    /// Begins a transaction that only reads, takes no lock, and may be idle for any time.
    BeginSnapshot,
    /// Waits for the outcome of the statements so far.
    Settle,
    /// Makes everything durable.
    Commit,
    /// Rolls back the transaction.
    RollBack,
    /// Begins a unit within the transaction.
    Savepoint,
    /// Keeps the unit.
    Release,
    /// Rolls back the unit.
    RollBackTo,
}

/// Whether a connection is opened to change its database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Read one snapshot, while others write.
    Read,
    /// Take turns with other writers.
    Write,
}

/// A connection to a database, owned by one thread.
pub(crate) trait Connection: SqlTx + Send + 'static {
    fn control(&mut self, control: Control) -> StoreResult<()>;

    /// Whether each answer costs a round trip, so that waiting reads are best run together.
    fn is_distant(&self) -> bool {
        false
    }

    /// An SQL expression for the time that this transaction has held the lock; `None` if that is known to be short.
    fn millis_locked(&self) -> Option<String>;

    /// Connects again if the connection was lost; there is no transaction then. One to a file is never lost.
    fn revive(&mut self) -> StoreResult<()> {
        Ok(())
    }

    /// Whether a statement failed since the last savepoint: such a unit must not be kept, even if
    /// its job thinks it went well.
    fn has_failed_statement(&self) -> bool;

    /// Rewrites the tables that a migration changes, so that no remains of their old records are left. There must be no
    /// transaction.
    fn erase_remains(&mut self) -> StoreResult<()>;
}

/// Why a job was not run, or its outcome is not known.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum JobError {
    #[error("the store is closed")]
    Closed,
    #[error("the transaction it belonged to failed")]
    Group(#[source] Arc<StoreError>),
    #[error("one of its statements failed")]
    Spoiled,
}

impl JobError {
    /// Converts it to a fault of the store. `doing` completes "the store failed while …".
    pub(super) fn while_(self, doing: &'static str) -> StoreError {
        StoreError::Fault { doing, source: Box::new(self) }
    }
}

/// The result of a write job: whether to keep its changes, and a callback that notifies its caller once it is known
/// whether they are durable.
pub(super) struct JobResult {
    pub(super) keep: bool,
    pub(super) notify: Notify,
}

/// A job of the writer.
pub(super) struct WriteJob {
    /// How a transaction begins if this is its first job. A dry run is never kept, so no other job joins it.
    pub(super) begin: Control,
    pub(super) run: WriteSteps,
}

/// They are passed an error in place of the tables if they can't run.
type WriteSteps = Box<dyn FnOnce(Result<&mut SqlTables<'_>, JobError>) -> JobResult + Send>;

/// A job of a reader. It is called once for each pass.
pub(super) type ReadJob = Box<dyn FnMut(ReadPass<'_, '_>) + Send>;

pub(super) enum ReadPass<'a, 'tx> {
    Rehearsal(&'a mut SqlTables<'tx>),
    /// The job is passed an error in place of the tables if it can't run.
    Real(Result<&'a mut SqlTables<'tx>, JobError>),
}

/// The threads that run the jobs of one queue. They end when it is dropped, after what they were given is done.
pub(super) struct Workers<Job> {
    jobs: Option<mpsc::Sender<Job>>,
    threads: Vec<JoinHandle<()>>,
}

impl Workers<WriteJob> {
    /// Starts the one thread that writes.
    pub(super) fn writing(connection: impl Connection, signal: watch::Sender<u64>) -> std::io::Result<Self> {
        let (jobs, queue) = mpsc::channel(QUEUE_CAPACITY);
        let thread = thread::Builder::new().name("store-writer".to_owned());
        let thread = thread.spawn(move || write_groups(connection, queue, &signal))?;
        Ok(Self { jobs: Some(jobs), threads: vec![thread] })
    }
}

impl Workers<ReadJob> {
    /// Starts a thread for each connection.
    pub(super) fn reading<C: Connection>(connections: Vec<C>) -> std::io::Result<Self> {
        let (jobs, queue) = mpsc::channel(QUEUE_CAPACITY);
        let queue = Arc::new(Mutex::new(queue));
        let start = |connection| {
            let queue = queue.clone();
            let thread = thread::Builder::new().name("store-reader".to_owned());
            thread.spawn(move || read_all(connection, &queue))
        };
        let threads = connections.into_iter().map(start).collect::<std::io::Result<_>>()?;
        Ok(Self { jobs: Some(jobs), threads })
    }
}

impl<Job> Workers<Job> {
    pub(super) async fn send(&self, job: Job) -> Result<(), JobError> {
        let jobs = self.jobs.as_ref().ok_or(JobError::Closed)?;
        jobs.send(job).await.map_err(|_| JobError::Closed)
    }
}

impl<Job> Drop for Workers<Job> {
    fn drop(&mut self) {
        self.jobs = None;
        // A job may hold the last handle of a store, and its thread cannot wait for itself.
        for thread in self.threads.drain(..).filter(|thread| thread.thread().id() != thread::current().id()) {
            // A panic in it has been reported where it happened.
            drop(thread.join());
        }
    }
}

/// The writer's loop. Each group waits briefly for as many jobs as the previous one had.
fn write_groups(
    mut connection: impl Connection,
    mut queue: mpsc::Receiver<WriteJob>,
    signal: &watch::Sender<u64>,
) {
    let mut expected = 1;
    while let Some(first) = queue.blocking_recv() {
        expected = write_group(&mut connection, first, &mut queue, expected, signal);
    }
}

/// Runs a job and the queued ones, each under its own savepoint, and commits them together. Returns how many it ran.
/// The event signal is raised before any caller is notified, so a caller sees the number of its own events.
fn write_group(
    connection: &mut impl Connection,
    first: WriteJob,
    queue: &mut mpsc::Receiver<WriteJob>,
    expected: usize,
    signal: &watch::Sender<u64>,
) -> usize {
    if let Err(error) = begin(connection, first.begin) {
        // Roll back a transaction that may have begun, so that the next group starts afresh.
        drop(connection.control(Control::RollBack));
        ((first.run)(Err(error.clone())).notify)(Err(error));
        return 1;
    }
    // Most groups are one unit, which stands or falls with the transaction: it needs no savepoint, the pages it
    // changes need not be kept as they were, and its writes can travel with the commit.
    let (ran, mut last_event) = run(connection, first);
    let is_alone = expected == 1 && queue.is_empty();
    let Some(notify) = kept(connection, ran, (!is_alone).then_some(Control::Settle)) else {
        drop(connection.control(Control::RollBack));
        return 1;
    };
    let mut told = vec![notify];
    let mut size = 1;
    let mut patience = GROUP_WAIT;
    let outcome = loop {
        let next = match size {
            _ if is_alone || size >= MAX_GROUP_SIZE => None,
            _ if size >= expected => queue.try_recv().ok(),
            _ => receive_within(queue, &mut patience),
        };
        let Some(job) = next else { break commit(connection) };
        match run_unit(connection, job, &mut told) {
            Ok(event) => last_event = event.or(last_event),
            Err(error) => break Err(error),
        }
        size += 1;
    };
    let outcome = outcome.map_err(|error| {
        drop(connection.control(Control::RollBack));
        JobError::Group(Arc::new(error))
    });
    if let (Ok(()), Some(last)) = (&outcome, last_event) {
        raise(signal, last);
    }
    for notify in told {
        notify(outcome.clone());
    }
    size
}

fn begin(connection: &mut impl Connection, how: Control) -> Result<(), JobError> {
    let begun = connection.revive().and_then(|()| connection.control(how));
    begun.map_err(|error| JobError::Group(Arc::new(error)))
}

/// Commits a group. No lease can be renewed while it holds the lock, so a long time under the lock does not count
/// against any. A lease that had expired before stays expired.
fn commit(connection: &mut impl Connection) -> StoreResult<()> {
    if let Some(millis) = connection.millis_locked() {
        let sql = format!(
            "UPDATE leases SET expires_at = expires_at + {millis} \
             WHERE operation IS NOT NULL AND {millis} > {LONG_LOCK_MILLIS}"
        );
        connection.execute(&sql, &[])?;
    }
    connection.control(Control::Commit)
}

/// Publishes the number of the newest event, unless a higher one is published already.
fn raise(signal: &watch::Sender<u64>, last: u64) {
    signal.send_if_modified(|told| {
        let newer = last > *told;
        *told = last.max(*told);
        newer
    });
}

/// Waits for the next job for at most `patience`, and subtracts the time that it waited.
fn receive_within(queue: &mut mpsc::Receiver<WriteJob>, patience: &mut Duration) -> Option<WriteJob> {
    let started = Instant::now();
    let job = loop {
        match queue.try_recv() {
            Ok(job) => break Some(job),
            Err(TryRecvError::Empty) if started.elapsed() < *patience => thread::sleep(POLL_INTERVAL),
            Err(_) => break None,
        }
    };
    *patience = patience.saturating_sub(started.elapsed());
    job
}

type Notify = Box<dyn FnOnce(Result<(), JobError>) + Send>;

/// Runs one job under a savepoint. An error here is one of the whole transaction.
fn run_unit(
    connection: &mut impl Connection,
    job: WriteJob,
    told: &mut Vec<Notify>,
) -> StoreResult<Option<u64>> {
    if let Err(error) = connection.control(Control::Savepoint) {
        let lost = JobError::Group(Arc::new(error));
        told.push((job.run)(Err(lost.clone())).notify);
        return Err(lost.while_("beginning a unit"));
    }
    let (ran, last_event) = run(connection, job);
    if let Some(notify) = kept(connection, ran, Some(Control::Release)) {
        told.push(notify);
        return Ok(last_event);
    }
    connection.control(Control::RollBackTo)?;
    connection.control(Control::Release)?;
    Ok(None)
}

/// Runs a job. Returns its result and the number of the last event that it stored.
fn run(connection: &mut impl Connection, job: WriteJob) -> (JobResult, Option<u64>) {
    let mut tables = SqlTables::new(connection);
    let ran = (job.run)(Ok(&mut tables));
    (ran, tables.last_event)
}

/// Returns the job's callback if its changes are to be committed, and `end` has succeeded. Otherwise it notifies the
/// caller at once.
fn kept(connection: &mut impl Connection, ran: JobResult, end: Option<Control>) -> Option<Notify> {
    let JobResult { keep, notify } = ran;
    if !keep {
        // Its own error stands, whatever becomes of the others.
        notify(Ok(()));
    } else if connection.has_failed_statement() {
        notify(Err(JobError::Spoiled));
    } else if let Some(Err(error)) = end.map(|end| connection.control(end)) {
        notify(Err(JobError::Group(Arc::new(error))));
    } else {
        return Some(notify);
    }
    None
}

/// A reader's loop, until the queue is closed.
fn read_all(mut connection: impl Connection, queue: &Mutex<mpsc::Receiver<ReadJob>>) {
    let most = if connection.is_distant() { QUEUE_CAPACITY } else { 1 };
    let mut jobs = Vec::new();
    // One thread waits at the queue, the others for their turn to wait.
    while queue.lock().blocking_recv_many(&mut jobs, most) > 0 {
        read_group(&mut connection, std::mem::take(&mut jobs));
    }
}

/// Runs jobs in one transaction, so that their first reads share a round trip.
fn read_group(connection: &mut impl Connection, mut jobs: Vec<ReadJob>) {
    let mut begun = begin(connection, Control::Begin);
    for job in &mut jobs {
        job(ReadPass::Rehearsal(&mut SqlTables::new(connection)));
    }
    if jobs.len() > 1 {
        drop(connection.control(Control::Settle));
    }
    for mut job in jobs {
        // The failure may be that of another job.
        if connection.has_failed_statement() {
            drop(connection.control(Control::RollBack));
            begun = begin(connection, Control::Begin);
        }
        let mut tables = SqlTables::new(connection);
        job(ReadPass::Real(begun.clone().map(|()| &mut tables)));
    }
    // Nothing was changed, so there is nothing that could be lost.
    drop(connection.control(Control::RollBack));
}
