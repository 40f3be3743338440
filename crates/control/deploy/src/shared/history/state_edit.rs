//! The commands that edit the state, as the history names them.

/// A command that changes only the state. Its operation's first event has its name as the note, for the history.
#[derive(Clone, Copy, Debug)]
pub enum StateEdit {
    Move,
    Remove,
}

impl StateEdit {
    pub const ALL: [Self; 2] = [Self::Move, Self::Remove];

    pub fn command(self) -> &'static str {
        match self {
            Self::Move => "state mv",
            Self::Remove => "state rm",
        }
    }
}
