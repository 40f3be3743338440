//! The log of a module's run: the objects that it works on, the output of its scripts, and its warnings.
//!
//! The plugin returns new lines with each answer. Each becomes the note of a `waiting` event, which begins with its kind.

use crate::group::is_module_call;
use crate::{Event, EventStatus};
use serde::{Deserialize, Serialize};

/// The subject of a line of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogKind {
    /// An action on an object has begun. The text is `ACTION ADDRESS`.
    Began,
    /// Such an action has succeeded.
    Done,
    /// Such an action has failed.
    Failed,
    /// A script has printed a line. The text is `ADDRESS: LINE`.
    Output,
    /// One of the last lines of a script that has failed, in the same form.
    LastOutput,
    /// A warning, such as a failed check.
    Warning,
}

impl LogKind {
    const ALL: [Self; 6] =
        [Self::Began, Self::Done, Self::Failed, Self::Output, Self::LastOutput, Self::Warning];

    fn prefix(self) -> &'static str {
        match self {
            Self::Began => "began: ",
            Self::Done => "done: ",
            Self::Failed => "failed: ",
            Self::Output => "output: ",
            Self::LastOutput => "last output: ",
            Self::Warning => "warning: ",
        }
    }

    /// Whether the text may have any value that the module's code can read.
    pub fn may_have_values(self) -> bool {
        matches!(self, Self::Output | Self::LastOutput | Self::Warning)
    }
}

/// One line of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogLine {
    /// Its subject.
    pub kind: LogKind,
    /// Its text; empty if the caller may not see it.
    pub text: String,
}

impl LogLine {
    /// A line of this kind.
    pub fn new(kind: LogKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into() }
    }

    /// The line as an event's note.
    pub fn to_note(&self) -> String {
        format!("{}{}", self.kind.prefix(), self.text)
    }

    /// The line in the note of a module call's `waiting` event; `None` for any other note.
    pub fn from_note(note: &str) -> Option<Self> {
        LogKind::ALL.into_iter().find_map(|kind| Some(Self::new(kind, note.strip_prefix(kind.prefix())?)))
    }

    /// The line that an event carries, if it has one.
    pub fn of_event(event: &Event) -> Option<Self> {
        if event.status != EventStatus::Waiting || !is_module_call(&event.subject.as_ref()?.type_name) {
            return None;
        }
        Self::from_note(event.note.as_deref()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_cannot_print_a_line_of_another_kind() {
        for kind in LogKind::ALL {
            let line = LogLine::new(kind, "done: create a_b.c");
            assert_eq!(LogLine::from_note(&line.to_note()), Some(line));
        }
        assert_eq!(LogLine::from_note("in progress at the provider"), None);
    }
}
