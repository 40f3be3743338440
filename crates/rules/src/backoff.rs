//! Delays between attempts.

use std::time::Duration;

/// The number of doublings that takes one nanosecond beyond [`Duration::MAX`].
const MAX_DOUBLINGS: u32 = 94;

/// A delay that doubles with each retry, up to a maximum. Jitter is left to the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    /// The delay before the first retry.
    pub first: Duration,
    /// The longest delay. It also limits the first.
    pub max: Duration,
}

impl Backoff {
    /// Creates a back-off from its first and its longest delay, in milliseconds.
    pub const fn from_millis(first: u64, max: u64) -> Self {
        Self { first: Duration::from_millis(first), max: Duration::from_millis(max) }
    }

    /// Returns the delay after this many doublings: `first` for 0, twice that for 1, and so on. It never overflows.
    pub fn delay(self, doublings: u32) -> Duration {
        (0..doublings.min(MAX_DOUBLINGS)).fold(self.first, |delay, _| delay.saturating_mul(2)).min(self.max)
    }

    /// Returns [`delay`](Self::delay) in whole milliseconds.
    pub fn delay_millis(self, doublings: u32) -> u64 {
        u64::try_from(self.delay(doublings).as_millis()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_doubles_up_to_the_maximum() {
        let backoff = Backoff::from_millis(100, 500);
        assert_eq!(
            [0, 1, 2, 3, 4].map(|doublings| backoff.delay_millis(doublings)),
            [100, 200, 400, 500, 500]
        );
    }

    #[test]
    fn the_maximum_limits_the_first_delay() {
        assert_eq!(Backoff::from_millis(100, 30).delay_millis(0), 30);
    }

    #[test]
    fn no_number_of_doublings_overflows() {
        for doublings in [31, 32, 63, 64, 128, u32::MAX] {
            assert_eq!(Backoff::from_millis(500, 8_000).delay_millis(doublings), 8_000);
            assert_eq!(Backoff::from_millis(0, 8_000).delay_millis(doublings), 0);
        }
        let widest = Backoff { first: Duration::from_nanos(1), max: Duration::MAX };
        assert_eq!(widest.delay(40), Duration::from_nanos(1 << 40));
        assert_eq!(widest.delay(u32::MAX), Duration::MAX);
        assert_eq!(widest.delay_millis(u32::MAX), u64::MAX);
    }
}
