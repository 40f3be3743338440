//! The error of a plugin call that fails in a way for which the protocol has no result code.

use formwork_model::{ErrorCode, Json};

/// An unexpected failure of a call. Unless a variant says otherwise, the call may have had an effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PluginError {
    /// The plugin cannot be reached. Nothing was sent, so the call certainly had no effect.
    #[error("the plugin `{namespace}` is not available: {reason}")]
    Unavailable {
        /// Which plugin.
        namespace: String,
        /// Why.
        reason: String,
    },
    /// The plugin died during the call, or it is unknown whether the call reached it.
    #[error("the plugin `{namespace}` is not available: {reason}")]
    Lost {
        /// Which plugin.
        namespace: String,
        /// Why.
        reason: String,
    },
    /// The plugin did not answer in time.
    #[error("the plugin `{namespace}` did not answer within {millis} ms")]
    Deadline {
        /// Which plugin.
        namespace: String,
        /// How long it had.
        millis: u64,
    },
    /// The plugin's response is invalid.
    #[error("the plugin `{namespace}` gave an answer that makes no sense: {reason}")]
    Nonsense {
        /// Which plugin.
        namespace: String,
        /// The problem with the answer.
        reason: String,
    },
    /// A failure that the plugin reports itself, for a call whose result type has no field for it.
    #[error("{message}")]
    Failed {
        /// The code to show a person.
        code: ErrorCode,
        /// The error message.
        message: String,
        /// Facts to show with it.
        meta: Json,
    },
    /// The caller has lost its lease (its lock on the stack), so nothing was done.
    #[error("the lease that the call was made under is no longer held")]
    Fenced,
}
