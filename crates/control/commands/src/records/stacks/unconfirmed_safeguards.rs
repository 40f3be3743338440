//! The flags of a stack that some of its resources may still lack.
//!
//! A stack's flags are stored when its operation begins, and each resource gets them in its own step. After a partial
//! or failed apply, a row without them therefore proves nothing. Until a reconcile of the whole stack has succeeded, they count
//! for every row that is removed.

use super::StackDoc;
use formwork_core_model::{DeletionPolicy, Mode, Plan, Row, RowRef, StackId, stricter};
use formwork_engine::Ending;
use formwork_forma_model::{Forma, Safeguards};
use formwork_store_core::{Reader, StoreError};
use serde::{Deserialize, Serialize};

/// The flags that a stack has gained, and that are not known to have reached all of its resources.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct UnconfirmedSafeguards {
    flags: Safeguards,
    /// Whether the running operation reconciles the whole stack, so that its success confirms them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_reconciling: bool,
}

impl StackDoc {
    /// Its unconfirmed flags, each true or not set.
    pub(crate) fn unconfirmed_flags(&self) -> Safeguards {
        self.unconfirmed_safeguards.map_or_default(|unconfirmed| unconfirmed.flags)
    }

    /// The flags that count for its rows without a declaration, if a forma declares it with `declared`. Its other flags do
    /// not, since a resource may have been applied without them on purpose.
    pub(crate) fn gained_flags(&self, declared: Safeguards) -> Safeguards {
        declared.added_to(self.safeguards).or(self.unconfirmed_flags())
    }
}

/// Marks the flags that an apply gives to a stack. `before` has no label if the stack is new.
///
/// A reconcile takes the unconfirmed ones out of `before`, so that its plan lists them and runs even if nothing else is
/// left to do.
pub(crate) fn mark(
    forma: &Forma,
    mode: Mode,
    plan: &Plan,
    id: &StackId,
    before: &mut StackDoc,
    after: &mut StackDoc,
) {
    // The flags that are true after the apply. `a.added_to(b)` has the flags that are true in `a` and not
    // in `b`.
    let kept = after.safeguards.added_to(Safeguards::default());
    if kept.is_unset() {
        after.unconfirmed_safeguards = None;
        return;
    }
    let is_reconciling = mode == Mode::Reconcile
        && forma.selection.only.is_empty()
        && forma.resources.iter().any(|resource| *resource.stack == *after.label);
    let has_arrivals = (plan.steps.iter())
        .any(|step| step.stack == *id && step.move_source().is_some_and(|source| source.stack.is_some()));
    let confirmed = before.safeguards.added_to(before.unconfirmed_flags());
    let flags = if is_reconciling && has_arrivals {
        // A row moves before it gets the flags of its new stack.
        kept
    } else if before.label.is_empty() {
        Safeguards::default()
    } else {
        kept.added_to(confirmed)
    };
    after.unconfirmed_safeguards =
        (!flags.is_unset()).then_some(UnconfirmedSafeguards { flags, is_reconciling });
    if is_reconciling {
        let repeated = before.unconfirmed_flags();
        if repeated.protect.and(kept.protect).is_some() {
            before.safeguards.protect = None;
        }
        if repeated.retain.and(kept.retain).is_some() {
            before.safeguards.retain = None;
        }
    }
}

/// Confirms a stack's flags if a successful operation has reconciled it, or leaves all of its rows with them. Returns
/// whether `doc` has changed.
pub(crate) async fn confirm(
    reader: &dyn Reader,
    id: &StackId,
    doc: &mut StackDoc,
    ending: &Ending<'_>,
) -> Result<bool, StoreError> {
    let Some(unconfirmed) = doc.unconfirmed_safeguards else { return Ok(false) };
    let is_confirmed = ending.has_finished(id)
        && (unconfirmed.is_reconciling || all_have(reader, id, unconfirmed.flags.policy(), ending).await?);
    doc.unconfirmed_safeguards =
        (!is_confirmed).then_some(UnconfirmedSafeguards { is_reconciling: false, ..unconfirmed });
    Ok(is_confirmed || unconfirmed.is_reconciling)
}

/// Whether the ending operation leaves each object of a stack with at least this policy.
async fn all_have(
    reader: &dyn Reader,
    id: &StackId,
    policy: DeletionPolicy,
    ending: &Ending<'_>,
) -> Result<bool, StoreError> {
    let has_policy = |stored: &Row| {
        let row = (ending.rows)(&RowRef::Existing(stored.id.clone())).unwrap_or(stored);
        match &row.current {
            Some(object) => stricter(object.deletion_policy, policy) == object.deletion_policy,
            None => !row.is_live(),
        }
    };
    Ok(reader.rows(id).await?.iter().all(has_policy))
}
