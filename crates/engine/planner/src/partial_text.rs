//! Strings of which a plan knows only parts. They are for display alone, so they are kept beside the plan and its hash.

use formwork_core_model::{Path, RowRef};
use serde::{Deserialize, Serialize};

/// A string that is unknown or secret as a whole, with the parts of it that may be shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartialText {
    /// The row of the resource.
    pub row: RowRef,
    /// Its place among the resource's properties.
    pub path: Path,
    /// Its parts, in order.
    pub parts: Vec<TextPart>,
}

/// A part of a [`PartialText`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TextPart {
    /// Text that is known and not secret.
    Text(String),
    /// A value that is known only during the apply, by the reference or the expression that gives it.
    Unknown(String),
    /// A secret, by the reference that gives it; empty if it is given directly.
    Secret(String),
}
