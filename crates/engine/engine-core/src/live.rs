//! The work that is outstanding in this process. This state is volatile, and empty after a replay.

use crate::durable_state::{Phase, TrackKey};
use crate::progress::Progress;
use crate::step_properties::ResolvedProperties;
use crate::{Waiting, WaitsFor};
use formwork_core_model::{Failure, NativeId, Step, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// A step takes one extra step permit for each multiple of this many bytes in its inputs.
const BYTES_PER_PERMIT: usize = 32 << 10;

/// A step or undo that is in progress in this process.
#[derive(Debug)]
struct Live {
    state: Activity,
    since: Timestamp,
    /// How many of the operation's step permits it takes.
    permits: usize,
}

/// The current activity of a step in progress.
#[derive(Debug)]
pub(crate) enum Activity {
    /// An object is being read.
    Reading(Box<ResolvedProperties>),
    /// The provider is being asked, before an update or for a data source.
    Asking(Box<ResolvedProperties>),
    /// The other owners of this object are being searched for, before it is deleted.
    FindingOwners(NativeId),
    /// A permit was requested for this call.
    Permit(Box<PendingCall>),
    /// A call is in flight.
    Calling,
    /// The provider has accepted the call, and the next poll is due later.
    PollPause,
    /// A poll is in flight.
    Polling,
    /// An object is being looked up.
    Finding,
    /// A create reported this failure and no effect. Its object is looked up once it would be visible.
    CheckPause(Box<Failure>),
    /// That lookup is in flight.
    Checking(Box<Failure>),
    /// The object of an unanswered update is being read.
    Reviewing,
    /// The next attempt is due later.
    Backoff,
    /// The outcome is unknown, and will be resolved later.
    Doubt,
}

/// A call that is waiting for its permit.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "it is boxed as a whole while it waits")]
pub(crate) enum PendingCall {
    /// Create or update with these properties.
    Send(ResolvedProperties),
    /// Delete the object with this id.
    Delete(NativeId),
}

impl Activity {
    /// Whether it takes one of the operation's step permits.
    fn occupies(&self) -> bool {
        !matches!(self, Self::Backoff | Self::Doubt)
    }
}

/// The steps and undos that are in progress in this process, and the step permits that they take.
#[derive(Debug, Default)]
pub(crate) struct LiveWork {
    tracks: BTreeMap<TrackKey, Live>,
    permits_used: usize,
    /// Calls that may be made again as soon as a step permit is free.
    pub(crate) again: BTreeSet<TrackKey>,
}

impl LiveWork {
    /// Sets the current activity of a step or undo, and updates the number of step permits in use.
    pub(crate) fn set(&mut self, progress: &Progress, now: Timestamp, key: TrackKey, state: Activity) {
        self.again.remove(&key);
        let permits = if state.occupies() { permits_of(progress, key) } else { 0 };
        self.permits_used += permits;
        let before = self.tracks.insert(key, Live { state, since: now, permits });
        self.permits_used -= before.map_or(0, |before| before.permits);
    }

    /// Ends the current activity of a step or undo, frees its step permits, and returns the activity.
    pub(crate) fn take(&mut self, key: TrackKey) -> Option<Activity> {
        let live = self.tracks.remove(&key)?;
        self.permits_used -= live.permits;
        Some(live.state)
    }

    /// The current activity of a step or undo, if it is in progress in this process.
    pub(crate) fn state(&self, key: TrackKey) -> Option<&Activity> {
        self.tracks.get(&key).map(|live| &live.state)
    }

    /// The time at which the call or poll in flight was requested.
    pub(crate) fn calling_since(&self, key: TrackKey) -> Option<Timestamp> {
        let live = self.tracks.get(&key)?;
        matches!(live.state, Activity::Calling | Activity::Polling).then_some(live.since)
    }

    /// Whether the object of a create that reported no effect is being looked up to make sure.
    pub(crate) fn is_checking(&self, key: TrackKey) -> bool {
        matches!(self.state(key), Some(Activity::CheckPause(_) | Activity::Checking(_)))
    }

    pub(crate) fn has_free_permit(&self, permits: usize) -> bool {
        self.permits_used < permits.max(1)
    }

    /// Whether nothing is in progress, or due to be called again.
    pub(crate) fn is_empty(&self) -> bool {
        self.tracks.is_empty() && self.again.is_empty()
    }

    /// The tracks in progress, followed by those that are due to be called again.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &TrackKey> {
        self.tracks.keys().chain(&self.again)
    }

    /// Describes each step in progress.
    pub(crate) fn waiting(&self, progress: &Progress, now: Timestamp) -> Vec<Waiting> {
        let waiting = self.tracks.iter().filter_map(|(key, live)| {
            let step = progress.plan.step(key.step)?;
            let track = progress.facts.track(*key);
            let begun = track.filter(|track| track.is_open()).map(|track| track.since);
            let attempt = track.map_or(0, |track| track.attempt);
            Some(Waiting {
                step: step.id,
                label: step.label.clone(),
                type_name: step.type_name.clone(),
                action: step.action.clone(),
                undo: key.undo,
                attempt: attempt.max(1),
                since: begun.unwrap_or(live.since).min(now),
                on: waits_for(progress, *key, &live.state),
            })
        });
        waiting.collect()
    }
}

/// How many step permits a step takes. Its values are copied several times while it runs, so large ones take more.
fn permits_of(progress: &Progress, key: TrackKey) -> usize {
    1 + progress.step(key.step).map_or(0, Step::input_bytes) / BYTES_PER_PERMIT
}

/// Translates an activity into the reason for waiting that users see, with its deadline if it has one.
fn waits_for(progress: &Progress, key: TrackKey, state: &Activity) -> WaitsFor {
    let phase = progress.facts.track(key).map(|track| &track.phase);
    match (state, phase) {
        (Activity::Permit(_), _) => WaitsFor::Permit,
        (Activity::Calling, _) => {
            let not_after = progress.intent(key).map(|intent| intent.not_after);
            WaitsFor::Answer(not_after.unwrap_or_default())
        }
        (Activity::PollPause | Activity::Polling, Some(Phase::Accepted { deadline, .. })) => {
            WaitsFor::Provider(*deadline)
        }
        (Activity::Backoff, Some(Phase::Backoff { at })) => WaitsFor::Retry(*at),
        (Activity::Doubt, Some(Phase::Doubtful { resolve_at })) => WaitsFor::Resolution(*resolve_at),
        _ => WaitsFor::Read,
    }
}
