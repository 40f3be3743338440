//! The access to the store that a session needs.

/// The access to the store that a command needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// No store: the command only validates.
    Nothing,
    /// Read access. A missing store is not created.
    Read,
    /// Read access, and the recovery of operations whose process has died.
    Follow,
    /// Write access.
    Write,
}

impl Need {
    /// Whether a process that becomes the server for this need recovers interrupted operations.
    pub(super) fn recovers(self) -> bool {
        matches!(self, Self::Follow | Self::Write)
    }
}
