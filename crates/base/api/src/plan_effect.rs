//! The members with which a change describes itself. Like [`ChangeDetails`](crate::ChangeDetails), they are sent in the
//! object of a [`PlanChange`](crate::PlanChange).

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The effect of a change, as the server has judged it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChangeEffect {
    /// The action to show: `create`, `adopt`, `overwrite` (an adoption that changes the object), `update`, `replace`,
    /// `move`, `delete`, `forget`, `replace-cleanup`, `replace-retained`, `record` (only the state is brought up to date),
    /// `read` (a data source is read during the apply) or `no-op`. A newer server may have others.
    #[schema(value_type = String)]
    pub shown_action: ShownAction,
    /// Whether data can be lost: the object, or one of its `inner_changes`, is deleted, replaced, overwritten by an
    /// adoption, or dropped from the state.
    pub destroys: bool,
    /// The resource's deletion policy, if the change sets another: `protect`, `retain` or `delete`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_deletion_policy: Option<String>,
}

impl ChangeEffect {
    /// The effect of a change that keeps the deletion policy.
    pub fn new(shown_action: ShownAction, destroys: bool) -> Self {
        Self { shown_action, destroys, new_deletion_policy: None }
    }
}

/// The action that a client shows for a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum ShownAction {
    /// An object is created.
    Create,
    /// An existing object is imported as it is.
    Adopt,
    /// An existing object is imported and changed. No record has the values that it loses.
    Overwrite,
    /// The object is changed in place, or a setting of the resource changes.
    Update,
    /// A new object takes the place of the old one.
    Replace,
    /// The resource gets another stack, label or target in the state.
    Move,
    /// The object is deleted.
    Delete,
    /// The resource leaves the state, and its object stays.
    Forget,
    /// An object that an earlier operation replaced is deleted.
    ReplaceCleanup,
    /// An object that an earlier operation replaced leaves the state.
    ReplaceRetained,
    /// The object is already as declared, and the state records that.
    Record,
    /// Nothing is done.
    #[default]
    NoOp,
    /// An action of a newer server.
    Other(String),
    /// A data source is read during the apply.
    Read,
}

impl ShownAction {
    const KNOWN: [Self; 13] = [
        Self::Create,
        Self::Adopt,
        Self::Overwrite,
        Self::Update,
        Self::Replace,
        Self::Move,
        Self::Delete,
        Self::Forget,
        Self::ReplaceCleanup,
        Self::ReplaceRetained,
        Self::Record,
        Self::Read,
        Self::NoOp,
    ];

    /// The action's name on the wire.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Create => "create",
            Self::Adopt => "adopt",
            Self::Overwrite => "overwrite",
            Self::Update => "update",
            Self::Replace => "replace",
            Self::Move => "move",
            Self::Delete => "delete",
            Self::Forget => "forget",
            Self::ReplaceCleanup => "replace-cleanup",
            Self::ReplaceRetained => "replace-retained",
            Self::Record => "record",
            Self::Read => "read",
            Self::NoOp => "no-op",
            Self::Other(name) => name,
        }
    }

    /// Whether the object and the resource's settings stay as they are.
    pub fn is_unchanged(&self) -> bool {
        matches!(self, Self::Record | Self::Read | Self::NoOp)
    }
}

impl From<&str> for ShownAction {
    fn from(name: &str) -> Self {
        let known = Self::KNOWN.into_iter().find(|action| action.as_str() == name);
        known.unwrap_or_else(|| Self::Other(name.to_owned()))
    }
}

impl From<String> for ShownAction {
    fn from(name: String) -> Self {
        name.as_str().into()
    }
}

impl From<ShownAction> for String {
    fn from(action: ShownAction) -> Self {
        action.as_str().to_owned()
    }
}
