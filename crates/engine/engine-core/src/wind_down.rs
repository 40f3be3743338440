//! Ends an interrupted operation that nobody has asked to go on with (INV-35).
//!
//! No step begins. A read or a poll decides the outcome of each call that was in flight. The operation then cancels
//! itself, which leaves the other steps to the next plan.

use crate::durable_state::TrackKey;
use crate::progress::Progress;
use crate::recovery::Recovery;
use formwork_core_model::{
    Entry, ErrorCode, Failure, IntentKind, Lookup, NativeId, ResourceKind, Step, StepId,
};
use std::collections::BTreeSet;

/// The state of an operation that only settles its calls.
#[derive(Debug)]
pub(crate) struct WindDown {
    /// The steps whose objects a rollback may delete, because the user has agreed to that.
    confirmed_undos: BTreeSet<StepId>,
    /// The stored request to cancel it, which says whether that is forced.
    cancel_request: Option<bool>,
    /// Whether it had neither failed nor been canceled, so that no rollback is due.
    was_healthy: bool,
    /// Whether a rollback has left an object in place.
    has_kept: bool,
}

impl WindDown {
    pub(crate) fn new(
        progress: &Progress,
        confirmed_undos: BTreeSet<StepId>,
        cancel_request: Option<bool>,
    ) -> Self {
        let was_healthy = cancel_request.is_none() && progress.facts.first_failure.is_none();
        Self { confirmed_undos, cancel_request, was_healthy, has_kept: false }
    }
}

/// A delete that a rollback has yet to make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingUndo {
    /// The step that created the object.
    pub step: StepId,
    /// The object; `None` if its create was in flight.
    pub native_id: Option<NativeId>,
}

impl Recovery {
    /// Whether a step or its undo must send no call.
    pub(crate) fn is_withheld(&self, progress: &Progress, key: TrackKey) -> bool {
        let Some(wind_down) = &self.wind_down else { return false };
        if key.undo {
            return !wind_down.confirmed_undos.contains(&key.step);
        }
        // Only repeating a create with its token tells whether it has an object. For a group that would be a whole run.
        !progress.intent(key).is_some_and(|intent| {
            intent.kind == IntentKind::Create
                && intent.lookup == Lookup::Token
                && !progress.plan.is_group(&intent.type_name)
        })
    }

    /// Whether a call is a withheld delete whose object can be read.
    pub(crate) fn is_withheld_delete(&self, progress: &Progress, key: TrackKey) -> bool {
        let deletes = key.undo || progress.step(key.step).is_some_and(Step::deletes_object);
        deletes
            && self.is_withheld(progress, key)
            && progress.called_capabilities(key).is_some_and(|capabilities| capabilities.read)
    }

    /// Whether the outcome of a withheld call is asked for by a poll. A provider's bridge names a call by its token, and
    /// finishes a call that it has started even if its host dies, so a read could be too early.
    pub(crate) fn polls_by_token(&self, progress: &Progress, key: TrackKey) -> bool {
        let Some(intent) = progress.intent(key) else { return false };
        if !self.is_withheld(progress, key) {
            return false;
        }
        progress.abilities(&intent.type_name).receipts
            && progress.plan.kind_of(&intent.type_name) == ResourceKind::ProviderPlanned
    }

    /// The reason to keep the object of a step, if its undo is withheld.
    pub(crate) fn withhold_undo(&mut self, progress: &Progress, step: StepId) -> Option<Failure> {
        if !self.is_withheld(progress, TrackKey { step, undo: true }) {
            return None;
        }
        self.wind_down.as_mut()?.has_kept = true;
        let message = "kept, because the operation was interrupted and nobody has confirmed this delete.";
        Some(Failure::new(ErrorCode::Canceled, message))
    }

    /// The cancel that ends the operation once its calls are settled; `None` if it has nothing left to do, or a cancel is
    /// journaled already.
    pub(crate) fn closing_cancel(&self, progress: &Progress, has_open_steps: bool) -> Option<Entry> {
        let wind_down = self.wind_down.as_ref().filter(|_| progress.facts.canceled.is_none())?;
        // A call that never arrived fails its step. If that is a delete in a stack that rolls back, it is a leak.
        let has_lost_call = progress.facts.first_failure.is_some() || !progress.facts.leaks.is_empty();
        // An interruption is no failure, so it must not cause a rollback.
        let force = wind_down.cancel_request.unwrap_or(wind_down.was_healthy);
        (has_open_steps || wind_down.was_healthy && has_lost_call).then_some(Entry::CancelRequested { force })
    }

    /// The operation's failure, if it fails only because it was interrupted.
    pub(crate) fn interruption(&self, progress: &Progress) -> Option<Failure> {
        if !self.wind_down.as_ref()?.was_healthy || progress.facts.canceled.is_none() {
            return None;
        }
        let mut message =
            "The operation was interrupted. Its remaining steps are left to the next plan.".to_owned();
        if let Some(step) = progress.facts.failures.iter().find(|step| progress.is_unknown(**step)) {
            message = format!("{message} {}", progress.last_failure(TrackKey::forward(*step)).message);
        }
        Some(Failure::new(ErrorCode::Canceled, message))
    }

    /// Adds to the operation's failure that its rollback has kept objects, if it has.
    pub(crate) fn mention_kept(&self, mut failure: Failure) -> Failure {
        if self.wind_down.as_ref().is_some_and(|wind_down| wind_down.has_kept) {
            let cause = failure.message.trim_end_matches('.');
            failure.message =
                format!("{cause}. It was not rolled back: the objects that it created stay in the state.");
        }
        failure
    }
}
