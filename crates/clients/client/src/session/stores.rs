//! Opens, checks and creates the store (the SQLite or PostgreSQL database of the state) that the settings name.

use super::left_behind::local_files;
use crate::context::{BoxFuture, Context, Notice};
use crate::error::{ProjectError, SessionError};
use formwork_config::{Database, Settings};
use formwork_control::Migration;
use formwork_core_model::{InstanceKey, Secret};
use formwork_store::admin::{Access, AdminError, Ledger};
use formwork_store::{
    MemOptions, MemStore, PostgresOptions, PostgresStore, SqliteOptions, SqliteStore, Store, StoreError,
};
use std::fs::File;
use std::os::unix::fs::OpenOptionsExt as _;
use std::sync::Arc;
use std::time::Duration;

/// The time in which another process finishes a checkpoint of the SQLite file.
const CHECKPOINT_PAUSE: Duration = Duration::from_millis(250);

/// Opens the store that the settings name, and first migrates one of an earlier release.
///
/// # Errors
/// It can't be opened or migrated, or it is a project's database and has no state.
pub(super) async fn open(context: &Context, settings: &Settings) -> Result<Arc<dyn Store>, SessionError> {
    match open_migrated(context, settings).await {
        Err(SessionError::Store(StoreError::Unmigrated)) => {}
        opened => return opened,
    }
    // The database client blocks, and must not run on a thread of the runtime.
    let migrated = std::thread::scope(|scope| scope.spawn(|| migrate(settings)).join());
    migrated.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
    open_migrated(context, settings).await
}

/// Migrates the store. Without its instance key, nothing is changed.
fn migrate(settings: &Settings) -> Result<(), SessionError> {
    let failed = |error: AdminError| SessionError::Migration(Box::new(error));
    let ledger = match &settings.database {
        Database::Sqlite(path) => Ledger::sqlite(path, Access::Write),
        Database::Postgres(url) => Ledger::postgres(url.expose(), Access::Write),
    };
    let mut ledger = ledger.map_err(failed)?;
    let named = ledger.instance().map_err(failed)?.map(|record| record.key_id.parse());
    let named = named.transpose().map_err(|_| failed(AdminError::OtherKey))?;
    let key = super::keys::of_store(settings, named)?;
    ledger.migrate(&key, &Migration).map_err(failed)
}

async fn open_migrated(context: &Context, settings: &Settings) -> Result<Arc<dyn Store>, SessionError> {
    Ok(match &settings.database {
        Database::Sqlite(path) => {
            check_files(context, settings)?;
            Arc::new(SqliteStore::open(path, &SqliteOptions::default())?)
        }
        Database::Postgres(url) => {
            // A data directory has a parent if it is for a project's database, whose state is never created implicitly.
            if settings.data_dir.parent().is_some() && !has_state(url).await? {
                return Err(ProjectError::NoState(local_files(&settings.data_dir)).into());
            }
            let store = PostgresStore::open(url.expose(), &PostgresOptions::default()).await?;
            // A failure is ignored: the marker only enables a warning.
            drop(
                File::options()
                    .append(true)
                    .create(true)
                    .mode(0o600)
                    .open(settings.data_dir.postgres_marker()),
            );
            Arc::new(store)
        }
    })
}

/// Checks that a store which is used in place of a project's state has a state. Opening it would create an empty one.
///
/// # Errors
/// It has none, or cannot be read.
pub(super) async fn check_override_has_state(settings: &Settings) -> Result<(), SessionError> {
    // `open` checks the project's own database.
    if settings.data_dir.parent().is_some() || exists(&settings.database).await? {
        return Ok(());
    }
    Err(ProjectError::EmptyOverride { place: place(&settings.database) }.into())
}

/// A database as a message names it, without any credential.
pub fn place(database: &Database) -> String {
    match database {
        Database::Sqlite(path) => format!("the file `{}`", path.display()),
        Database::Postgres(_) => {
            format!("the database `postgres://{}`", database.place().unwrap_or_default())
        }
    }
}

/// Whether a database has a state already. Nothing is created.
async fn exists(database: &Database) -> Result<bool, SessionError> {
    match database {
        Database::Sqlite(path) => Ok(path.metadata().is_ok_and(|file| file.len() > 0)),
        Database::Postgres(url) => has_state(url).await,
    }
}

/// Whether a database has Formwork's tables and the record of a key. Nothing is written.
async fn has_state(url: &Secret<String>) -> Result<bool, SessionError> {
    let url = url.clone();
    let (answer, answered) = tokio::sync::oneshot::channel();
    // The database client blocks, and must not run on a thread of the runtime.
    let reader = std::thread::spawn(move || {
        drop(
            answer
                .send(Ledger::postgres(url.expose(), Access::Read).and_then(|mut ledger| ledger.instance())),
        );
    });
    let record = answered.await.unwrap_or_else(|_| match reader.join() {
        Err(panic) => std::panic::resume_unwind(panic),
        Ok(()) => unreachable!("a reader that does not panic answers"),
    });
    Ok(record.map_err(|error| SessionError::ProjectDatabase(Box::new(error)))?.is_some())
}

/// Creates an empty state, with its instance key. Returns `false` if there is one already.
///
/// # Errors
/// The database or the data directory cannot be used.
pub fn create<'a>(context: &'a Context, settings: &'a Settings) -> BoxFuture<'a, Result<bool, SessionError>> {
    Box::pin(async move {
        if exists(&settings.database).await? {
            return Ok(false);
        }
        let store: Arc<dyn Store> = match &settings.database {
            Database::Postgres(url) => {
                Arc::new(PostgresStore::open(url.expose(), &PostgresOptions::default()).await?)
            }
            Database::Sqlite(_) => {
                settings.data_dir.prepare()?;
                open(context, settings).await?
            }
        };
        super::Host::initialise(context, settings, store).await.map(|()| true)
    })
}

/// Checks that a SQLite store is not a partial or an outdated copy. This process must not have it open.
///
/// # Errors
/// The store is a partial or an outdated copy.
pub fn check_files(context: &Context, settings: &Settings) -> Result<(), SessionError> {
    let Database::Sqlite(path) = &settings.database else { return Ok(()) };
    let marker = settings.data_dir.postgres_marker();
    if *path == settings.data_dir.database() && marker.exists() {
        context.notify(Notice::SqliteAfterPostgres { ledger: path, marker: &marker });
    }
    let check = || SqliteStore::check_files(path, settings.data_dir.instance_key().exists());
    // The checkpoints of two other commands can overlap, and the file then seems to lack its log for a moment.
    if check().is_ok() {
        return Ok(());
    }
    std::thread::sleep(CHECKPOINT_PAUSE);
    Ok(check()?)
}

/// An empty store in memory, for a command that only validates or has no stored data to read.
pub(super) fn in_memory() -> Arc<dyn Store> {
    Arc::new(MemStore::new(MemOptions::default()))
}

/// Loads the instance key from the environment, or else from its file. The file is created if there is no key and the
/// store records none yet.
///
/// # Errors
/// The key cannot be read or created, or it is not the store's.
pub(super) async fn instance_key(
    settings: &Settings,
    store: &dyn Store,
) -> Result<InstanceKey, SessionError> {
    formwork_control::find_key(&*store.reader(), |id| super::keys::of_store(settings, id)).await
}
