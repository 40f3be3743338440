//! The access to the store that a session needs.

/// The access to the store that a command needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// No store: the command only validates.
    Nothing,
    /// Read access if the project's state can be reached, and otherwise none: the command only checks a forma.
    Check,
    /// Read access. A missing store is not created.
    Read,
    /// Read access, and the recovery of operations whose process has died.
    Follow,
    /// Write access that resumes only the operations which the command has canceled, and only after it has.
    Cancel,
    /// Write access.
    Write,
}

impl Need {
    /// Whether the command still runs if its project's state is out of reach.
    pub(super) fn is_optional(self) -> bool {
        matches!(self, Self::Nothing | Self::Check)
    }

    /// Whether a process that becomes the server for this need recovers all interrupted operations.
    pub(super) fn recovers(self) -> bool {
        matches!(self, Self::Follow | Self::Write)
    }

    /// Whether the command's work may depend on an interrupted operation being resumed.
    pub(super) fn awaits_recovery(self) -> bool {
        self.recovers() || self == Self::Cancel
    }
}
