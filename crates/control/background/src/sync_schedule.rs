//! Computes when objects are due for a sync, from when they were last read and the time. No I/O.

use formwork_core_model::{RowId, StackId, Timestamp, TypeName};
use formwork_rules::{Backoff, Wildcards};
use std::collections::{BTreeMap, BTreeSet};

/// The retry delays after a read of an object fails.
const BACKOFF: Backoff = Backoff::from_millis(10_000, 3_600_000);
/// The limits on the time between two searches for due objects, in milliseconds.
const SHORTEST_WAIT: u64 = 5_000;
const LONGEST_WAIT: u64 = 60_000;

/// The sync intervals, in milliseconds; `None` means never.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cadence {
    /// The interval for types that match no pattern.
    pub others: Option<u64>,
    /// The intervals by pattern: a type name, or a prefix followed by `*`. The first match applies.
    pub by_type: Vec<(String, Option<u64>)>,
}

impl Cadence {
    /// Whether any type is synced at all.
    pub fn is_on(&self) -> bool {
        self.others.is_some() || self.by_type.iter().any(|(_, interval)| interval.is_some())
    }

    /// The sync interval of a type.
    fn interval(&self, type_name: &TypeName) -> Option<u64> {
        let fits = |pattern: &str| Wildcards::TrailingStar.matches(pattern, type_name.as_str());
        let own = self.by_type.iter().find(|(pattern, _)| fits(pattern));
        own.map_or(self.others, |(_, interval)| *interval)
    }
}

/// An object that may be due.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) row: RowId,
    pub(crate) stack: StackId,
    pub(crate) type_name: TypeName,
    /// When it was last read, according to the state.
    pub(crate) seen: Option<Timestamp>,
}

/// The rows that are due for a sync.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct DueRows {
    /// The rows, least recently read first.
    pub(crate) rows: Vec<RowId>,
    /// When to check for due rows again.
    pub(crate) next: Timestamp,
}

/// An agent's in-memory sync schedule. It starts empty, and then relies on the read times in the state.
#[derive(Debug, Default)]
pub struct SyncTimers {
    /// When each object was last read or first encountered, for cases that the state does not record.
    looked_at: BTreeMap<RowId, Timestamp>,
    /// For each object whose read failed: the end of its back-off, and the number of consecutive failures.
    backoffs: BTreeMap<RowId, (Timestamp, u32)>,
    /// When to check for due rows again.
    next: Option<Timestamp>,
    /// When all stacks were last read. That finds the rows that are new.
    surveyed_at: Option<Timestamp>,
    /// When the first row of each stack is due.
    stacks: BTreeMap<StackId, Timestamp>,
}

impl SyncTimers {
    /// Whether it is time to check for due rows.
    pub(crate) fn may_be_due(&self, now: Timestamp) -> bool {
        self.next.is_none_or(|next| next <= now)
    }

    /// The stacks that have a due row; `None` if it is time to read all stacks.
    pub(crate) fn due_stacks(&self, cadence: &Cadence, now: Timestamp) -> Option<BTreeSet<StackId>> {
        let intervals = cadence.by_type.iter().filter_map(|(_, interval)| *interval).chain(cadence.others);
        let period = intervals.map(|interval| interval - interval / 10).fold(LONGEST_WAIT, u64::min);
        if now >= self.surveyed_at?.plus(period) {
            return None;
        }
        Some(self.stacks.iter().filter(|(_, at)| **at <= now).map(|(stack, _)| stack.clone()).collect())
    }

    /// The rows that are due, up to `most`. `candidates` are those of the [due stacks](Self::due_stacks). If those are all,
    /// the entries of other rows are pruned.
    pub(crate) fn due(
        &mut self,
        candidates: &[Candidate],
        cadence: &Cadence,
        now: Timestamp,
        most: usize,
    ) -> DueRows {
        let mut due = Vec::new();
        if self.due_stacks(cadence, now).is_none() {
            self.surveyed_at = Some(now);
            self.stacks.clear();
            self.keep_only(candidates);
        }
        self.stacks.retain(|_, at| *at > now);
        for candidate in candidates {
            let Some(interval) = cadence.interval(&candidate.type_name) else { continue };
            if candidate.seen.is_none() {
                // The write that created it returned its state, so count that as a read.
                self.looked_at.entry(candidate.row.clone()).or_insert(now);
            }
            let (mut at, seen) = self.due_and_last_read(candidate, interval);
            if at <= now {
                due.push((seen, &candidate.row, &candidate.stack));
                // It is read in this round, and is due again after its interval, less the jitter.
                at = now.plus(interval - interval / 10);
            }
            let first = self.stacks.entry(candidate.stack.clone()).or_insert(at);
            *first = at.min(*first);
        }
        due.sort();
        for (.., stack) in due.iter().skip(most) {
            self.stacks.insert((*stack).clone(), now);
        }
        let rows: Vec<RowId> = due.into_iter().take(most).map(|(_, row, _)| row.clone()).collect();
        let survey = self.surveyed_at.unwrap_or(now).plus(LONGEST_WAIT);
        let next = self.stacks.values().copied().fold(survey, Timestamp::min).max(now.plus(SHORTEST_WAIT));
        self.next = Some(next);
        DueRows { rows, next }
    }

    /// When an object is due, and when it was last read.
    fn due_and_last_read(&self, candidate: &Candidate, interval: u64) -> (Timestamp, Option<Timestamp>) {
        let seen = candidate.seen.max(self.looked_at.get(&candidate.row).copied());
        let early = interval / 10;
        // The jitter only shortens the interval, so no object is read less often than configured. It is the same for a
        // whole stack, whose objects one list call may confirm.
        let sooner = if early == 0 { 0 } else { spread(&candidate.stack) % early };
        let regular = seen.map_or(Timestamp(i64::MIN), |seen| seen.plus(interval - sooner));
        let retry_at = self.backoffs.get(&candidate.row).map(|(until, _)| *until);
        (retry_at.map_or(regular, |until| until.max(regular)), seen)
    }

    /// Records a successful read.
    pub(crate) fn answered(&mut self, row: &RowId, now: Timestamp) {
        self.backoffs.remove(row);
        self.looked_at.insert(row.clone(), now);
    }

    /// Records a failed read. The back-off doubles each time.
    pub(crate) fn failed(&mut self, row: &RowId, now: Timestamp) {
        let (until, times) = self.backoffs.entry(row.clone()).or_insert((now, 0));
        *until = now.plus(BACKOFF.delay_millis(*times));
        *times = times.saturating_add(1);
    }

    /// Drops the entries of rows that are not candidates, once there are more entries than candidates.
    fn keep_only(&mut self, candidates: &[Candidate]) {
        if self.looked_at.len() + self.backoffs.len() <= candidates.len() {
            return;
        }
        let current: BTreeSet<&RowId> = candidates.iter().map(|candidate| &candidate.row).collect();
        self.looked_at.retain(|row, _| current.contains(row));
        self.backoffs.retain(|row, _| current.contains(row));
    }
}

/// A stable hash of a stack's id (FNV-1a), used as jitter.
fn spread(stack: &StackId) -> u64 {
    let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3);
    stack.as_str().bytes().fold(0xcbf2_9ce4_8422_2325, mix)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: Timestamp = Timestamp(1_800_000_000_000);
    const MINUTE: u64 = 60_000;

    fn candidate(row: &str, type_name: &str, minutes_ago: Option<u64>) -> Candidate {
        let ago = |minutes: u64| Timestamp(NOON.0 - i64::try_from(minutes * MINUTE).expect("small"));
        Candidate {
            row: row.into(),
            stack: row.into(),
            type_name: type_name.into(),
            seen: minutes_ago.map(ago),
        }
    }

    fn every(minutes: u64) -> Cadence {
        Cadence { others: Some(minutes * MINUTE), by_type: Vec::new() }
    }

    fn rows(due: &DueRows) -> Vec<&str> {
        due.rows.iter().map(RowId::as_str).collect()
    }

    #[test]
    fn the_oldest_comes_first_and_what_was_never_seen_counts_from_when_it_was_known() {
        let all = [
            candidate("new", "T", Some(1)),
            candidate("old", "T", Some(20)),
            candidate("never", "T", None),
            candidate("older", "T", Some(30)),
        ];
        let mut timers = SyncTimers::default();
        assert_eq!(rows(&timers.due(&all, &every(5), NOON, 10)), ["older", "old"]);
        let later = NOON.plus(5 * MINUTE);
        assert_eq!(rows(&timers.due(&all, &every(5), later, 10)), ["older", "old", "new", "never"]);
    }

    #[test]
    fn a_round_is_bounded_and_the_rest_follows_soon() {
        let all: Vec<_> = (0..10).map(|at| candidate(&format!("r{at}"), "T", Some(10 + at))).collect();
        let mut timers = SyncTimers::default();
        let due = timers.due(&all, &every(5), NOON, 4);
        assert_eq!(rows(&due), ["r9", "r8", "r7", "r6"]);
        assert_eq!(due.next, NOON.plus(SHORTEST_WAIT));
        for row in &due.rows {
            timers.answered(row, NOON);
        }
        assert!(!timers.may_be_due(NOON) && timers.may_be_due(due.next));
        assert_eq!(rows(&timers.due(&all, &every(5), due.next, 4)), ["r5", "r4", "r3", "r2"]);
    }

    #[test]
    fn each_stack_has_a_moment_of_its_own_that_never_changes_and_is_never_late() {
        let all: Vec<_> = (0..1000).map(|at| candidate(&format!("r{at}"), "T", Some(0))).collect();
        let due_by =
            |millis: u64| SyncTimers::default().due(&all, &every(10), NOON.plus(millis), 1000).rows.len();
        assert_eq!(due_by(9 * MINUTE), 0);
        let half = due_by(9 * MINUTE + MINUTE / 2);
        assert!((400..=600).contains(&half), "{half}");
        assert_eq!(due_by(9 * MINUTE + MINUTE / 2), half);
        assert_eq!(due_by(10 * MINUTE), 1000);
    }

    #[test]
    fn what_is_looked_at_now_is_due_again_after_its_interval() {
        let cadence = Cadence { others: Some(10_000), by_type: Vec::new() };
        let due = SyncTimers::default().due(&[candidate("r", "T", Some(10))], &cadence, NOON, 10);
        assert_eq!((rows(&due), due.next), (vec!["r"], NOON.plus(9_000)));
    }

    #[test]
    fn between_two_reads_of_all_stacks_only_the_due_ones_are_read() {
        let all: Vec<_> = (0..3).map(|at| candidate(&format!("r{at}"), "T", Some(10 + at))).collect();
        let mut timers = SyncTimers::default();
        assert_eq!(timers.due_stacks(&every(5), NOON), None);
        let next = timers.due(&all, &every(5), NOON, 2).next;
        assert_eq!(timers.due_stacks(&every(5), next), Some(["r0".into()].into()));
        let due = timers.due(&all[..1], &every(5), next, 2);
        assert_eq!((rows(&due), due.next), (vec!["r0"], NOON.plus(LONGEST_WAIT)));
        assert_eq!(timers.due_stacks(&every(5), due.next), None);
    }

    #[test]
    fn types_have_intervals_of_their_own() {
        let cadence = Cadence {
            others: Some(5 * MINUTE),
            by_type: vec![("A::Slow::*".to_owned(), Some(60 * MINUTE)), ("A::Never".to_owned(), None)],
        };
        let all = [
            candidate("slow", "A::Slow::Thing", Some(30)),
            candidate("never", "A::Never", Some(300)),
            candidate("other", "A::Nevermore", Some(30)),
        ];
        assert_eq!(rows(&SyncTimers::default().due(&all, &cadence, NOON, 10)), ["other"]);
        assert!(cadence.is_on() && !Cadence::default().is_on());
        assert_eq!(rows(&SyncTimers::default().due(&all, &Cadence::default(), NOON, 10)), [""; 0]);
    }

    #[test]
    fn what_cannot_be_seen_rests_longer_each_time() {
        let all = [candidate("r", "T", Some(300))];
        let mut timers = SyncTimers::default();
        let mut now = NOON;
        for pause in [10_000, 20_000, 40_000, 80_000] {
            timers.failed(&"r".into(), now);
            assert_eq!(rows(&timers.due(&all, &every(5), now.plus(pause - 1), 10)), [""; 0]);
            now = now.plus(pause);
            assert_eq!(rows(&timers.due(&all, &every(5), now, 10)), ["r"]);
        }
        for _ in 0..40 {
            timers.failed(&"r".into(), now);
        }
        assert_eq!(rows(&timers.due(&all, &every(5), now.plus(BACKOFF.delay_millis(u32::MAX)), 10)), ["r"]);
        timers.answered(&"r".into(), now);
        assert_eq!(timers.due(&all, &every(5), now, 10).rows, []);
    }

    #[test]
    fn what_is_gone_is_looked_at_no_sooner_than_the_rest() {
        let all = [candidate("r", "T", Some(300))];
        let mut timers = SyncTimers::default();
        timers.answered(&"r".into(), NOON);
        assert_eq!(timers.due(&all, &every(5), NOON.plus(4 * MINUTE), 10).rows, []);
        assert_eq!(rows(&timers.due(&all, &every(5), NOON.plus(5 * MINUTE), 10)), ["r"]);
        timers.due(&[], &every(5), NOON.plus(6 * MINUTE), 10);
        assert_eq!((timers.looked_at.len(), timers.backoffs.len()), (0, 0));
    }
}
