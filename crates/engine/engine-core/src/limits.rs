//! The limits of an operation.

use serde::{Deserialize, Serialize};

/// The limits of an operation. All times are in milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// The number of step permits for steps in progress. The driver adds more as targets take more writes.
    pub concurrency: usize,
    /// How many attempts one call gets.
    pub attempts: u32,
    /// The pause before the second attempt; it doubles from then on.
    pub backoff_millis: u64,
    /// The longest pause, between attempts and between polls.
    pub backoff_most_millis: u64,
    /// The shortest pause between polls of an unfinished call.
    pub poll_millis: u64,
    /// The longest time for which an unfinished call is polled.
    pub poll_most_millis: u64,
    /// The most lookups for one unknown outcome.
    pub lookups: u32,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            concurrency: 64,
            attempts: 6,
            backoff_millis: 200,
            backoff_most_millis: 20_000,
            poll_millis: 500,
            poll_most_millis: 30 * 60_000,
            lookups: 3,
        }
    }
}

/// The limits that a plugin sets for one type. `None` leaves the operation's [`Limits`] in force.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TypeLimits {
    /// How many attempts one call gets.
    pub attempts: Option<u32>,
    /// How long an unfinished call is polled, in milliseconds.
    pub poll_millis: Option<u64>,
    /// How long a call can still take effect after it was interrupted, in milliseconds.
    pub orphan_millis: Option<u64>,
}
