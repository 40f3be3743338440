//! A connection to the local copy, whose writes are committed in the bucket first.

use super::copy::{self, Tracker};
use super::error::{BucketError, BucketResult};
use super::log::Log;
use super::object::Kind;
use super::service::Service;
use super::snapshot::{self, Snapshot};
use super::turn::{Turn, Writer};
use super::{BucketOptions, inputs};
use crate::StoreError;
use crate::sql::{Access, Connection, Control, Param, SqlRow, SqlTx};
use crate::sqlite::SqliteConnection;
use formwork_core_model::{InstanceKey, Timestamp};
use formwork_store_core::backend::StoreResult;
use parking_lot::Mutex;
use std::cell::OnceCell;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

/// The parts that all connections to one copy use.
pub(super) struct Shared {
    options: BucketOptions,
    service: Arc<Service>,
    log: Mutex<Log>,
    /// Held by the reader that brings the copy up to date, so that the others wait for that.
    refreshing: Mutex<()>,
}

impl Shared {
    pub(super) fn new(options: BucketOptions, log: Log) -> Self {
        Self { options, service: log.service.clone(), log: Mutex::new(log), refreshing: Mutex::new(()) }
    }

    fn fault(&self, error: BucketError) -> StoreError {
        error.in_bucket(&self.options.url)
    }

    /// Brings the copy up to date if it may lag too far. It never waits for the writer, which keeps the copy current.
    fn refresh(&self) -> BucketResult<()> {
        let _refreshing = self.refreshing.lock();
        match self.log.try_lock() {
            Some(mut log) if !log.is_writing && log.current_at.elapsed() >= self.options.max_lag => {
                log.catch_up()
            }
            _ => Ok(()),
        }
    }
}

pub(super) struct BucketConnection {
    sqlite: SqliteConnection,
    access: Access,
    shared: Arc<Shared>,
    writer: Writer,
    tracker: Tracker,
    /// The turn of the open transaction, if that writes.
    turn: Option<Turn>,
    /// The key that the open transaction makes the store's.
    new_key: Option<InstanceKey>,
    /// Whether an input could not be uploaded since the last savepoint.
    has_failed_upload: bool,
    has_committed: bool,
    /// The thread that uploads a snapshot.
    upload: Option<JoinHandle<BucketResult<()>>>,
}

impl BucketConnection {
    pub(super) fn new(copy: rusqlite::Connection, access: Access, shared: Arc<Shared>) -> Self {
        Self {
            sqlite: SqliteConnection::new(copy, access, shared.service.clock.clone()),
            access,
            writer: Writer::new(shared.options.max_silence),
            shared,
            tracker: Tracker::default(),
            turn: None,
            new_key: None,
            has_failed_upload: false,
            has_committed: false,
            upload: None,
        }
    }

    fn take_turn(&mut self) -> BucketResult<()> {
        let mut log = self.shared.log.lock();
        self.turn = Some(self.writer.take_turn(&mut log)?);
        log.is_writing = true;
        self.tracker.reset(&self.sqlite.connection)
    }

    /// Creates the transaction's entry, and then commits to the copy. If only the first succeeds, the copy later gets the
    /// entry as it gets those of other processes.
    fn commit(&mut self) -> StoreResult<()> {
        let shared = self.shared.clone();
        let mut log = shared.log.lock();
        let copy = &mut self.sqlite.connection;
        let changes = match self.new_key {
            Some(_) => copy::image(copy).map(|image| (Kind::Image, image)),
            None => self.tracker.changes(copy),
        };
        let (kind, body) = changes.map_err(|error| shared.fault(error))?;
        let key = self.new_key.take().unwrap_or_else(|| log.key.clone());
        let entry = log.create(&key, kind, body).map_err(|error| shared.fault(error))?;
        self.sqlite.control(Control::Commit)?;
        self.turn = None;
        self.has_committed = true;
        log.is_writing = false;
        log.key = key;
        log.advance(&entry);
        let is_idle = self.upload.as_ref().is_none_or(JoinHandle::is_finished);
        if is_idle && log.last >= log.snapshot + snapshot::WHILE_RUNNING {
            self.start_snapshot(&mut log);
        }
        Ok(())
    }

    /// Rolls back, and ends the turn if there is one. After a failed commit, the fence either keeps a delayed request from
    /// landing or finds that it has.
    fn roll_back(&mut self) -> StoreResult<()> {
        let rolled_back = self.sqlite.control(Control::RollBack);
        self.new_key = None;
        if self.access == Access::Write {
            let mut log = self.shared.log.lock();
            log.is_writing = false;
            if let Some(_turn) = self.turn.take() {
                log.fence().map_err(|error| self.shared.fault(error))?;
            }
        }
        rolled_back
    }

    fn start_snapshot(&mut self, log: &mut Log) {
        warn_of(self.finish_snapshot());
        let snapshot = Snapshot::take(log);
        let thread = thread::Builder::new().name("store-snapshot".to_owned());
        match thread.spawn(|| snapshot?.upload(snapshot::KEPT)) {
            Ok(upload) => self.upload = Some(upload),
            Err(error) => warn_of(Err(self.shared.fault(error.into()))),
        }
    }

    fn finish_snapshot(&mut self) -> StoreResult<()> {
        // A panic in it has been reported where it happened.
        let uploaded = self.upload.take().and_then(|upload| upload.join().ok());
        uploaded.unwrap_or(Ok(())).map_err(|error| self.shared.fault(error))
    }
}

/// A failed snapshot loses nothing, and the next one does its work.
fn warn_of(snapshot: StoreResult<()>) {
    if let Err(error) = snapshot {
        tracing::warn!(error = &error as &dyn std::error::Error, "cannot replace old entries by a snapshot");
    }
}

impl Drop for BucketConnection {
    fn drop(&mut self) {
        let shared = self.shared.clone();
        if self.has_committed {
            let mut log = shared.log.lock();
            if log.last >= log.snapshot + snapshot::AT_THE_END {
                self.start_snapshot(&mut log);
            }
        }
        warn_of(self.finish_snapshot());
    }
}

/// A row in which the reference to an input reads as its document.
struct ResolvedRow<'a> {
    row: &'a dyn SqlRow,
    shared: &'a Shared,
    /// A row has at most one document.
    document: OnceCell<String>,
}

impl SqlRow for ResolvedRow<'_> {
    fn maybe_text(&self, column: usize) -> StoreResult<Option<&str>> {
        let text = self.row.maybe_text(column)?;
        let Some(name) = text.and_then(inputs::name_in) else { return Ok(text) };
        let document =
            inputs::download(&self.shared.service, name).map_err(|error| self.shared.fault(error))?;
        Ok(Some(self.document.get_or_init(|| document)))
    }

    fn maybe_int(&self, column: usize) -> StoreResult<Option<i64>> {
        self.row.maybe_int(column)
    }
}

impl SqlTx for BucketConnection {
    fn execute(&mut self, sql: &str, params: &[Param<'_>]) -> StoreResult<()> {
        let mut references = Vec::new();
        for (index, param) in params.iter().enumerate() {
            if let (Param::Text(text), Some(turn)) = (param, &self.turn)
                && inputs::is_large(sql, text)
            {
                let reference = inputs::upload(&self.shared.service, turn.number, text);
                self.has_failed_upload |= reference.is_err();
                references.push((index, reference.map_err(|error| self.shared.fault(error))?));
            }
        }
        let mut params = params.to_vec();
        for (index, reference) in &references {
            params[*index] = reference.into();
        }
        self.sqlite.execute(sql, &params)
    }

    fn query(
        &mut self,
        sql: &str,
        params: &[Param<'_>],
        each: &mut dyn FnMut(&dyn SqlRow) -> StoreResult<()>,
    ) -> StoreResult<()> {
        let shared = &self.shared;
        self.sqlite
            .query(sql, params, &mut |row| each(&ResolvedRow { row, shared, document: OnceCell::new() }))
    }

    fn now(&mut self) -> StoreResult<Timestamp> {
        self.sqlite.now()
    }

    fn change_key(&mut self, key: &InstanceKey) {
        self.new_key = Some(key.clone());
    }
}

impl Connection for BucketConnection {
    fn control(&mut self, control: Control) -> StoreResult<()> {
        self.has_failed_upload &= control == Control::Settle;
        let done = match control {
            Control::Begin if self.access == Access::Write => self
                .take_turn()
                .map_err(|error| self.shared.fault(error))
                .and_then(|()| self.sqlite.control(control)),
            Control::BeginDryRun => {
                self.shared.refresh().map_err(|error| self.shared.fault(error))?;
                self.shared.log.lock().is_writing = true;
                self.sqlite.control(control)
            }
            Control::Begin | Control::BeginSnapshot => {
                self.shared.refresh().map_err(|error| self.shared.fault(error))?;
                return self.sqlite.control(control);
            }
            Control::Commit if self.turn.is_some() => self.commit(),
            Control::RollBack => return self.roll_back(),
            _ => return self.sqlite.control(control),
        };
        // Its error says more than that of the rollback.
        done.inspect_err(|_| drop(self.roll_back()))
    }

    fn millis_locked(&self) -> Option<String> {
        self.sqlite.millis_locked()
    }

    fn has_failed_statement(&self) -> bool {
        self.has_failed_upload || self.sqlite.has_failed_statement()
    }

    fn erase_remains(&mut self) -> StoreResult<()> {
        warn_of(self.finish_snapshot());
        let snapshot = Snapshot::take(&mut self.shared.log.lock());
        snapshot.and_then(|snapshot| snapshot.upload(0)).map_err(|error| self.shared.fault(error))
    }
}
