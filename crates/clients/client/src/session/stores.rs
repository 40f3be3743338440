//! Opens, checks and creates the store (the database or the bucket of the state) that the settings name.

use super::left_behind::local_files;
use crate::context::{BoxFuture, Context, Notice};
use crate::error::{ProjectError, SessionError};
use formwork_config::{BucketUrl, Database, Environment, Settings};
use formwork_control::Migration;
use formwork_core_model::InstanceKey;
use formwork_store::admin::{Access, AdminError, Ledger};
use formwork_store::{
    Bucket, BucketOptions, BucketStore, Download, MemOptions, MemStore, PostgresStore, SqliteOptions,
    SqliteStore, Store, StoreError,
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
    blocking(settings, migrate).await?;
    open_migrated(context, settings).await
}

/// Runs work on a thread of its own, because the clients of PostgreSQL and of a bucket block.
pub async fn blocking<T: Send + 'static>(
    settings: &Settings,
    work: impl FnOnce(&Settings) -> T + Send + 'static,
) -> T {
    let settings = settings.clone();
    let (answer, answered) = tokio::sync::oneshot::channel();
    let worker = std::thread::spawn(move || drop(answer.send(work(&settings))));
    answered.await.unwrap_or_else(|_| match worker.join() {
        Err(panic) => std::panic::resume_unwind(panic),
        Ok(()) => unreachable!("a worker that does not panic answers"),
    })
}

/// Opens the store directly, in whichever format it has. It blocks. The inner error is the database's.
///
/// # Errors
/// It is in a bucket, and that or its instance key cannot be used.
pub fn ledger(settings: &Settings, access: Access) -> Result<Result<Ledger, AdminError>, SessionError> {
    Ok(match &settings.database {
        Database::Sqlite(path) => Ledger::sqlite(path, access),
        Database::Postgres(url) => Ledger::postgres(url.expose(), access),
        Database::Bucket(url) => {
            let bucket = load_bucket(settings, url, access == Access::Write)?;
            bucket.map(|bucket| Ledger::bucket(bucket, access)).ok_or(AdminError::NoLedger)
        }
    })
}

/// Loads a bucket with its instance key. Unless the caller `may_create` a state, it returns `None` if there is none, and
/// creates no key.
fn load_bucket(
    settings: &Settings,
    url: &BucketUrl,
    may_create: bool,
) -> Result<Option<Bucket>, SessionError> {
    let options =
        BucketOptions::new(url.clone(), Environment::from_process(), settings.data_dir.seen_entries());
    let download = Download::fetch(options)?;
    if download.key_id().is_none() && !may_create {
        return Ok(None);
    }
    settings.data_dir.prepare()?;
    let key = super::keys::of_store(settings, download.key_id())?;
    Ok(Some(download.decrypt(key)?).filter(|bucket| may_create || bucket.has_tables()))
}

/// Migrates the store. Without its instance key, nothing is changed.
fn migrate(settings: &Settings) -> Result<(), SessionError> {
    let failed = |error: AdminError| SessionError::Migration(Box::new(error));
    let mut ledger = ledger(settings, Access::Write)?.map_err(failed)?;
    let named = ledger.instance().map_err(failed)?.map(|record| record.key_id.parse());
    let named = named.transpose().map_err(|_| failed(AdminError::OtherKey))?;
    let key = super::keys::of_store(settings, named)?;
    ledger.migrate(&key, &Migration).map_err(failed)
}

async fn open_migrated(context: &Context, settings: &Settings) -> Result<Arc<dyn Store>, SessionError> {
    let store = connect(context, settings, is_created_on_use(settings)).await?;
    if !matches!(settings.database, Database::Sqlite(_)) {
        // A failure is ignored: the marker only enables a warning.
        drop(File::options().append(true).create(true).mode(0o600).open(settings.data_dir.postgres_marker()));
    }
    Ok(store)
}

/// Whether opening a store without a state creates one. That is never so for a project's database, whose data directory has
/// a parent, or for a bucket, where any mistyped prefix exists.
fn is_created_on_use(settings: &Settings) -> bool {
    settings.data_dir.parent().is_none() && !matches!(settings.database, Database::Bucket(_))
}

/// The error for a store that has no state.
fn no_state(settings: &Settings) -> SessionError {
    match settings.data_dir.parent() {
        Some(_) => ProjectError::NoState(local_files(&settings.data_dir)).into(),
        None => ProjectError::EmptyOverride { place: place(&settings.database) }.into(),
    }
}

/// Opens the store. One that is not a file must have a state, unless the caller `may_create` it.
async fn connect(
    context: &Context,
    settings: &Settings,
    may_create: bool,
) -> Result<Arc<dyn Store>, SessionError> {
    Ok(match &settings.database {
        Database::Sqlite(path) => {
            check_files(context, settings)?;
            Arc::new(SqliteStore::open(path, &SqliteOptions::default())?)
        }
        Database::Postgres(url) => {
            if !may_create && !exists(settings).await? {
                return Err(no_state(settings));
            }
            Arc::new(PostgresStore::open(url.expose()).await?)
        }
        Database::Bucket(url) => {
            let url = url.clone();
            let open = move |settings: &Settings| -> Result<_, SessionError> {
                let bucket = load_bucket(settings, &url, may_create)?.ok_or_else(|| no_state(settings))?;
                Ok(BucketStore::open(bucket)?)
            };
            Arc::new(blocking(settings, open).await?)
        }
    })
}

/// Checks that a store which is used in place of a project's state has a state. Opening it would create an empty one.
///
/// # Errors
/// It has none, or cannot be read.
pub(super) async fn check_override_has_state(settings: &Settings) -> Result<(), SessionError> {
    if is_created_on_use(settings) && !exists(settings).await? {
        return Err(no_state(settings));
    }
    Ok(())
}

/// A database as a message names it, without any credential.
pub fn place(database: &Database) -> String {
    match database {
        Database::Sqlite(path) => format!("the file `{}`", path.display()),
        Database::Postgres(_) | Database::Bucket(_) => {
            format!("the database `{}`", database.address().unwrap_or_default())
        }
    }
}

/// Whether a database has a state already. Nothing is written there.
async fn exists(settings: &Settings) -> Result<bool, SessionError> {
    if let Database::Sqlite(path) = &settings.database {
        return Ok(path.metadata().is_ok_and(|file| file.len() > 0));
    }
    let read =
        |settings: &Settings| Ok(ledger(settings, Access::Read)?.and_then(|mut ledger| ledger.instance()));
    match blocking(settings, read).await {
        Ok(Ok(key_record)) => Ok(key_record.is_some()),
        Ok(Err(AdminError::NoLedger)) => Ok(false),
        Ok(Err(error)) => Err(SessionError::ProjectDatabase(Box::new(error))),
        // Only a bucket with a state asks for a certain key.
        Err(SessionError::KeyLost { .. } | SessionError::WrongKey { .. }) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Creates an empty state, with its instance key. Returns `false` if there is one already.
///
/// # Errors
/// The database or the data directory cannot be used.
pub fn create<'a>(context: &'a Context, settings: &'a Settings) -> BoxFuture<'a, Result<bool, SessionError>> {
    Box::pin(async move {
        if exists(settings).await? {
            return Ok(false);
        }
        settings.data_dir.prepare()?;
        let store = connect(context, settings, true).await?;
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

/// The connection settings of a PostgreSQL store. `None` also if they are invalid, which opening the store reports.
pub(super) fn postgres_settings(settings: &Settings) -> Option<formwork_libpq::Settings> {
    let Database::Postgres(url) = &settings.database else { return None };
    formwork_libpq::Settings::resolve(url.expose(), &formwork_libpq::ClientDefaults::of_process()).ok()
}
