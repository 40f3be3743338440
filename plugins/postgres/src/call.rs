//! Runs a create, read, update or delete of any resource type (a [`Kind`]) in a transaction, and retries a write that
//! another session blocks.

use crate::align::align;
use crate::borrow;
use crate::failure::Failure;
use crate::id::Id;
use crate::kinds::{Kind, OwnerChange};
use crate::pool::Pool;
use crate::properties::{Change, text};
use crate::session::{EffectTracker, Limits, Session};
use crate::system::is_system;
use crate::undeclarable;
use formwork_model::{Json, NativeId};
use formwork_plugin::{OperationErrorCode, REPLACED};
use formwork_rules::Backoff;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The properties that a read adds, which cannot be declared.
const ADDED: [&str; 4] = ["id", "system", undeclarable::MEMBER, REPLACED];

/// The pauses of a blocked write, during which other sessions get the locks they queued for.
const BACKOFF: Backoff = Backoff::from_millis(500, 8_000);

/// The target's connections, and the time that a call has.
pub(crate) struct Call {
    pub(crate) pool: Arc<Pool>,
    pub(crate) deadline: Instant,
    pub(crate) effects: EffectTracker,
    /// Whether it is an undo's delete that must lose no data, or asks for the contents of the objects that an undo would delete.
    pub(crate) keeps_data: bool,
    /// Whether it follows an earlier attempt.
    pub(crate) is_retry: bool,
    /// For a call of an undo that is to put privileges back: the object's last response.
    pub(crate) undo: Option<Json>,
}

impl Call {
    /// Begins a transaction that will be rolled back. Nobody queues behind its locks, so it may wait for them.
    pub(crate) async fn begin_read(&self, database: &str) -> Result<Session, Failure> {
        self.begin(database, Duration::ZERO).await
    }

    /// Begins a transaction in a database. Fails with `NOT_FOUND` if that does not exist, even behind a pooler.
    async fn begin(&self, database: &str, lock_timeout: Duration) -> Result<Session, Failure> {
        let limits = Limits { deadline: self.deadline, lock_timeout, effects: self.effects.clone() };
        let failure = match self.pool.begin(database, &limits).await {
            Err(failure) if failure.is_of_pooler() && database != self.pool.target.database => failure,
            begun => return begun,
        };
        // A pooler has one code for every failure to connect, so the catalog is asked whether the database exists.
        let Ok(session) = self.pool.begin(&self.pool.target.database, &limits).await else {
            return Err(failure);
        };
        let exists = session.any("SELECT FROM pg_database WHERE datname = $1", &[&database]).await?;
        session.roll_back().await?;
        Err(if exists { failure } else { Failure::gone(&format!("the database `{database}`")) })
    }

    /// Begins a transaction in an object's database, or in the target's for a role or a database. `NOT_FOUND` means
    /// that the object's database does not exist.
    async fn begin_at(&self, kind: &dyn Kind, own: &str, lock_timeout: Duration) -> Result<Session, Failure> {
        if kind.id_parts().len() > 1 {
            return self.begin(own, lock_timeout).await;
        }
        let database = &self.pool.target.database;
        match self.begin(database, lock_timeout).await {
            Err(failure) if failure.is(OperationErrorCode::NotFound) => {
                Err(Failure::invalid(format!("the target's database `{database}` does not exist")))
            }
            begun => begun,
        }
    }

    /// [`Self::begin_at`] with the target's lock timeout. `own` is the object's database.
    async fn begin_write(&self, kind: &dyn Kind, own: &str) -> Result<Session, Failure> {
        self.begin_at(kind, own, self.pool.target.lock_timeout).await
    }

    /// Runs a write, again and again while other sessions block it and the deadline leaves time for another attempt.
    async fn write<T, F>(&self, leaves_transaction: bool, attempt: impl Fn() -> F) -> Result<T, Failure>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        // A write that leaves its transaction commits its borrowed roles for a moment. It runs alone, so that no other
        // write mistakes them for lasting memberships. A superuser borrows no roles.
        let is_exclusive = leaves_transaction && !self.is_superuser().await?;
        let mut retries = 0;
        loop {
            let outcome = if is_exclusive {
                let _alone = self.pool.writes.write().await;
                attempt().await
            } else {
                let _shared = self.pool.writes.read().await;
                attempt().await
            };
            let pause = BACKOFF.delay(retries);
            let has_time =
                Instant::now() + pause + self.pool.target.lock_timeout + BACKOFF.first < self.deadline;
            match outcome {
                Err(Failure::Blocked { message }) if has_time && !self.effects.has_created() => {
                    tracing::info!(
                        target: "formwork::wait",
                        reason = %message,
                        wait_ms = pause.as_millis(),
                        "blocked by another session; trying again"
                    );
                }
                outcome => return outcome,
            }
            tokio::time::sleep(pause).await;
            retries += 1;
        }
    }

    /// Whether the target's user is a superuser.
    async fn is_superuser(&self) -> Result<bool, Failure> {
        // Without the target's database, the write itself reports that.
        let Some(session) = if_database_exists(self.begin_read(&self.pool.target.database).await)? else {
            return Ok(false);
        };
        let is_superuser = session.server.is_superuser;
        session.roll_back().await?;
        Ok(is_superuser)
    }

    /// The server's scope: the identifier that `initdb` gave it, which its physical replicas share. Empty if the
    /// server does not let the target's user read that.
    pub(crate) async fn scope(&self) -> Result<String, Failure> {
        let session = match self.begin_read(&self.pool.target.database).await {
            // The target's database may have been dropped, and its objects must then be found to be gone.
            Err(missing) if missing.is(OperationErrorCode::NotFound) => {
                self.begin_read("postgres").await.map_err(|_| missing)?
            }
            session => session?,
        };
        let identifier = "SELECT system_identifier::text FROM pg_control_system()";
        // `try_out` keeps a denied query from failing the call.
        let identifier = session.try_out(session.text(identifier, &[])).await?.unwrap_or_default();
        session.roll_back().await?;
        Ok(match (identifier, &self.pool.target.clone_name) {
            (None, _) => String::new(),
            (Some(identifier), None) => format!("postgres:{identifier}"),
            (Some(identifier), Some(name)) => format!("postgres:{identifier}/{name}"),
        })
    }

    /// Creates an object, and returns its id and its properties as they are read back.
    pub(crate) async fn create(
        &self,
        kind: &dyn Kind,
        properties: &Json,
    ) -> Result<(NativeId, Json), Failure> {
        // Roles and databases have ids of one part, and are in no database.
        let own = if kind.id_parts().len() == 1 { "" } else { text(properties, "database")? };
        self.write(false, || async {
            let session = self.begin_write(kind, own).await?;
            let made = async {
                // A database is created outside a transaction, and borrows its owner after that.
                if kind.id_parts().len() > 1 {
                    borrow_involved(&session, &[properties]).await?;
                }
                let mut change = Change::for_create(properties);
                change.is_repeat = self.is_retry;
                change.is_undo = self.undo.is_some();
                let replaced = kind.replaced_by(&session, &change).await?;
                let id = kind.create(&session, &change).await?;
                let shown = read_as_declared(kind, &session, &id, &[properties])
                    .await?
                    .ok_or_else(deleted_meanwhile)?;
                Ok((id.native(), with_replaced(shown, replaced)))
            };
            let made = made.await;
            commit_or_roll_back(session, made).await
        })
        .await
    }

    /// Reads an object's properties, spelled as in `prior` where they mean the same; `None` if it does not exist.
    pub(crate) async fn read(
        &self,
        kind: &dyn Kind,
        id: &Id,
        prior: Option<&Json>,
    ) -> Result<Option<Json>, Failure> {
        let Some(session) = if_database_exists(self.begin_at(kind, id.part(0), Duration::ZERO).await)? else {
            return Ok(None);
        };
        kind.wait_for_earlier_statements(&session, id).await?;
        let mut found = read_as_declared(kind, &session, id, prior.as_slice()).await?;
        if let Some(found) = &mut found {
            // The mark is for discovery. On a managed object it stays as it was, or it would count as drift.
            let is_marked = match prior {
                Some(prior) => prior["system"] == true,
                None => is_system(&session, kind.name(), id).await?,
            };
            if is_marked {
                found["system"] = true.into();
            }
        }
        session.roll_back().await?;
        Ok(found.map(|found| with_replaced(found, prior.and_then(|prior| prior.get(REPLACED)).cloned())))
    }

    /// Updates an object, and returns its id, which a rename changes, and its properties as they are read back.
    pub(crate) async fn update(
        &self,
        kind: &dyn Kind,
        id: &Id,
        prior: &Json,
        change: &Change<'_>,
    ) -> Result<(NativeId, Json), Failure> {
        self.write(kind.leaves_transaction(Some((prior, change.desired))), || async {
            let session = self.begin_write(kind, id.part(0)).await?;
            let changed = async {
                kind.wait_for_earlier_statements(&session, id).await?;
                let found = read_as_declared(kind, &session, id, &[change.desired, prior]).await?;
                // A grant may be invisible to a read, or have been revoked with an overlapping one. If it is only
                // written again, it is assumed to be as before.
                let is_assumed = change.is_repeat && kind.update_creates();
                let Some(mut current) = found.or_else(|| is_assumed.then(|| prior.clone())) else {
                    return Err(Failure::gone(&format!("`{}`", id.native())));
                };
                check_fixed(kind, &current, change.desired)?;
                borrow_involved(&session, &[&current, change.desired]).await?;
                let renamed = kind.rename(&session, id, change.desired).await.map_err(Failure::of_update)?;
                let id = renamed.as_ref().unwrap_or(id);
                if renamed.is_some() {
                    // The old name may be in other properties too, such as a foreign key to the object itself.
                    current = read_as_declared(kind, &session, id, &[change.desired, prior])
                        .await?
                        .ok_or_else(deleted_meanwhile)?;
                }
                let owner_change = OwnerChange::before(&session, &current, change.desired).await?;
                kind.update(&session, id, &change.with_current(&current))
                    .await
                    .map_err(Failure::of_update)?;
                let mut replaced = prior.get(REPLACED).cloned();
                if let Some(owner_change) = owner_change {
                    let response = self.undo.as_ref().unwrap_or(prior);
                    replaced = owner_change.finish(&session, response, self.undo.is_some()).await?;
                }
                let shown = read_as_declared(kind, &session, id, &[change.desired]).await?;
                Ok((id.native(), with_replaced(shown.ok_or_else(deleted_meanwhile)?, replaced)))
            };
            let changed = changed.await;
            commit_or_roll_back(session, changed).await
        })
        .await
    }

    /// Deletes an object. It succeeds if the object or its database is already gone.
    pub(crate) async fn delete(&self, kind: &dyn Kind, id: &Id) -> Result<(), Failure> {
        self.write(kind.leaves_transaction(None), || async {
            let Some(session) = if_database_exists(self.begin_write(kind, id.part(0)).await)? else {
                return Ok(());
            };
            let deleted = async {
                kind.wait_for_earlier_statements(&session, id).await?;
                // The object is read only to learn whose roles to borrow.
                if !session.server.is_superuser
                    && let Some(current) = kind.read(&session, id, &[]).await?
                {
                    borrow_involved(&session, &[&current]).await?;
                }
                if self.keeps_data {
                    kind.ensure_empty(&session, id).await?;
                }
                match &self.undo {
                    Some(response) => kind.put_back(&session, id, response).await,
                    None => kind.delete(&session, id).await,
                }
            };
            let deleted = deleted.await;
            commit_or_roll_back(session, deleted).await
        })
        .await
    }
}

/// Grants the target's user, for this transaction, the owners' roles that it needs to change such an object.
async fn borrow_involved(session: &Session, models: &[&Json]) -> Result<(), Failure> {
    borrow::roles(session, &borrow::involved(session, models).await?).await
}

/// Reads an object's properties, with its id. `known` has the caller's versions of them, the newest first, and the
/// result is spelled as in the first.
async fn read_as_declared(
    kind: &dyn Kind,
    session: &Session,
    id: &Id,
    known: &[&Json],
) -> Result<Option<Json>, Failure> {
    let Some(mut found) = kind.read(session, id, known).await? else { return Ok(None) };
    if let Some(declared) = known.first() {
        respell(kind, session, &mut found, &without_additions(declared)).await?;
    }
    if kind.id_parts().len() > 1 {
        found["id"] = id.native().as_str().into();
    }
    Ok(Some(found))
}

/// Gives `found` the declared spelling wherever the two mean the same. Returns `false` if the server cannot compare
/// them; PostgreSQL's spelling stays then.
pub(crate) async fn respell(
    kind: &dyn Kind,
    session: &Session,
    found: &mut Json,
    declared: &Json,
) -> Result<bool, Failure> {
    align(found, declared);
    // A comparison may create temporary objects, so it runs in a savepoint that is rolled back, and on a copy.
    let mut spelled = found.clone();
    let mut outcome = session.try_out(kind.respell(session, &mut spelled, declared)).await?;
    // The user may lack privileges that the owner has, so try again with borrowed roles.
    if outcome.is_err() && !session.server.is_superuser {
        spelled.clone_from(found);
        let as_owner = async {
            // The trial's rollback gives the roles back.
            borrow::grant(session, &borrow::involved(session, &[&*found]).await?).await?;
            kind.respell(session, &mut spelled, declared).await
        };
        outcome = session.try_out(as_owner).await?;
    }
    match &outcome {
        Ok(()) => *found = spelled,
        Err(failure) => {
            tracing::debug!(?failure, "cannot compare a declared value with the server's form of it");
        }
    }
    Ok(outcome.is_ok())
}

/// Adds the record of what an object's writes have replaced to its properties.
fn with_replaced(mut properties: Json, record: Option<Json>) -> Json {
    if let Some(record) = record {
        properties[REPLACED] = record;
    }
    properties
}

/// The result of an earlier read as a declaration.
fn without_additions(declared: &Json) -> Json {
    let mut declared = declared.clone();
    if let Some(members) = declared.as_object_mut() {
        members.retain(|name, _| !ADDED.contains(&name.as_str()));
    }
    declared
}

/// Rejects a change of a property that cannot change in place.
fn check_fixed(kind: &dyn Kind, current: &Json, desired: &Json) -> Result<(), Failure> {
    for name in kind.immutable_properties() {
        match desired.get(name) {
            Some(wanted) if !wanted.is_null() && current.get(name) != Some(wanted) => {
                return Err(Failure::invalid(format!("`{name}` can't change in place")));
            }
            _ => {}
        }
    }
    Ok(())
}

/// `None` if the database does not exist, so that no object in it does.
pub(crate) fn if_database_exists(session: Result<Session, Failure>) -> Result<Option<Session>, Failure> {
    match session {
        Err(failure) if failure.is(OperationErrorCode::NotFound) => Ok(None),
        session => session.map(Some),
    }
}

fn deleted_meanwhile() -> Failure {
    Failure::new(OperationErrorCode::NotStabilized, "the object was deleted during the call")
}

/// Commits a success, or rolls back a failure.
async fn commit_or_roll_back<T>(session: Session, outcome: Result<T, Failure>) -> Result<T, Failure> {
    if outcome.is_ok() {
        session.commit().await?;
    } else {
        // If this fails, the connection is closed, which rolls back as well.
        let _ = session.roll_back().await;
    }
    outcome
}
