//! Which instance key a store belongs to: its name is kept there, so that a key that was lost or mixed
//! up shows before anything is sealed under another one.

use crate::ControlError;
use crate::engine::RunningOperations;
use crate::services::Services;
use formwork_model::{InstanceKey, Json, OperationId, OwnerId, WireCode};
use formwork_secret::KeyId;
use formwork_store_core::{DomainTx, InstanceRecord, NewObject, Reader, Store};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::time::Duration;

const ID: &str = InstanceRecord::ID;
const KEY_ID: &str = "key_id";

/// Checks the store's instance key, recovers unfinished operations and shuts the engine down.
pub struct Instance {
    store: Arc<dyn Store>,
    reader: Arc<dyn Reader>,
    runs: RunningOperations,
    key: InstanceKey,
}

impl Instance {
    pub(crate) fn new(services: &Services) -> Self {
        Self {
            store: services.store.clone(),
            reader: services.reader.clone(),
            runs: services.runs.clone(),
            key: services.key.clone(),
        }
    }

    /// Makes one small read of the store. Returns whether this process still has the store's instance key.
    ///
    /// # Errors
    /// Faults of the store.
    pub fn probe_store(&self) -> BoxFuture<'_, Result<bool, ControlError>> {
        Box::pin(async move { Ok(key_of_store(&*self.reader).await?.is_none_or(|id| id == self.key.id())) })
    }

    /// Takes over what unfinished operations a dead process left, and names them.
    ///
    /// # Errors
    /// Faults of the store. An operation that can't be read is reported and left alone.
    pub fn recover<'a>(
        &'a self,
        is_dead: &'a (dyn Fn(&OwnerId) -> bool + Send + Sync),
    ) -> BoxFuture<'a, Result<Vec<OperationId>, ControlError>> {
        Box::pin(async move {
            // A server that outlived a rotation of the key could not decrypt what it takes over.
            claim(&*self.store, &self.key).await?;
            let handles = self.runs.recover(is_dead).await?;
            Ok(handles.iter().map(|handle| handle.id().clone()).collect())
        })
    }

    /// Stops: nothing new starts, what is in flight may end within `grace`, the rest is left to be
    /// recovered.
    pub fn shutdown(&self, grace: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.runs.shutdown(grace).await;
        })
    }
}

/// The public name of the key that a store belongs to; `None` for one that nobody has used yet.
///
/// # Errors
/// Faults of the store.
pub fn key_of_store(reader: &dyn Reader) -> BoxFuture<'_, Result<Option<KeyId>, ControlError>> {
    Box::pin(async move {
        let found = reader.object(ID).await?.filter(|object| object.type_name == ID);
        Ok(found.and_then(|object| named(&object.doc)))
    })
}

/// A store's key with what it inherits from the keys that it has replaced. Without that, it neither decrypts what was
/// stored before a rotation nor makes the same digests.
///
/// # Errors
/// `SECRET_NOT_DECRYPTABLE` if the inheritance is damaged or for another key; faults of the store.
pub fn with_inheritance(
    reader: &dyn Reader,
    key: InstanceKey,
) -> BoxFuture<'_, Result<InstanceKey, ControlError>> {
    Box::pin(async move {
        let Some(object) = reader.object(ID).await? else { return Ok(key) };
        let inherited = InstanceRecord::of(&object).and_then(|record| match record.inheritance {
            Some(inheritance) => key.inherit(&inheritance).ok(),
            None => Some(key),
        });
        inherited.ok_or_else(|| {
            let message = "The store's record of its instance key cannot be decrypted. Restore a backup.";
            ControlError::new(WireCode::SecretNotDecryptable, message)
        })
    })
}

/// Makes a key the store's, if it has none yet.
///
/// # Errors
/// `SECRET_NOT_DECRYPTABLE` if it has another one; faults of the store.
pub(crate) async fn claim(store: &dyn Store, key: &InstanceKey) -> Result<(), ControlError> {
    let id = key.id();
    // Asked first, since nearly always it is there: a start writes nothing then.
    let known = match key_of_store(&*store.reader()).await? {
        Some(known) => known,
        None => first_to_claim(store, id).await?,
    };
    if known == id {
        return Ok(());
    }
    let message = format!("The store belongs to the instance key {known}; this process has {id}.");
    Err(ControlError::new(WireCode::SecretNotDecryptable, message))
}

/// The name of the key that counts: another process may be quicker.
async fn first_to_claim(store: &dyn Store, id: KeyId) -> Result<KeyId, ControlError> {
    let job = Box::new(move |tx: &mut dyn DomainTx| {
        if let Some(found) = tx.get(ID)? {
            return Ok(found.doc);
        }
        let doc = serde_json::json!({ KEY_ID: id });
        tx.insert(NewObject {
            id: ID.to_owned(),
            type_name: ID.to_owned(),
            project: None,
            doc: doc.clone(),
            keys: Vec::new(),
            links: Vec::new(),
        })?;
        Ok(doc)
    });
    let doc = store.domain(None, None, job).await?;
    Ok(named(&doc).unwrap_or(id))
}

fn named(doc: &Json) -> Option<KeyId> {
    doc[KEY_ID].as_str()?.parse().ok()
}
