//! Computes when the policies of stacks are due, from their records and the time. No I/O.

use formwork_core_model::{Json, StackId, Timestamp};
use formwork_forma_model::PolicyView;
use formwork_rules::Backoff;
use std::collections::BTreeMap;

/// The retry delays after a policy fails.
const BACKOFF: Backoff = Backoff::from_millis(5_000, 300_000);

/// The auto-reconcile interval of a stack, in milliseconds: the shortest of its policies, and at least one second.
pub(crate) fn interval(policies: &[&Json]) -> Option<u64> {
    let seconds = policies.iter().filter_map(|policy| PolicyView(policy).interval_seconds()).min()?;
    Some(seconds.max(1).saturating_mul(1000))
}

/// An agent's in-memory schedule for stack policies. It starts empty, so after a restart policies run early rather
/// than late.
#[derive(Debug, Default)]
pub struct PolicyTimers {
    /// When each stack was last reconciled or found to have no drift.
    reconciled: BTreeMap<StackId, Timestamp>,
    /// For each stack whose policy failed: the end of its back-off, and the number of consecutive failures.
    backoffs: BTreeMap<StackId, (Timestamp, u32)>,
}

impl PolicyTimers {
    pub(crate) fn is_backing_off(&self, stack: &StackId, now: Timestamp) -> bool {
        self.backoffs.get(stack).is_some_and(|(until, _)| now < *until)
    }

    /// Records a failure. The back-off doubles each time.
    pub(crate) fn failed(&mut self, stack: &StackId, now: Timestamp) {
        let (until, times) = self.backoffs.entry(stack.clone()).or_insert((now, 0));
        *until = now.plus(BACKOFF.delay_millis(*times));
        *times += 1;
    }

    /// Records a success, which ends the back-off.
    pub(crate) fn acted(&mut self, stack: &StackId) {
        self.backoffs.remove(stack);
    }

    pub(crate) fn reconciled(&mut self, stack: &StackId, now: Timestamp) {
        self.reconciled.insert(stack.clone(), now);
    }

    /// Whether a stack is due to be reconciled. `last` is the time of its last change.
    pub(crate) fn is_due(&self, stack: &StackId, last: Timestamp, interval: u64, now: Timestamp) -> bool {
        let last = self.reconciled.get(stack).copied().unwrap_or(last).max(last);
        now >= last.plus(interval)
    }

    /// Drops the entries of stacks that do not exist.
    pub(crate) fn keep(&mut self, exists: impl Fn(&StackId) -> bool) {
        self.reconciled.retain(|stack, _| exists(stack));
        self.backoffs.retain(|stack, _| exists(stack));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_commands::records::stacks::expiry::{Expiry, end};
    use formwork_commands::records::stacks::policies::effective;
    use serde_json::json;

    const CREATED: Timestamp = Timestamp(1_800_000_000_000);

    #[test]
    fn the_earliest_end_counts() {
        let policies = [
            json!({ "Type": "ttl", "TTLSeconds": 60, "OnDependents": "cascade" }),
            json!({ "Type": "ttl", "ExpiresAt": "2027-01-15T08:00:30Z", "OnDependents": "abort" }),
            json!({ "Type": "auto-reconcile", "IntervalSeconds": 1 }),
        ];
        let all: Vec<&Json> = policies.iter().collect();
        assert_eq!(end(&all, CREATED), Some(Expiry { at: CREATED.plus(30_000), cascade: false }));
        assert_eq!(end(&all[..1], CREATED), Some(Expiry { at: CREATED.plus(60_000), cascade: true }));
        assert_eq!(end(&all[2..], CREATED), None);
        let never = [
            json!({ "Type": "ttl", "ExpiresAt": "soon" }),
            json!({ "Type": "ttl", "ExpiresAt": "1999-12-31T23:59:59Z" }),
            json!({ "Type": "ttl" }),
        ];
        assert_eq!(end(&never.iter().collect::<Vec<_>>(), CREATED), None);
        let forever = json!({ "Type": "ttl", "TTLSeconds": u64::MAX });
        assert_eq!(end(&[&forever], CREATED).map(|end| end.at), Some(Timestamp(i64::MAX)));
    }

    #[test]
    fn shared_policies_are_found_by_name() {
        let named = BTreeMap::from([(
            "nightly".to_owned(),
            json!({ "Type": "auto-reconcile", "IntervalSeconds": 9 }),
        )]);
        let own = [
            json!({ "$ref": "policy://nightly" }),
            json!({ "$ref": "policy://gone" }),
            json!({ "Type": "auto-reconcile", "IntervalSeconds": 20 }),
        ];
        assert_eq!(interval(&effective(&own, &named)), Some(9_000));
        assert_eq!(interval(&effective(&own[1..], &named)), Some(20_000));
        assert_eq!(interval(&[&json!({ "Type": "auto-reconcile", "IntervalSeconds": 0 })]), Some(1_000));
    }

    #[test]
    fn another_interval_counts_at_once_and_from_the_last_change() {
        let stack = StackId::from("stk_a");
        let mut timers = PolicyTimers::default();
        assert!(!timers.is_due(&stack, CREATED, 60_000, CREATED.plus(59_999)));
        assert!(timers.is_due(&stack, CREATED, 60_000, CREATED.plus(60_000)));
        timers.reconciled(&stack, CREATED.plus(60_000));
        assert!(!timers.is_due(&stack, CREATED, 60_000, CREATED.plus(90_000)));
        assert!(timers.is_due(&stack, CREATED, 30_000, CREATED.plus(90_000)));
        assert!(
            !timers.is_due(&stack, CREATED.plus(80_000), 30_000, CREATED.plus(90_000)),
            "somebody applied it"
        );
    }

    #[test]
    fn what_fails_rests_longer_each_time() {
        let stack = StackId::from("stk_a");
        let mut timers = PolicyTimers::default();
        let mut now = CREATED;
        for pause in [5_000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000] {
            timers.failed(&stack, now);
            assert!(timers.is_backing_off(&stack, now.plus(pause - 1)));
            now = now.plus(pause);
            assert!(!timers.is_backing_off(&stack, now));
        }
        timers.acted(&stack);
        timers.failed(&stack, now);
        assert!(!timers.is_backing_off(&stack, now.plus(5_000)));
        timers.keep(|_| false);
        assert!(!timers.is_backing_off(&stack, now));
    }
}
