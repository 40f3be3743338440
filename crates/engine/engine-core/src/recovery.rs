//! The circumstances in which an operation is resumed.

use crate::durable_state::TrackKey;
use crate::progress::Progress;
use crate::wind_down::WindDown;
use formwork_core_model::Timestamp;

/// The facts about an interruption that the journal does not have. The driver supplies them after a replay.
#[derive(Debug, Default)]
pub(crate) struct Recovery {
    /// Whether the process that ran the operation before this one is known to be dead.
    pub(crate) caller_died: bool,
    /// Whether that process may still be running, and so may its calls.
    pub(crate) caller_may_live: bool,
    /// Whether the operation comes from a backup, and so may only read.
    pub(crate) restored: bool,
    /// Set if it only settles its calls.
    pub(crate) wind_down: Option<WindDown>,
}

impl Recovery {
    /// If the operation's previous process may only be stalled, and its call may still start: the time after which that
    /// call cannot take effect. The step waits until then even if it could repeat the call, because a late delete could
    /// hit the replacement object.
    pub(crate) fn stray_call_ends(
        &self,
        progress: &Progress,
        now: Timestamp,
        key: TrackKey,
    ) -> Option<Timestamp> {
        let settle = progress.settle_millis(key);
        let intent = progress.intent(key).filter(|intent| self.caller_may_live && now < intent.not_after)?;
        Some(intent.not_after.plus(settle))
    }
}
