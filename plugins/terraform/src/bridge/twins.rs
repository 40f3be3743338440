//! Recognises a delete that would remove what the same operation has just created.
//!
//! When a label changes without an `alias`, the plan creates one resource and then deletes the other. Where the provider's
//! create overwrites an existing object, both are one object, and their native ids do not show it.

use crate::calls::Session;
use crate::object::Object;
use crate::provider::pool::lock;
use crate::value::Value;
use crate::value::changes::alike;
use formwork_model::{NativeId, OperationId};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// How long an operation's creates are remembered. States hold secrets.
const LIFETIME: Duration = Duration::from_secs(2 * 60 * 60);
/// How many creates of one operation and type are remembered.
const MOST: usize = 50_000;

type Created = HashMap<NativeId, Value>;

/// The states of created objects, by operation, target and type.
#[derive(Default)]
pub(super) struct Twins(Arc<Mutex<HashMap<Key, Created>>>);

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Key {
    pub(super) operation: OperationId,
    pub(super) target: crate::provider::pool::Key,
    pub(super) type_name: String,
}

impl Twins {
    pub(super) fn created(&self, key: Key, native_id: NativeId, state: Value) {
        let mut all = lock(&self.0);
        let created = all.entry(key).or_insert_with_key(|key| {
            let (all, key) = (Arc::clone(&self.0), key.clone());
            tokio::spawn(async move {
                tokio::time::sleep(LIFETIME).await;
                lock(&all).remove(&key);
            });
            Created::new()
        });
        if created.len() < MOST {
            created.insert(native_id, state);
        }
    }

    /// Whether an object must not be deleted: it is gone, or the operation has created it again under another native id.
    pub(super) async fn spares(
        &self,
        key: &Key,
        session: &mut Session,
        native_id: &NativeId,
        prior: &Object,
    ) -> bool {
        // A rollback deletes the created object itself.
        let has_others =
            lock(&self.0).get_mut(key).is_some_and(|created| created.remove(native_id).is_none());
        if !has_others {
            return false;
        }
        let fresh = match session.read(prior).await {
            Ok(Some(fresh)) => fresh.state,
            // Its provider may not recognise it any more, and would still delete what has taken its place.
            Ok(None) => return true,
            Err(_) => return false,
        };
        let attributes = &session.kind.schema.block.attributes;
        let is_output =
            |name: &str| name != "id" && attributes.get(name).is_some_and(|it| it.computed && !it.optional);
        let is_twin = |state: &Value| {
            alike(state.get("id"), fresh.get("id"))
                && fresh.members().all(|(name, member)| is_output(name) || alike(member, state.get(name)))
        };
        lock(&self.0).get(key).is_some_and(|created| created.values().any(is_twin))
    }
}
