//! Rate limits for login attempts.
//!
//! A source is the address that an attempt comes from. Failures are counted for each source, and for each pair of a
//! source and an account.

use crate::IdentityError;
use formwork_model::{InstanceKey, Timestamp};
use parking_lot::Mutex;
use std::collections::HashMap;

/// How long a failure counts.
const WINDOW_MILLIS: i64 = 15 * 60 * 1_000;
/// The most failures of one source with one account, within the window.
const MOST_OF_PAIR: u32 = 10;
/// The most failures of one source within the window, whichever accounts it tries.
const MOST_OF_SOURCE: u32 = 50;
/// The most failure counters that are kept in memory.
const MOST_REMEMBERED: usize = 20_000;
/// How long a successful login exempts its pair from the limit on the whole source.
const KNOWN_MILLIS: i64 = 30 * 24 * 60 * 60 * 1_000;
/// The most successful pairs that are remembered.
const MOST_KNOWN: usize = 20_000;

/// Counts the failed logins of each source.
#[derive(Debug)]
pub(crate) struct Attempts {
    limiter: Mutex<Limiter>,
    /// The key with which account names and sources are digested.
    places: InstanceKey,
}

impl Attempts {
    pub(crate) fn new(key: &InstanceKey) -> Self {
        Self { limiter: Mutex::default(), places: key.clone() }
    }

    /// Counts an attempt as a failure before its password is checked, so that concurrent attempts count too.
    ///
    /// Failures never count against an account alone, so an attacker elsewhere cannot lock its owner out. At a source
    /// from which the account has logged in before, failures with other accounts do not count against it.
    ///
    /// # Errors
    /// There were too many already.
    pub(crate) fn attempt(&self, username: &str, source: &str, now: Timestamp) -> Result<(), IdentityError> {
        let (pair, source) = self.places(username, source);
        refuse_for(self.locked(|limiter| limiter.attempt(pair, source, now)))
    }

    /// Fails as [`attempt`](Self::attempt) would, but counts nothing.
    pub(crate) fn check(&self, username: &str, source: &str, now: Timestamp) -> Result<(), IdentityError> {
        let (pair, source) = self.places(username, source);
        refuse_for(self.locked(|limiter| limiter.wait(pair, source, now)))
    }

    /// Takes back the count of a successful attempt, clears the pair's failures, and remembers the pair as known.
    pub(crate) fn succeeded(&self, username: &str, source: &str, now: Timestamp) {
        let (pair, source) = self.places(username, source);
        self.locked(|limiter| {
            limiter.failures.remove(&pair);
            if let Some(window) = limiter.failures.get_mut(&source) {
                window.count = window.count.saturating_sub(1);
            }
            limiter.remember_login(pair, now);
        });
    }

    /// The keys of an attempt's two counters: that of the source with the account, and that of the source alone.
    fn places(&self, username: &str, source: &str) -> (AttemptKey, AttemptKey) {
        let key = |kind: &[u8], account: &str| {
            let digest = self.places.token(&[b"login attempts", kind, account.as_bytes(), source.as_bytes()]);
            let mut short = [0; 16];
            short.copy_from_slice(&digest[..16]);
            AttemptKey(short)
        };
        (key(b"pair", username), key(b"source", ""))
    }

    fn locked<T>(&self, change: impl FnOnce(&mut Limiter) -> T) -> T {
        // Counters are valid after every single change.
        change(&mut self.limiter.lock())
    }
}

/// Fails with `TooManyAttempts` if there is a time to wait, rounded up to seconds.
fn refuse_for(millis: Option<i64>) -> Result<(), IdentityError> {
    millis.map_or(Ok(()), |millis| {
        Err(IdentityError::TooManyAttempts { seconds: millis.div_euclid(1_000) + 1 })
    })
}

/// The keyed digest of a source, with or without an account. Its size is fixed, and a caller cannot choose its
/// value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct AttemptKey([u8; 16]);

/// Failures since a moment.
#[derive(Clone, Copy, Debug)]
struct Window {
    since: Timestamp,
    count: u32,
    /// The limit on `count`.
    most: u32,
}

impl Window {
    fn is_exhausted(&self) -> bool {
        self.count >= self.most
    }

    fn is_over(&self, now: Timestamp) -> bool {
        now.0 - self.since.0 >= WINDOW_MILLIS
    }
}

#[derive(Debug, Default)]
struct Limiter {
    failures: HashMap<AttemptKey, Window>,
    /// The time of the last successful login of each pair. An entry needs a valid password, so an unauthenticated
    /// client cannot evict others.
    known: HashMap<AttemptKey, Timestamp>,
}

impl Limiter {
    /// The milliseconds for which there may be no attempt, if a limit is exhausted.
    fn wait(&self, pair: AttemptKey, source: AttemptKey, now: Timestamp) -> Option<i64> {
        let known = self.known.get(&pair).is_some_and(|last| now.0 - last.0 < KNOWN_MILLIS);
        // A source from which this account has logged in is exempt from the limit on the whole source.
        let keys = if known { vec![pair] } else { vec![pair, source] };
        for key in keys {
            if let Some(window) = self.failures.get(&key).filter(|window| !window.is_over(now))
                && window.is_exhausted()
            {
                return Some(WINDOW_MILLIS - (now.0 - window.since.0));
            }
        }
        None
    }

    /// Counts an attempt on both counters, or returns the milliseconds to wait if a limit is exhausted.
    fn attempt(&mut self, pair: AttemptKey, source: AttemptKey, now: Timestamp) -> Option<i64> {
        if let Some(millis) = self.wait(pair, source, now) {
            return Some(millis);
        }
        self.make_room(now);
        for (key, most) in [(pair, MOST_OF_PAIR), (source, MOST_OF_SOURCE)] {
            let empty = Window { since: now, count: 0, most };
            let window = self.failures.entry(key).or_insert(empty);
            if window.is_over(now) {
                *window = empty;
            }
            window.count = window.count.saturating_add(1);
        }
        None
    }

    /// Remembers a pair's successful login. If too many are known, the older half is forgotten.
    fn remember_login(&mut self, pair: AttemptKey, now: Timestamp) {
        if self.known.len() >= MOST_KNOWN && !self.known.contains_key(&pair) {
            let mut ages: Vec<_> = self.known.values().map(|last| last.0).collect();
            let middle = ages.len() / 2;
            let (_, median, _) = ages.select_nth_unstable(middle);
            let median = *median;
            self.known.retain(|_, last| last.0 > median);
        }
        self.known.insert(pair, now);
    }

    /// Bounds the memory: drops expired windows and, if that is not enough, the older half. Exhausted windows are
    /// dropped last, so that trying other names does not reset a limit.
    fn make_room(&mut self, now: Timestamp) {
        if self.failures.len() < MOST_REMEMBERED {
            return;
        }
        self.failures.retain(|_, window| !window.is_over(now));
        if self.failures.len() < MOST_REMEMBERED {
            return;
        }
        let rank = |window: &Window| (window.is_exhausted(), window.since.0);
        let mut ranks: Vec<_> = self.failures.values().map(rank).collect();
        let middle = ranks.len() / 2;
        let (_, median, _) = ranks.select_nth_unstable(middle);
        let median = *median;
        self.failures.retain(|_, window| rank(window) > median);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_750_000_000_000);

    fn logins() -> Attempts {
        Attempts::new(&InstanceKey::from_bytes([7; 32]))
    }

    #[test]
    fn a_source_has_so_many_attempts_with_an_account_and_then_waits() {
        let logins = logins();
        for _ in 0..10 {
            logins.attempt("ada", "10.0.0.1", NOW).expect("one of ten");
        }
        let error = logins.attempt("ada", "10.0.0.1", NOW.plus(60_000)).expect_err("one too many");
        assert_eq!(error.to_string(), "Too many attempts to log in. Try again in 841 seconds.");
        logins.attempt("bob", "10.0.0.1", NOW).expect("somebody else");
        logins.attempt("ada", "10.0.0.1", NOW.plus(15 * 60_000)).expect("the window is over");
    }

    #[test]
    fn failures_elsewhere_do_not_lock_the_owner_out() {
        let logins = logins();
        for source in 0..200 {
            for _ in 0..11 {
                let _ = logins.attempt("ada", &format!("10.0.0.{source}"), NOW);
            }
        }
        logins.attempt("ada", "192.0.2.1", NOW).expect("the owner, from where nobody failed");
    }

    #[test]
    fn where_somebody_logs_in_the_failures_of_others_do_not_count() {
        let logins = logins();
        logins.attempt("ada", "10.0.0.1", NOW).expect("the first");
        logins.succeeded("ada", "10.0.0.1", NOW);
        for user in 0..60 {
            let _ = logins.attempt(&format!("user{user}"), "10.0.0.1", NOW);
        }
        assert!(logins.attempt("bob", "10.0.0.1", NOW).is_err(), "the source has tried too much");
        logins.attempt("ada", "10.0.0.1", NOW.plus(60_000)).expect("known there");
        assert!(logins.attempt("ada", "10.0.0.2", NOW).is_ok());
        for _ in 0..9 {
            logins.attempt("ada", "10.0.0.1", NOW.plus(60_000)).expect("one of ten");
        }
        assert!(logins.attempt("ada", "10.0.0.1", NOW.plus(60_000)).is_err(), "their own failures count");
        let later = NOW.plus(31 * 24 * 3_600_000);
        for user in 0..50 {
            let _ = logins.attempt(&format!("user{user}"), "10.0.0.1", later);
        }
        assert!(logins.attempt("ada", "10.0.0.1", later).is_err(), "it was long ago");
    }

    #[test]
    fn no_account_and_source_read_like_others() {
        let logins = logins();
        assert_ne!(logins.places("ab", "c").0, logins.places("a", "bc").0);
        assert_ne!(logins.places("", "c").0, logins.places("", "c").1);
    }

    #[test]
    fn what_is_known_is_bounded() {
        let logins = logins();
        for number in 0..50_000 {
            logins.succeeded("ada", &format!("source{number}"), NOW.plus(number));
        }
        assert!(logins.locked(|limiter| limiter.known.len()) <= MOST_KNOWN);
        assert!(logins.locked(|limiter| limiter.known.len()) >= MOST_KNOWN / 2 - 1);
    }

    #[test]
    fn a_source_has_so_many_attempts_whoever_it_tries() {
        let logins = logins();
        for user in 0..50 {
            logins.attempt(&format!("user{user}"), "10.0.0.1", NOW).expect("one of fifty");
        }
        assert!(logins.attempt("ada", "10.0.0.1", NOW).is_err());
        assert!(logins.attempt("ada", "10.0.0.2", NOW).is_ok());
    }

    #[test]
    fn success_forgives_the_user_and_does_not_count_for_the_source() {
        let logins = logins();
        for _ in 0..200 {
            logins.attempt("ada", "10.0.0.1", NOW).expect("never too many");
            logins.succeeded("ada", "10.0.0.1", NOW);
        }
    }

    #[test]
    fn what_is_remembered_is_bounded() {
        let logins = logins();
        for number in 0..60_000 {
            let at = NOW.plus(number / 100);
            logins.attempt(&format!("user{number}"), &format!("source{number}"), at).expect("the first");
        }
        assert!(logins.locked(|limiter| limiter.failures.len()) <= MOST_REMEMBERED + 1);
    }

    #[test]
    fn who_may_not_try_any_more_is_not_forgotten_for_others() {
        let logins = logins();
        for _ in 0..10 {
            logins.attempt("ada", "10.0.0.1", NOW).expect("one of ten");
        }
        for number in 0..60_000 {
            let at = NOW.plus(1 + number / 100);
            logins.attempt(&format!("user{number}"), &format!("source{number}"), at).expect("the first");
        }
        assert!(logins.attempt("ada", "10.0.0.1", NOW.plus(1_000)).is_err());
    }

    #[test]
    fn a_long_name_is_remembered_in_as_little_as_a_short_one() {
        let logins = logins();
        let name = "x".repeat(1 << 20);
        for _ in 0..10 {
            logins.attempt(&name, "here", NOW).expect("one of ten");
        }
        assert!(logins.attempt(&name, "here", NOW).is_err());
        assert!(logins.attempt(&name[1..], "here", NOW).is_ok(), "another name");
        assert_eq!(size_of::<(AttemptKey, Window)>(), 32, "all that is kept of it");
    }
}
