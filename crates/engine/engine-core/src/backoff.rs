//! How long to wait before trying again: doubling, bounded, with jitter from the operation's seed.

use crate::Limits;
use crate::durable_state::TrackKey;
use formwork_rules::Backoff;

/// The duration from which a call counts as held by its plugin, in milliseconds.
pub(crate) const HELD_MILLIS: u64 = 1_000;

/// The pause before the next attempt, in milliseconds: between half of the doubled pause and all
/// of it. The same seed, step and attempt give the same pause.
pub(crate) fn pause(limits: &Limits, seed: u64, key: TrackKey, failures: u32) -> u64 {
    let backoff = Backoff::from_millis(limits.backoff_millis, limits.backoff_most_millis);
    let whole = backoff.delay_millis(failures.min(32));
    let half = whole / 2;
    // Step, direction and failure count occupy separate bits, so that each combination has its own jitter.
    let place = (u64::from(key.step.0) << 33) | (u64::from(key.undo) << 32) | u64::from(failures);
    half + scramble(seed ^ scramble(place)) % (whole - half + 1)
}

/// The pause before the next poll of a call that has run for `elapsed` milliseconds. A quarter of that time keeps the
/// number of polls low, and delays the result by a quarter at most.
pub(crate) fn poll_pause(limits: &Limits, elapsed: u64) -> u64 {
    (elapsed / 4).min(limits.backoff_most_millis).max(limits.poll_millis)
}

/// SplitMix64's finaliser: spreads neighbouring numbers over the whole range.
fn scramble(number: u64) -> u64 {
    let mut mixed = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}
