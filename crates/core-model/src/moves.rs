//! Moves: a row changes its stack or target, and its object stays as it is.
//!
//! A move is a step with [`Action::Rename`] whose patch names the old stack or target. The step's own stack, label and
//! target are the new ones.

use crate::{Action, Patch, PatchOp, Path, Planned, Step, Stored};

const STACK: &str = "stack";
const TARGET: &str = "target";

/// Where a moved row comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MoveSource<'a> {
    /// The name of the old stack, if the stack changes.
    pub stack: Option<&'a str>,
    /// The name of the old target, if the target changes.
    pub target: Option<&'a str>,
}

impl Patch {
    /// The patch of a move, from the old and new names of the stack and of the target.
    pub fn of_move(stack: (&str, &str), target: (&str, &str)) -> Self {
        let changed = [(STACK, stack), (TARGET, target)].into_iter().filter(|(_, (old, new))| old != new);
        let operation = |(key, (old, new)): (&str, (&str, &str))| PatchOp {
            path: Path::of([key]),
            before: Some(Stored::Plain(old.into())),
            after: Some(Planned::Plain(new.into())),
            drift: false,
            immutable: false,
            place: None,
        };
        Self::Final(changed.map(operation).collect())
    }
}

impl Step {
    /// Where the row comes from, if this step moves it to another stack or target.
    pub fn move_source(&self) -> Option<MoveSource<'_>> {
        let (Action::Rename { .. }, Patch::Final(patch)) = (&self.action, &self.patch) else { return None };
        let old = |key: &str| {
            let operation = patch.iter().find(|operation| operation.path == Path::of([key]))?;
            operation.before.as_ref()?.as_plain()?.as_str()
        };
        Some(MoveSource { stack: old(STACK), target: old(TARGET) })
    }
}
