//! A store in a bucket of S3, Google Cloud Storage or Azure.
//!
//! Each process works on a private SQLite copy, and the bucket holds a numbered log of the transactions. An entry is
//! created only if its name is free, so of two writers that continue the same entry only one commits. The crate's
//! `ARCHITECTURE.md` describes the protocol.
//!
//! Everything here blocks, so it must not run on a thread of an async runtime.

mod aws_profile;
mod connection;
mod copy;
mod error;
mod inputs;
mod log;
mod object;
mod seen;
mod service;
mod snapshot;
mod transport;
mod turn;

use crate::sql::{Access, Connection, READERS, SqlStore, create_or_check};
use crate::sqlite::DIALECT;
use connection::{BucketConnection, Shared};
use error::BucketResult;
use formwork_config::{BucketUrl, Environment};
use formwork_core_model::InstanceKey;
use formwork_secret::KeyId;
use formwork_store_core::backend::StoreResult;
use log::{Log, Tail};
use object::Stored;
use seen::SeenEntry;
use service::Service;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// A store in a bucket.
pub type BucketStore = SqlStore<Bucket>;

/// The place of a store in a bucket, and how it behaves.
#[derive(Clone, Debug)]
pub struct BucketOptions {
    /// The bucket and the prefix.
    pub url: BucketUrl,
    /// The variables with the cloud's credentials.
    pub environment: Environment,
    /// The directory in which this machine remembers the highest entry that it has seen of each log.
    pub seen_entries: PathBuf,
    /// How far a read may lag behind the commits of other processes.
    pub max_lag: Duration,
    /// How long a writer may be silent before another one ends its turn.
    pub max_silence: Duration,
}

impl BucketOptions {
    /// The options with the usual times.
    pub fn new(url: BucketUrl, environment: Environment, seen_entries: PathBuf) -> Self {
        let max_lag = Duration::from_secs(1);
        Self { url, environment, seen_entries, max_lag, max_silence: Duration::from_secs(10) }
    }
}

/// The newest snapshot of a bucket and the entries after it, still encrypted.
pub struct Download {
    options: BucketOptions,
    service: Arc<Service>,
    seen: SeenEntry,
    tail: Tail,
    key_id: Option<KeyId>,
}

impl fmt::Debug for Download {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Download").finish_non_exhaustive()
    }
}

impl Download {
    /// Reads a bucket, in three serial requests. It writes nothing there.
    ///
    /// # Errors
    /// The bucket cannot be read, or it lacks an entry.
    pub fn fetch(options: BucketOptions) -> StoreResult<Self> {
        let url = options.url.clone();
        Self::read(options).map_err(|error| error.in_bucket(&url))
    }

    fn read(options: BucketOptions) -> BucketResult<Self> {
        let service = Arc::new(Service::connect(&options.url, &options.environment)?);
        // Before the bucket is read, since another process may see later entries meanwhile.
        let seen = SeenEntry::read(&options.seen_entries, &service.place);
        let tail = Tail::download(&service)?;
        seen.check_end(tail.objects.last().map_or(0, |last| last.name.number()))?;
        let key_id = tail.objects.last().map(Stored::key_id).transpose()?;
        Ok(Self { options, service, seen, tail, key_id })
    }

    /// The id of the instance key that encrypts it; `None` if it is empty.
    pub fn key_id(&self) -> Option<KeyId> {
        self.key_id
    }

    /// Decrypts it into a private copy.
    ///
    /// # Errors
    /// An object is damaged, out of order or encrypted with another key, or the copy cannot be written.
    pub fn decrypt(self, key: InstanceKey) -> StoreResult<Bucket> {
        let Self { options, service, seen, tail, .. } = self;
        let open = || -> BucketResult<_> {
            let [replaying, writing, reading @ ..] = copy::create::<{ READERS + 2 }>()?;
            let mut log = Log::new(service, key, replaying, seen);
            log.load(tail)?;
            Ok((log, writing, reading))
        };
        let (log, writing, reading) = open().map_err(|error| error.in_bucket(&options.url))?;
        Ok(Bucket { shared: Arc::new(Shared::new(options, log)), writing, reading })
    }
}

/// The database of a [`BucketStore`]: the log in a bucket, and this process's copy.
pub struct Bucket {
    shared: Arc<Shared>,
    writing: rusqlite::Connection,
    reading: [rusqlite::Connection; READERS],
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bucket").finish_non_exhaustive()
    }
}

impl Bucket {
    /// Whether it has the tables of a store.
    pub fn has_tables(&self) -> bool {
        copy::table_names(&self.writing).is_ok_and(|names| !names.is_empty())
    }

    /// One connection to the store in whichever format it has.
    pub(crate) fn connect_one(self, access: Access) -> Box<dyn Connection> {
        Box::new(BucketConnection::new(self.writing, access, self.shared))
    }
}

impl BucketStore {
    /// Opens the store in a bucket, and makes its tables if they are not there. Otherwise it writes nothing.
    ///
    /// # Errors
    /// As [`SqliteStore::open`](crate::SqliteStore::open).
    pub fn open(bucket: Bucket) -> StoreResult<Self> {
        let Bucket { shared, writing, reading } = bucket;
        let readers = reading.map(|copy| BucketConnection::new(copy, Access::Read, shared.clone()));
        let writer = BucketConnection::new(writing, Access::Write, shared);
        Self::over(writer, readers.into(), |writer| create_or_check(writer, DIALECT))
    }
}
