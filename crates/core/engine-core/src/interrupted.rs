//! Interrupted calls: the time after which they can have no effect, and the outcome of an interrupted update.
//!
//! An intent's `not_after` is the time after which its call may not begin to take effect.

use crate::durable_state::{Phase, TrackKey};
use crate::live::{Activity, PendingCall};
use crate::operation::Operation;
use crate::step_properties::{ResolvedProperties, as_planned};
use crate::{Act, ReadAnswer, ReadCall, backoff};
use formwork_core_model::{
    Action, Certainty, Entry, Object, OpenIntent, Patch, PatchOp, Replacement, Step, Stored, Timestamp,
};
use formwork_planner::{ChangeDecision, Comparison, diff, renames_object};
use std::sync::Arc;

impl Operation {
    /// Notes that the process that previously ran the operation is dead, so its calls were interrupted. Call
    /// this between [`replay`](Self::replay) and [`resume`](Self::resume).
    pub fn note_caller_died(&mut self) {
        self.caller_died = true;
    }

    /// Notes that the operation was taken over from a process that stopped renewing its lease, but may only
    /// be stalled. Call this between [`replay`](Self::replay) and [`resume`](Self::resume).
    pub fn note_caller_may_live(&mut self) {
        self.caller_may_live = true;
    }

    /// If the operation's previous process may only be stalled, and its call may still start: the time after which that
    /// call cannot take effect. The step waits until then even if it could repeat the call, because a late delete could
    /// hit the replacement object.
    pub(crate) fn stray_call_ends(&self, now: Timestamp, key: TrackKey) -> Option<Timestamp> {
        let settle = self.called_capabilities(key).map_or(0, |capabilities| capabilities.settle_millis);
        let intent = self.intent(key).filter(|intent| self.caller_may_live && now < intent.not_after)?;
        Some(intent.not_after.plus(settle))
    }

    /// Handles an interrupted call. If its type limits how long such a call can continue, the intent is
    /// journaled again with that earlier deadline, which lookups and user decisions then wait for.
    pub(crate) fn cut_off(&mut self, now: Timestamp, key: TrackKey) {
        let Some(millis) = self.type_limits(key).orphan_millis else { return };
        let Some(track) = self.facts.track(key).filter(|track| track.phase == Phase::Calling) else { return };
        let Some(intent) = self.intent(key) else { return };
        let Some(row) = self.row_of(key.step) else { return };
        let not_after = now.plus(millis).max(track.may_land_until);
        if not_after < intent.not_after && !self.resolves(key) {
            let intent = Box::new(OpenIntent { not_after, ..intent.clone() });
            self.record(now, Entry::Intent { row: row.id.clone(), intent });
        }
    }

    /// Whether a read can determine the outcome of a step's unanswered update.
    pub(crate) fn can_review(&self, key: TrackKey) -> bool {
        let updates = !key.undo
            && self
                .step(key.step)
                .is_some_and(|step| step.action == Action::Update && !self.abilities(&step.type_name).plans);
        let capabilities = self.called_capabilities(key);
        let may_rename = self.step(key.step).is_some_and(|step| self.may_rename(step));
        updates
            && capabilities
                .is_some_and(|found| found.read && (may_rename || found.replacement == Replacement::Declared))
    }

    /// Reads the object of an update that can no longer take effect. The sent properties are passed as the
    /// prior state, so that the provider formats the values as it would have in the update's response.
    pub(crate) fn review(&mut self, now: Timestamp, key: TrackKey) {
        let timeout = self.called_capabilities(key).map_or(0, |capabilities| capabilities.timeout_millis);
        let call = self.intent(key).and_then(|intent| {
            Some(ReadCall {
                step: key.step,
                type_name: intent.type_name.clone(),
                target: intent.target.clone(),
                native_id: intent.native_id.clone()?,
                prior: Some(intent.sent.clone()),
                deadline: now.plus(timeout),
            })
        });
        let Some(call) = call else { return self.stay_uncertain(now, key) };
        self.set_live(now, key, Activity::Reviewing);
        self.out.then.push(Act::Read(call));
    }

    /// Handles the result of the read that [`review`](Self::review) started.
    pub(crate) fn on_reviewed(&mut self, now: Timestamp, key: TrackKey, answer: ReadAnswer) {
        self.take_live(key);
        let doubts = self.facts.track(key).map_or(0, |track| track.doubts);
        match answer {
            ReadAnswer::Present { properties, .. } => self.finish_update(now, key, properties),
            ReadAnswer::Failed { .. } if doubts < self.limits.lookups => {
                let at = now.plus(backoff::pause(&self.limits, self.seed, key, doubts));
                self.schedule_resolution(now, key, at, self.last_failure(key));
            }
            // The object may have its new name.
            ReadAnswer::Gone if self.step(key.step).is_some_and(|step| renames_object(&self.plan, step)) => {
                self.find(now, key, Activity::Finding);
            }
            ReadAnswer::Gone | ReadAnswer::Failed { .. } => self.stay_uncertain(now, key),
        }
    }

    /// Records an update that took effect, and resends one that did not, or only partly. A difference that is
    /// not in the plan is drift, and is left to the next plan.
    fn finish_update(&mut self, now: Timestamp, key: TrackKey, seen: Stored) {
        let plan = Arc::clone(&self.plan);
        let Some(step) = plan.step(key.step) else { return };
        let current = self.row_of(key.step).and_then(|row| row.current.clone());
        let Some(object) = current else { return self.stay_uncertain(now, key) };
        let Ok(prepared) = self.prepare(step) else { return self.stay_uncertain(now, key) };
        let may_resend = self.retries(key) && self.may_try_again(key) && !self.is_stopped(key);
        let native_id = object.native_id.clone();
        match self.remaining_change(step, object, &prepared, &seen) {
            Some(ChangeDecision::NoOp | ChangeDecision::Record) => {
                self.settle_present(now, key, native_id, Some(seen));
            }
            Some(ChangeDecision::Update { patch })
                if may_resend && patch.iter().all(|change| is_own(step, &prepared, change)) =>
            {
                self.request_permit(
                    now,
                    key,
                    PendingCall::Send(ResolvedProperties { observed: Some(seen), ..prepared }),
                );
            }
            _ => self.stay_uncertain(now, key),
        }
    }

    /// The change that the planner would still make to an object that was read as `seen` after an unanswered update.
    fn remaining_change(
        &self,
        step: &Step,
        object: Object,
        prepared: &ResolvedProperties,
        seen: &Stored,
    ) -> Option<ChangeDecision> {
        let pinned = self.pinned(&step.type_name)?;
        let quiet = self.without_ignored_changes(step, seen);
        Some(diff(&Comparison {
            schema: &pinned.schema,
            capabilities: &pinned.capabilities,
            ownership: self.ownership(step),
            desired: &as_planned(prepared),
            object: Some(&Object { certainty: Certainty::Uncertain, ..object }),
            observed: quiet.as_ref().or(Some(seen)),
        }))
    }

    /// Ends the step with its last failure, without having learned whether the update took effect.
    fn stay_uncertain(&mut self, now: Timestamp, key: TrackKey) {
        self.end_in_doubt(now, key, self.last_failure(key));
    }
}

/// Whether a remaining change is the step's own: it comes from the declaration, the plan showed it, or it is a secret,
/// which no read can confirm.
fn is_own(step: &Step, prepared: &ResolvedProperties, change: &PatchOp) -> bool {
    let planned =
        matches!(&step.patch, Patch::Final(planned) if planned.iter().any(|shown| shown.path == change.path));
    let mut secret = false;
    prepared
        .sent
        .for_each_leaf(&mut |path, leaf| secret |= leaf.digest().is_some() && change.path.contains(path));
    !change.drift || planned || secret
}
