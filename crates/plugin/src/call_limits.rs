//! Per-type bounds on retries, polls and recovery.

/// The bounds that a plugin sets on the calls of one type. `None` selects Formwork's default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CallLimits {
    /// How many times a call is attempted while it fails with a retriable code. The default is 6, the maximum 100.
    pub max_attempts: Option<u32>,
    /// How long a call that answered `IN_PROGRESS` is polled, in milliseconds. The default is 30 minutes, the maximum
    /// 7 days.
    pub poll_limit_millis: Option<u64>,
    /// How long a call can still take effect after it was cut off, in milliseconds: after Formwork or the plugin died,
    /// or after the plugin reported an unknown outcome. Recovery waits this long before it looks at the provider. By
    /// default it waits until the call's deadline.
    pub orphan_millis: Option<u64>,
}

impl CallLimits {
    /// Sets [`max_attempts`](Self::max_attempts).
    #[must_use]
    pub fn with_max_attempts(self, attempts: u32) -> Self {
        Self { max_attempts: Some(attempts), ..self }
    }

    /// Sets [`poll_limit_millis`](Self::poll_limit_millis).
    #[must_use]
    pub fn with_poll_limit_millis(self, millis: u64) -> Self {
        Self { poll_limit_millis: Some(millis), ..self }
    }

    /// Sets [`orphan_millis`](Self::orphan_millis).
    #[must_use]
    pub fn with_orphan_millis(self, millis: u64) -> Self {
        Self { orphan_millis: Some(millis), ..self }
    }
}

#[cfg(feature = "wire")]
impl From<CallLimits> for crate::wire::pb::CallLimits {
    fn from(CallLimits { max_attempts, poll_limit_millis, orphan_millis }: CallLimits) -> Self {
        Self { max_attempts, poll_limit_millis, orphan_millis }
    }
}

#[cfg(feature = "wire")]
impl From<crate::wire::pb::CallLimits> for CallLimits {
    fn from(message: crate::wire::pb::CallLimits) -> Self {
        let crate::wire::pb::CallLimits { max_attempts, poll_limit_millis, orphan_millis } = message;
        Self { max_attempts, poll_limit_millis, orphan_millis }
    }
}
