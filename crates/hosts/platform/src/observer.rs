//! The reactions to a write: a task starts, wakes or ends its work, and other objects emit their events.

use crate::automation::lifecycle;
use crate::definition::{Env, WriteObserver};
use crate::types::task::{self, Mover};
use formwork_core_model::ActorId;
use formwork_store_core::{DomainError, DomainTx, StoredObject};

pub(crate) struct Observer;

impl WriteObserver for Observer {
    /// Puts a new task into its workflow's initial state. For any other object, emits its creation events.
    fn created(
        &self,
        tx: &mut dyn DomainTx,
        env: Env<'_>,
        object: StoredObject,
        actor: &ActorId,
    ) -> Result<StoredObject, DomainError> {
        if object.type_name == "task" {
            return task::place(tx, env, &object, None, &Mover::without_runtime(None, actor, &object));
        }
        lifecycle::created(tx, env, &object)?;
        Ok(object)
    }

    /// Wakes the task that waits for an orchestration run that has ended. For any other change, emits its events.
    fn changed(
        &self,
        tx: &mut dyn DomainTx,
        env: Env<'_>,
        before: &StoredObject,
        after: &StoredObject,
    ) -> Result<(), DomainError> {
        if after.type_name == "orchestration_run"
            && before.doc["system"]["status"] != after.doc["system"]["status"]
            && task::has_ended(after)
        {
            return task::wake_those_awaiting(tx, &after.id);
        }
        lifecycle::changed(tx, env, before, after)
    }
}

/// Ends a deleted task's work, wakes the task that waited for a deleted run, or emits the deletion event.
pub(crate) fn deleted(tx: &mut dyn DomainTx, env: Env<'_>, object: &StoredObject) -> Result<(), DomainError> {
    match object.type_name.as_str() {
        "task" => task::abandon(tx, env, object),
        "orchestration_run" => task::wake_those_awaiting(tx, &object.id),
        _ => lifecycle::deleted(tx, env, object),
    }
}
