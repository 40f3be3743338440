//! State edits that rewrite objects: an object of a group is removed, or moves into, out of or between groups.
//!
//! Each row that such an edit concerns has one step with [`Action::Edit`]. The row's new object is prepared with the plan,
//! and travels among the operation's secrets. All steps of one edit end in one commit.

use crate::{Action, Row, Step};
use serde::{Deserialize, Serialize};

/// The part that a row has in a state edit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EditRole {
    /// The group drops objects, or gives them other addresses.
    Changes,
    /// The group gives objects to another row.
    Gives,
    /// The resource gives its object to a group, and leaves the state.
    Leaves,
    /// The row gets objects from another.
    Receives(Box<EditSource>),
    /// The row referred to the one that leaves, and refers to the one that receives instead.
    Follows,
}

/// The origin of the objects that a row receives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditSource {
    /// The name of their stack, if it is another.
    pub stack: Option<String>,
    /// The label of their resource, followed by their address if that is a group.
    pub name: String,
}

impl Step {
    /// The part that its row has in a state edit, if it is the step of one.
    pub fn edit_role(&self) -> Option<&EditRole> {
        if let Action::Edit { role } = &self.action { Some(role) } else { None }
    }

    /// The origin of the objects that its row receives in a state edit.
    pub fn edit_source(&self) -> Option<&EditSource> {
        if let Some(EditRole::Receives(source)) = self.edit_role() { Some(&**source) } else { None }
    }
}

impl Row {
    /// Whether a state edit has guessed its target, references or settings, and no declaration was recorded since.
    pub fn is_provisional(&self) -> bool {
        self.metadata.is_provisional
    }

    /// Makes it [provisional](Self::is_provisional).
    pub fn mark_provisional(&mut self) {
        self.metadata.is_provisional = true;
    }
}
