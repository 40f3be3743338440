//! The members of a failure's `meta` with which a plugin advises on repeating the failed call.

use crate::{Failure, Json};

impl Failure {
    /// The shortest pause before the next attempt, in seconds.
    pub const RETRY_AFTER: &'static str = "retry_after_seconds";

    /// The number of attempts that a call gets while it fails in this way.
    pub const MAX_ATTEMPTS: &'static str = "max_attempts";

    /// Whether the call is over and changed nothing.
    pub const NO_EFFECT: &'static str = "no_effect";

    /// The pause that the failure asks for, in milliseconds, limited to ten minutes; 0 if it asks for none.
    pub fn asked_pause_millis(&self) -> u64 {
        self.advice(Self::RETRY_AFTER).and_then(Json::as_u64).unwrap_or(0).min(600) * 1_000
    }

    /// The number of attempts that the failure asks for, limited to 100; 0 if it asks for none.
    pub fn asked_attempts(&self) -> u32 {
        let asked = self.advice(Self::MAX_ATTEMPTS).and_then(Json::as_u64).unwrap_or(0);
        u32::try_from(asked).unwrap_or(u32::MAX).min(100)
    }

    /// Whether the plugin promises that the call is over and changed nothing.
    pub fn had_no_effect(&self) -> bool {
        self.advice(Self::NO_EFFECT).and_then(Json::as_bool).unwrap_or(false)
    }

    /// The member of the failure's `meta` with this name.
    fn advice(&self, name: &str) -> Option<&Json> {
        self.meta.as_ref()?.get(name)
    }
}
