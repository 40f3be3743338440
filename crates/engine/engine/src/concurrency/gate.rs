//! The queue in front of one limit. A free place goes to the requester with the fewest calls in flight.
//!
//! A requester is a request or an operation; number 0 stands for scheduled work. Spare calls are background work,
//! which yields to the calls that a user is waiting for.

use super::Purpose;
use super::limit::{Bounds, CallOutcome, Limit};
use crate::calls::rate::Share;
use formwork_core_model::TypeName;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Spare work gets the first limit divided by this while a user has calls in flight.
const SPARE_DIVISOR: u32 = 10;

/// The limit of one target's reads or writes, and the calls that wait for it.
#[derive(Debug)]
pub(crate) struct Gate {
    /// Describes its calls in the log.
    name: String,
    bounds: Bounds,
    created_at: Instant,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    limit: Limit<(TypeName, Purpose)>,
    queues: BTreeMap<QueueKey, Queue>,
    used_at: Instant,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct QueueKey {
    is_spare: bool,
    requester: u64,
}

/// The calls of one requester. It has waiting ones only while it has admitted ones, whose end wakes them.
#[derive(Debug, Default)]
struct Queue {
    admitted: u32,
    waiting: VecDeque<oneshot::Sender<Pass>>,
}

/// A place within the limit, until it is dropped.
#[derive(Debug)]
pub(super) struct Pass {
    gate: Arc<Gate>,
    key: QueueKey,
    /// The call's number, once it is sent.
    number: Option<u64>,
    pub(super) outcome: CallOutcome,
}

impl Gate {
    pub(super) fn new(name: String, bounds: Bounds) -> Self {
        let now = Instant::now();
        let state = State { limit: Limit::new(bounds), queues: BTreeMap::new(), used_at: now };
        Self { name, bounds, created_at: now, state: Mutex::new(state) }
    }

    pub(super) fn limit(&self) -> u32 {
        self.state.lock().limit.current()
    }

    pub(super) fn unused_for(&self) -> Duration {
        self.state.lock().used_at.elapsed()
    }

    /// See [`Limit::start_at`].
    pub(super) fn start_at(&self, calls: u32) {
        let mut state = self.state.lock();
        let before = state.limit.current();
        state.limit.start_at(calls);
        self.log_change(before, state.limit.current(), "--parallelism");
    }

    /// Logs the limit if it has changed.
    fn log_change(&self, from: u32, to: u32, reason: &str) {
        if from != to {
            let calls = self.name.as_str();
            tracing::debug!(target: "formwork::limit", calls, from, to, reason, "changed the concurrency");
        }
    }

    /// The step permits that an operation needs beyond its usual ones to fill this limit of writes. The usual ones cover the
    /// first limit of a plugin that runs no provider.
    pub(crate) fn extra_permits(&self) -> usize {
        let covered =
            if self.bounds.initial == Bounds::PLUGIN_WRITES.initial { self.bounds.initial } else { 0 };
        self.limit().saturating_sub(covered) as usize
    }

    /// Waits for a place. The gate outlives the wait and so always answers.
    pub(super) async fn enter(self: &Arc<Self>, requester: u64, share: Share) -> Option<Pass> {
        let key = QueueKey { is_spare: share == Share::Spare, requester };
        let (sender, receiver) = oneshot::channel();
        self.change(|state| state.queues.entry(key).or_default().waiting.push_back(sender));
        receiver.await.ok()
    }

    /// Changes the state, and then admits the calls for which there is room.
    fn change(self: &Arc<Self>, change: impl FnOnce(&mut State)) {
        let mut state = self.state.lock();
        change(&mut state);
        let mut admitted = Vec::new();
        while let Some(next) = state.admit_next(self.bounds.initial) {
            admitted.push(next);
        }
        state.queues.retain(|_, queue| queue.admitted > 0);
        state.used_at = Instant::now();
        // A pass that nobody receives is dropped, which takes the lock.
        drop(state);
        for (key, sender) in admitted {
            let _ = sender.send(Pass {
                gate: Arc::clone(self),
                key,
                number: None,
                outcome: CallOutcome::Inconclusive,
            });
        }
    }
}

impl State {
    /// Picks the next waiting call that may start, counts it as admitted, and returns its queue and its channel.
    /// `initial` is the gate's first limit. A requester with no call in flight always gets one.
    fn admit_next(&mut self, initial: u32) -> Option<(QueueKey, oneshot::Sender<Pass>)> {
        let limit = self.limit.current();
        let mut for_users = 0;
        let mut users = 0;
        let mut spare = 0;
        for (key, queue) in &mut self.queues {
            while queue.waiting.front().is_some_and(oneshot::Sender::is_closed) {
                queue.waiting.pop_front();
            }
            if key.is_spare {
                spare += queue.admitted;
            } else {
                for_users += queue.admitted;
                users += u32::from(queue.admitted > 0 || !queue.waiting.is_empty());
            }
        }
        // Spare calls may hold their places while they wait for the rate limit, so they keep none from a user.
        let spare_limit = |key: &QueueKey| match (for_users, key.requester) {
            // Nobody waits for scheduled work, so it never probes the service.
            (0, 0) => limit.min(initial),
            (0, _) => limit,
            _ => limit.min(initial) / SPARE_DIVISOR,
        };
        // Each user gets an even share at once, so that nobody waits for another's hour-long writes.
        let share = limit / users.max(1);
        let has_room = |key: &QueueKey, admitted: u32| {
            admitted == 0
                || if key.is_spare { spare < spare_limit(key) } else { for_users < limit || admitted < share }
        };
        let (key, queue) = (self.queues.iter_mut())
            .filter(|(key, queue)| !queue.waiting.is_empty() && has_room(key, queue.admitted))
            .min_by_key(|(_, queue)| queue.admitted)?;
        queue.admitted += 1;
        Some((*key, queue.waiting.pop_front()?))
    }
}

impl Pass {
    /// Tells the limit that the call has been sent, which starts the measurement of its latency.
    pub(super) fn sent(&mut self, kind: (TypeName, Purpose)) {
        self.number = Some(self.gate.state.lock().limit.sent(kind, self.gate.created_at.elapsed()));
    }

    /// See [`Limit::continues`].
    pub(super) fn continues(&self) {
        let Some(number) = self.number else { return };
        self.gate.change(|state| {
            let before = state.limit.current();
            state.limit.continues(number, self.gate.created_at.elapsed());
            self.gate.log_change(before, state.limit.current(), "a long write");
        });
    }

    /// See [`Limit::is_strained`].
    pub(super) fn is_strained(&self) -> bool {
        self.number.is_some_and(|number| self.gate.state.lock().limit.is_strained(number))
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        // Report the call's outcome to the limit, and free its place for the next waiting call.
        self.gate.change(|state| {
            if let Some(number) = self.number {
                let before = state.limit.current();
                state.limit.ended(number, self.outcome, self.gate.created_at.elapsed());
                let reason = match self.outcome {
                    CallOutcome::Throttled => "throttled",
                    CallOutcome::Failed => "failed",
                    CallOutcome::Succeeded | CallOutcome::Inconclusive => "latency",
                };
                self.gate.log_change(before, state.limit.current(), reason);
            }
            if let Some(queue) = state.queues.get_mut(&self.key) {
                queue.admitted -= 1;
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use futures_util::future::BoxFuture;

    /// Asks for `count` places. Returns those that were given at once, and the requests that wait.
    fn enter(
        gate: &Arc<Gate>,
        requester: u64,
        share: Share,
        count: usize,
    ) -> (Vec<Pass>, Vec<BoxFuture<'_, Option<Pass>>>) {
        let mut waiting = Vec::new();
        for _ in 0..count {
            waiting.push(gate.enter(requester, share).boxed());
        }
        (admitted(&mut waiting), waiting)
    }

    fn admitted(waiting: &mut Vec<BoxFuture<'_, Option<Pass>>>) -> Vec<Pass> {
        let mut passes = Vec::new();
        waiting.retain_mut(|request| request.now_or_never().map(|pass| passes.extend(pass)).is_none());
        passes
    }

    #[test]
    fn requesters_share_the_limit_evenly() {
        let gate = Arc::new(Gate::new(String::new(), Bounds::PROVIDER_READS));
        let (mut first, mut first_waiting) = enter(&gate, 1, Share::Whole, 100);
        let (second, mut second_waiting) = enter(&gate, 2, Share::Whole, 100);
        assert_eq!((first.len(), second.len()), (10, 5));
        first.truncate(4);
        assert!(admitted(&mut second_waiting).is_empty());
        assert_eq!(admitted(&mut first_waiting).len(), 1);
    }

    #[test]
    fn background_work_yields_to_a_user() {
        let gate = Arc::new(Gate::new(String::new(), Bounds::PROVIDER_READS));
        let (spare, mut spare_waiting) = enter(&gate, 0, Share::Spare, 100);
        let (user, _) = enter(&gate, 1, Share::Whole, 10);
        assert_eq!((spare.len(), user.len()), (10, 10));
        drop(spare);
        assert_eq!(admitted(&mut spare_waiting).len(), 1);
    }

    #[test]
    fn a_request_that_is_given_up_leaves_nothing() {
        let gate = Arc::new(Gate::new(String::new(), Bounds::PROVIDER_READS));
        let (mut passes, waiting) = enter(&gate, 1, Share::Whole, 100);
        // Five of the requests are admitted before they are dropped.
        passes.truncate(5);
        drop(waiting);
        drop(passes);
        assert!(gate.state.lock().queues.is_empty());
    }
}
