//! Ties a store to its instance key. The store records the key's id, so that a lost or wrong key is detected before
//! anything is encrypted with another one.
//!
//! The *instance key* encrypts all secrets in the store.

use formwork_commands::undo::restore::{RestoreDeletes, Restorer};
use formwork_core_model::restore::restore_id;
use formwork_core_model::{ErrorCode, InstanceKey, Json, OperationId, OwnerId};
use formwork_deploy::shared::history::interrupted::{InterruptedOperation, PendingRollback};
use formwork_deploy::shared::restore::RestoreReport;
use formwork_engine::{OperationHandle, Resumption};
use formwork_secret::KeyId;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{DomainTx, InstanceRecord, Reader, Record as _, Store, UnreadableRecord};
use futures_util::future::{BoxFuture, join};
use std::sync::Arc;
use std::time::Duration;

const ID: &str = InstanceRecord::ID;

/// Checks the store's instance key, recovers unfinished operations and shuts the engine down.
pub struct Instance {
    services: Arc<Services>,
    store: Arc<dyn Store>,
    restorer: Arc<Restorer>,
}

impl Instance {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, restorer: &Arc<Restorer>) -> Self {
        Self { services: services.clone(), store: store.clone(), restorer: restorer.clone() }
    }

    /// Makes one small read of the store. Returns whether this process still has the store's instance key.
    ///
    /// # Errors
    /// The store fails.
    pub fn probe_store(&self) -> BoxFuture<'_, Result<bool, ControlError>> {
        Box::pin(async move {
            Ok(load(&*self.services.reader).await?.is_none_or(|(id, _)| id == self.services.key.id()))
        })
    }

    /// Resumes the unfinished operations of dead servers, settles those of dead commands, and returns their ids. It also
    /// sees to the restores that they owe.
    ///
    /// # Errors
    /// The store fails. An operation that can't be read is reported and left alone.
    pub fn recover<'a>(
        &'a self,
        is_dead: &'a (dyn Fn(&OwnerId) -> bool + Send + Sync),
    ) -> BoxFuture<'a, Result<Vec<OperationId>, ControlError>> {
        Box::pin(async move {
            // A server that outlived a rotation of the key could not decrypt what it takes over.
            claim(&*self.store, self.services.key.clone()).await?;
            let handles = self.services.runs.recover(is_dead).await?;
            self.restorer.attend_all().await?;
            Ok(handles.iter().map(|handle| handle.id().clone()).collect())
        })
    }

    /// The unfinished operations that other machines hold. Each is interrupted if its lease expires.
    ///
    /// # Errors
    /// The store fails.
    pub fn held_elsewhere(&self) -> BoxFuture<'_, Result<Vec<InterruptedOperation>, ControlError>> {
        Box::pin(async move {
            let mut held = Vec::new();
            for open in self.services.reader.open_operations().await? {
                let is_held =
                    open.holder.as_ref().is_some_and(|holder| self.services.runs.is_held_elsewhere(holder));
                if is_held && let Ok(record) = open.record {
                    held.push(InterruptedOperation::load(&*self.services.reader, record).await?);
                }
            }
            Ok(held)
        })
    }

    /// The unfinished operations that no process runs, oldest first, and then the failed applies whose restore no process
    /// is going to start.
    ///
    /// # Errors
    /// The store fails. An operation whose records can't be read is logged and left out.
    pub fn interrupted(&self) -> BoxFuture<'_, Result<Vec<InterruptedOperation>, ControlError>> {
        Box::pin(async move {
            let mut interrupted = Vec::new();
            let (open, abandoned) = join(self.services.runs.interrupted(), self.restorer.abandoned()).await;
            for open in open? {
                match open.record {
                    Ok(record) => {
                        interrupted.push(InterruptedOperation::load(&*self.services.reader, record).await?);
                    }
                    Err(error) => {
                        tracing::error!(operation = %open.id, %error, "an operation can't be recovered");
                    }
                }
            }
            for apply in abandoned? {
                interrupted.push(InterruptedOperation::load(&*self.services.reader, apply).await?);
            }
            Ok(interrupted)
        })
    }

    /// The deletes that the rollback of an interrupted operation has yet to make; none if no rollback is due.
    ///
    /// # Errors
    /// The store fails.
    pub fn pending_rollback<'a>(
        &'a self,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<PendingRollback, ControlError>> {
        Box::pin(async move {
            let pending = self.services.runs.pending_undos(id).await?;
            Ok(pending.map_or_default(|(plan, undos)| PendingRollback::from_plan(&plan, undos)))
        })
    }

    /// The deletes that are left of a restore, given as its own operation or, before it has one, as its apply.
    ///
    /// # Errors
    /// The store fails.
    pub fn pending_restore<'a>(
        &'a self,
        id: &'a OperationId,
    ) -> BoxFuture<'a, Result<PendingRollback, ControlError>> {
        Box::pin(self.restorer.pending_deletes(id))
    }

    /// Starts the restore of a failed apply that is among the [interrupted](Self::interrupted) ones. Returns `None` if it needs
    /// no operation, that has ended already, or another process was first.
    ///
    /// # Errors
    /// The store fails, or none of the objects can be reached. The restore is then still owed.
    pub fn restore<'a>(
        &'a self,
        apply: &'a OperationId,
        deletes: RestoreDeletes,
    ) -> BoxFuture<'a, Result<Option<OperationHandle>, ControlError>> {
        Box::pin(async move {
            self.restorer.take_up(apply, deletes).await?;
            Ok(self.services.runs.handle(&restore_id(apply)))
        })
    }

    /// Gives up the restore of such an apply.
    ///
    /// # Errors
    /// The store fails.
    pub fn give_up_restore<'a>(&'a self, apply: &'a OperationId) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(self.restorer.give_up(apply))
    }

    /// The report on the restore of an apply; `None` unless that has failed with `--on-failure restore`.
    ///
    /// # Errors
    /// The store fails.
    pub fn restore_report<'a>(
        &'a self,
        apply: &'a OperationId,
    ) -> BoxFuture<'a, Result<Option<RestoreReport>, ControlError>> {
        Box::pin(async move {
            let Some(record) = self.services.reader.operation(apply).await? else { return Ok(None) };
            self.restorer.report(&record).await
        })
    }

    /// Whether an operation has ended because a step failed, and not by a cancel.
    ///
    /// # Errors
    /// The store fails.
    pub fn has_failed_step<'a>(&'a self, id: &'a OperationId) -> BoxFuture<'a, Result<bool, ControlError>> {
        Box::pin(async move {
            let failure = self.services.reader.operation(id).await?.and_then(|record| record.failure);
            Ok(failure.is_some_and(|failure| failure.code != ErrorCode::Canceled.as_str()))
        })
    }

    /// The handle of an operation, if it runs in this process.
    pub fn handle(&self, id: &OperationId) -> Option<OperationHandle> {
        self.services.runs.handle(id)
    }

    /// Whether this process is going to restore an apply if that fails, or is planning such a restore.
    pub fn attends_apply(&self) -> bool {
        !self.services.pending_restores.is_empty()
    }

    /// Resumes one interrupted operation. Returns `None` if another process was first, or it can't be read.
    ///
    /// # Errors
    /// The store fails.
    pub fn resume<'a>(
        &'a self,
        id: &'a OperationId,
        resumption: Resumption,
    ) -> BoxFuture<'a, Result<Option<OperationHandle>, ControlError>> {
        Box::pin(async move { Ok(self.services.runs.resume(id, resumption).await?) })
    }

    /// Shuts the engine down. No new work starts, calls in flight have `grace` to finish, and the rest is left for
    /// recovery.
    pub fn shutdown(&self, grace: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.services.runs.shutdown(grace).await;
        })
    }
}

/// The key that `find` gives for the id that the store records, with the material inherited from the keys that it
/// replaced. Without that, the key can neither decrypt data stored before a rotation nor produce the same digests.
///
/// # Errors
/// That of `find`; `SECRET_NOT_DECRYPTABLE` if the inheritance is damaged or for another key; store failures.
pub fn find_key<'a, E: From<ControlError>>(
    reader: &'a dyn Reader,
    find: impl FnOnce(Option<KeyId>) -> Result<InstanceKey, E> + Send + 'a,
) -> BoxFuture<'a, Result<InstanceKey, E>> {
    Box::pin(async move {
        let (id, record) = load(reader).await?.unzip();
        Ok(inherit(find(id)?, record)?)
    })
}

fn inherit(key: InstanceKey, record: Option<InstanceRecord>) -> Result<InstanceKey, ControlError> {
    let Some(inheritance) = record.and_then(|record| record.inheritance) else { return Ok(key) };
    key.inherit(&inheritance).map_err(|_| {
        let message = "The store's record of its instance key cannot be decrypted. Restore a backup.";
        ControlError::new(ErrorCode::SecretNotDecryptable, message)
    })
}

/// Records `key` as the store's key, if the store has none yet. Returns it with its [inheritance](find_key).
///
/// # Errors
/// `SECRET_NOT_DECRYPTABLE` if it has another one; store failures.
pub async fn claim(store: &dyn Store, key: InstanceKey) -> Result<InstanceKey, ControlError> {
    let id = key.id();
    // Read first: the record nearly always exists, and then startup writes nothing.
    let mut found = load(&*store.reader()).await?;
    if found.is_none() {
        store_first(store, id).await?;
        found = load(&*store.reader()).await?;
    }
    let (known, record) = found.unzip();
    if let Some(known) = known.filter(|known| *known != id) {
        let message = format!("The store belongs to the instance key {known}; this process has {id}.");
        return Err(ControlError::new(ErrorCode::SecretNotDecryptable, message));
    }
    inherit(key, record)
}

/// Stores `id` unless another process has stored its own first.
async fn store_first(store: &dyn Store, id: KeyId) -> Result<(), ControlError> {
    let job = Box::new(move |tx: &mut dyn DomainTx| {
        if tx.get(ID)?.is_none() {
            InstanceRecord { key_id: id.to_string(), inheritance: None }.insert(tx, ID, None)?;
        }
        Ok(Json::Null)
    });
    store.domain(None, None, job).await?;
    Ok(())
}

/// The store's instance record, with the id of its key; `None` for an unused store.
async fn load(reader: &dyn Reader) -> Result<Option<(KeyId, InstanceRecord)>, ControlError> {
    let Some(object) = reader.object(ID).await? else { return Ok(None) };
    let record = InstanceRecord::from_document(ID, &object.doc)?;
    let id = record.key_id.parse().map_err(|_| UnreadableRecord::at(&object, "key_id"))?;
    Ok(Some((id, record)))
}
