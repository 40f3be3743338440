//! The access to the store that a session needs.

/// What a command needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// No store at all: it only checks.
    Nothing,
    /// What is stored, unchanged: on no store it creates none.
    Read,
    /// What is stored, and that operations go on whose process is dead.
    Follow,
    /// To change something.
    Write,
}

impl Need {
    /// Whether a process that serves itself for this takes over what a dead one left unfinished.
    pub(super) fn recovers(self) -> bool {
        matches!(self, Self::Follow | Self::Write)
    }
}
