//! Hooks that run in the same transaction as a call over REST, on behalf of the caller.

use formwork_core_model::Json;
use formwork_store_core::{DomainError, DomainJob, DomainTx, StoredObject};
use std::sync::Arc;

/// Hooks in the transaction of a call: checks before its effect, and records that are
/// written with it. Both happen, with the effect, or nothing does.
pub trait CallHooks: Send + Sync {
    /// The event triggers whose firings led to the call.
    fn causes(&self) -> Vec<String> {
        Vec::new()
    }

    /// Checks the call's preconditions, before it has any effect.
    ///
    /// # Errors
    /// A refusal of the call.
    fn before(&self, tx: &mut dyn DomainTx) -> Result<(), DomainError>;

    /// Checks that the access decision still holds for the stored object, before it is changed, deleted or acted on.
    ///
    /// # Errors
    /// A conflict, or a refusal of the call.
    fn found(&self, object: &StoredObject) -> Result<(), DomainError> {
        let _ = object;
        Ok(())
    }

    /// Checks that the access decision also holds for the object after a change or an action.
    ///
    /// # Errors
    /// A refusal of the call.
    fn changed(&self, object: &StoredObject) -> Result<(), DomainError> {
        let _ = object;
        Ok(())
    }

    /// Checks that the caller may delete these objects, to which the delete cascades.
    ///
    /// # Errors
    /// A refusal of the call.
    fn along(&self, objects: &[StoredObject]) -> Result<(), DomainError> {
        let _ = objects;
        Ok(())
    }

    /// Writes the records that go with the call's effect. `answer` is the call's result: a create's
    /// [`Made`](crate::Made), an update's object, an action's response, or null for a delete.
    ///
    /// # Errors
    /// A fault of the store.
    fn after(&self, tx: &mut dyn DomainTx, answer: &Json) -> Result<(), DomainError>;
}

/// The hooks of a call, if it has any.
pub(crate) type OptionalCallHooks = Option<Arc<dyn CallHooks>>;

/// Wraps a job so that the call's `before` and `after` hooks run in its transaction.
pub(crate) fn with_hooks(job: DomainJob, call_hooks: OptionalCallHooks) -> DomainJob {
    let Some(call_hooks) = call_hooks else { return job };
    Box::new(move |tx| {
        call_hooks.before(tx)?;
        let answer = crate::automation::firings::caused_by(call_hooks.causes(), || job(tx))?;
        call_hooks.after(tx, &answer)?;
        Ok(answer)
    })
}
