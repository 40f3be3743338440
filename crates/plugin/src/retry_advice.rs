//! A failed result's advice on repeating its call.

use crate::ProgressResult;
use formwork_model::{Failure, Json};
use std::time::Duration;

/// Each method sets one member of [`failure_meta`](Self::failure_meta). They count only with `THROTTLING`,
/// `SERVICE_UNAVAILABLE` or `NOT_STABILIZED`.
impl ProgressResult {
    /// Asks for a pause of at least this long before the next attempt, as `Retry-After` does. The maximum is ten minutes.
    #[must_use]
    pub fn with_retry_after(self, pause: Duration) -> Self {
        // Round up to whole seconds.
        let seconds = pause.as_secs().saturating_add(u64::from(pause.subsec_nanos() > 0));
        self.with_meta(Failure::RETRY_AFTER, seconds.into())
    }

    /// Allows this many attempts while the call fails in this way, if the type's limit is lower. The maximum is 100.
    /// Sixteen attempts take between 90 seconds and three minutes. Use it with [`without_effect`](Self::without_effect).
    #[must_use]
    pub fn with_max_attempts(self, attempts: u32) -> Self {
        self.with_meta(Failure::MAX_ATTEMPTS, attempts.into())
    }

    /// Promises that the call is over and changed nothing, so that it can be sent again. In the result of a poll, this
    /// concerns the polled call. The result must have no native id.
    #[must_use]
    pub fn without_effect(self) -> Self {
        self.with_meta(Failure::NO_EFFECT, true.into())
    }

    /// Sets one member of `failure_meta`, and keeps the others.
    fn with_meta(mut self, name: &str, value: Json) -> Self {
        let mut members = self.failure_meta.as_ref().and_then(Json::as_object).cloned().unwrap_or_default();
        members.insert(name.to_owned(), value);
        self.failure_meta = Some(members.into());
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Operation, OperationErrorCode};

    #[test]
    fn advice_joins_the_other_details_and_rounds_a_pause_up() {
        let mut result = ProgressResult::failure(Operation::Create, OperationErrorCode::Throttling, "busy");
        result.failure_meta = Some(serde_json::json!({ "quota": "cpu" }));
        let advised =
            result.with_retry_after(Duration::from_millis(1_500)).with_max_attempts(9).without_effect();
        let expected = serde_json::json!({ "quota": "cpu", "retry_after_seconds": 2, "max_attempts": 9, "no_effect": true });
        assert_eq!(advised.failure_meta, Some(expected));
    }
}
