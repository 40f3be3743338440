//! The identity of the resource that a finding is about. A label is not enough, since other stacks and types may have it too.

use crate::{Label, Path, RowId, RowRef, Segment, StackId, Step, TypeName};

/// The first key in the path of a declaration that was rebuilt from a row.
const ROWS: &str = "rows";

/// The resource that a finding is about. It stays in the process that found it: it is neither stored nor sent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A resource that has a row.
    Row(RowId),
    /// A resource that the plan gives a new row.
    New(StackId, TypeName, Label),
}

impl Subject {
    /// The resource of a step.
    pub fn of(step: &Step) -> Self {
        match &step.row {
            RowRef::Existing(row) => Self::Row(row.clone()),
            RowRef::New(_) => Self::New(step.stack.clone(), step.type_name.clone(), step.label.clone()),
        }
    }

    /// The path of a declaration that is rebuilt from a row, and so has no place in a source.
    pub fn rebuilt_path(row: &RowId) -> Path {
        Path::of([ROWS, row.as_str()])
    }

    /// The resource whose [rebuilt declaration](Self::rebuilt_path) contains a path, if one does.
    pub fn at(path: &Path) -> Option<Self> {
        match path.segments() {
            [Segment::Key(first), Segment::Key(row), ..] if &**first == ROWS => {
                Some(Self::Row(RowId::from(&**row)))
            }
            _ => None,
        }
    }
}
