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
    /// Read access through the console, if one is open: the command asks for a link to it.
    Console,
    /// Read access, and the right to resume the operation that the command follows.
    Follow,
    /// Write access that resumes only the operations which the command has canceled, and only after it has.
    Cancel,
    /// Write access, though the command only saves a plan in a file. That is encrypted with the instance key, so a missing
    /// store is created; in one that exists, it needs no write.
    SavePlan,
    /// Write access.
    Write,
}

impl Need {
    /// Whether the command may create the store, and settle interrupted operations.
    pub(super) fn may_write(self) -> bool {
        matches!(self, Self::SavePlan | Self::Write)
    }

    /// Whether the command still runs if its project's state is out of reach.
    pub(super) fn is_optional(self) -> bool {
        matches!(self, Self::Nothing | Self::Check)
    }
}
