//! An operator's work on a whole ledger: migration, backup, restore, key rotation and pruning.
//!
//! Everything here blocks, so it must not run on a thread of an async runtime. Tables and columns are taken from the
//! schema's migrations, so a new table is backed up, restored and re-encrypted without a change here.

mod backup;
mod conceal;
mod file;
mod layout;
mod lineage;
mod migrate;
mod prune;
mod restrictions;
mod reviews;
mod revocations;
mod rotate;
mod sweep;

pub use super::worker::Access;
pub use backup::Restored;
pub use file::{BackupHeader, BackupSummary, read_header, verify};
pub use lineage::Loss;
pub use prune::{Prune, Pruned};
pub use restrictions::{LostRestriction, RequiredApproval, Restriction};
pub use revocations::{LaterAccess, Revocations};

use super::schema::require_known_format;
use super::{Connection, Control, Dialect, SqlTables};
use crate::{AuditRecord, InstanceRecord, Record as _, StoreError};
use formwork_core_model::{InstanceKey, Json, OperationId};
use formwork_store_core::backend::{LeaseTables as _, ObjectTables as _, RecordTables as _, StoreResult};
use std::fmt;
use std::io;

/// Why an operator's command failed. Nothing was changed, unless the store failed in a commit or pruning had begun.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The database has no ledger.
    #[error("the database holds no ledger")]
    NoLedger,
    /// The backup cannot be written.
    #[error("cannot write the backup")]
    Write(#[source] io::Error),
    /// The backup cannot be read.
    #[error("cannot read the backup")]
    Read(#[source] io::Error),
    /// The file is something else.
    #[error("the file is not a Formwork backup")]
    NotABackup,
    /// The backup was cut short or changed.
    #[error("the backup is damaged or incomplete: {0}")]
    Damaged(String),
    /// A newer Formwork wrote the backup.
    #[error("the backup was written by a newer version of Formwork ({0})")]
    Newer(String),
    /// The ledger to restore into has records.
    #[error("the ledger is not empty: its table `{0}` has records")]
    NotEmpty(String),
    /// The backup that is to supply revocations does not continue the restored one.
    #[error("the backup with the revocations is not a later one of the same ledger")]
    NotLater,
    /// The ledger has not been migrated yet.
    #[error("the ledger has format {0}, which is older than that of this version of Formwork")]
    Outdated(u32),
    /// A server is running an operation.
    #[error("a server is running operation {0}")]
    Running(OperationId),
    /// The ledger belongs to another instance key.
    #[error("the ledger is not encrypted with this instance key")]
    OtherKey,
    /// The new key is the ledger's, or was once.
    #[error("the ledger has used the new key before")]
    UsedKey,
    /// Pruning cannot tell which blobs a damaged record refers to.
    #[error("the history was pruned, but its large values were kept: a record of the table `{0}` is damaged")]
    BlobsKept(&'static str),
}

/// One connection to a ledger in whichever format it has. Opening it migrates nothing.
pub struct Ledger {
    connection: Box<dyn Connection>,
    dialect: Dialect,
    /// A query that counts 1 if the table `meta` exists.
    has_meta: &'static str,
}

impl fmt::Debug for Ledger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ledger").finish_non_exhaustive()
    }
}

impl Ledger {
    /// The ledger in a SQLite file. To write, the file is created if it is missing.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn sqlite(path: &std::path::Path, access: Access) -> Result<Self, AdminError> {
        if access == Access::Read && !path.exists() {
            return Err(AdminError::NoLedger);
        }
        Ok(Self::over_sqlite(crate::sqlite::connect_one(path, access)?))
    }

    /// The ledger in a bucket.
    pub fn bucket(bucket: crate::Bucket, access: Access) -> Self {
        Self::over_sqlite(bucket.connect_one(access))
    }

    fn over_sqlite(connection: Box<dyn Connection>) -> Self {
        let has_meta = "SELECT COUNT(*) FROM sqlite_master WHERE name = 'meta'";
        Self { connection, dialect: crate::sqlite::DIALECT, has_meta }
    }

    /// The ledger in a PostgreSQL database.
    ///
    /// # Errors
    /// The database cannot be reached.
    pub fn postgres(url: &str, access: Access) -> Result<Self, AdminError> {
        Ok(Self {
            connection: crate::postgres::connect_one(url, access)?,
            dialect: crate::postgres::DIALECT,
            has_meta: "SELECT COUNT(*) WHERE pg_catalog.to_regclass('meta') IS NOT NULL",
        })
    }

    /// The record of the ledger's instance key; `None` if there is no ledger, or it has no key yet.
    ///
    /// # Errors
    /// The ledger cannot be read.
    pub fn instance(&mut self) -> Result<Option<InstanceRecord>, AdminError> {
        self.transaction(|tables, format| Ok(if format == 0 { None } else { tables.instance()? }))
    }

    /// Removes the remains of deleted and re-encrypted records: a database's free space, or a bucket's earlier objects.
    ///
    /// # Errors
    /// The store fails, and may keep some.
    pub fn erase_remains(&mut self) -> Result<(), AdminError> {
        Ok(self.connection.erase_remains()?)
    }

    /// Runs a job in one transaction, and passes it the ledger's format, which is 0 if there are no tables.
    fn transaction<T>(
        &mut self,
        job: impl FnOnce(&mut SqlTables<'_>, u32) -> Result<T, AdminError>,
    ) -> Result<T, AdminError> {
        self.run(Control::Begin, job)
    }

    /// Like [`transaction`](Self::transaction), for a job that only reads. It holds up no writer, and may pause.
    fn snapshot<T>(
        &mut self,
        job: impl FnOnce(&mut SqlTables<'_>, u32) -> Result<T, AdminError>,
    ) -> Result<T, AdminError> {
        self.run(Control::BeginSnapshot, job)
    }

    /// Runs a job in a transaction that `begin` starts, and commits only if the job succeeds. Fails if the format is
    /// newer than this program knows.
    fn run<T>(
        &mut self,
        begin: Control,
        job: impl FnOnce(&mut SqlTables<'_>, u32) -> Result<T, AdminError>,
    ) -> Result<T, AdminError> {
        self.connection.control(begin)?;
        let mut tables = SqlTables::new(&mut *self.connection);
        let format = match tables.count(self.has_meta, &[]) {
            Ok(0) => Ok(0),
            found => found.and_then(|_| require_known_format(tables.tx)),
        };
        let done = format.map_err(AdminError::from).and_then(|format| job(&mut tables, format));
        match done {
            Ok(_) => self.connection.control(Control::Commit)?,
            // The job's error says more than that of the rollback.
            Err(_) => drop(self.connection.control(Control::RollBack)),
        }
        done
    }
}

/// A ledger's key, with the material of the keys that it has replaced. Fails if the ledger has another one.
fn with_inheritance(key: &InstanceKey, record: InstanceRecord) -> Result<InstanceKey, AdminError> {
    match record.inheritance {
        _ if record.key_id != key.id().to_string() => Err(AdminError::OtherKey),
        Some(inheritance) => key.inherit(&inheritance).map_err(|_| AdminError::OtherKey),
        None => Ok(key.clone()),
    }
}

impl SqlTables<'_> {
    fn instance(&mut self) -> StoreResult<Option<InstanceRecord>> {
        Ok(InstanceRecord::decode_found(self.object(InstanceRecord::ID)?)?.map(|record| record.doc))
    }

    /// Notes an operator's command in the audit log.
    fn audit_admin(&mut self, action: &str, detail: Json) -> StoreResult<()> {
        let record = AuditRecord {
            at: self.now()?,
            actor: "operator".to_owned(),
            project: None,
            action: format!("admin:{action}"),
            subject: "ledger".to_owned(),
            allowed: true,
            detail,
        };
        self.append_audit(&record)
    }
}
