//! Decides, for every client, which action a change shows and whether it can lose data.

use super::{ChangeDetails, DELETION_POLICY, InnerChange, checkout};
use crate::terraform::steps::only_edits_code;
use formwork_core_model::group::InnerAction;
use formwork_core_model::{Action, DeletionPolicy, Plan, Step};
use serde::Deserialize as _;

/// The action that clients show for a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ShownAction {
    /// An object is created.
    Create,
    /// An existing object is imported as it is.
    Adopt,
    /// An existing object is imported and changed.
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
    /// A data source is read during the apply.
    Read,
    /// Nothing is done.
    #[default]
    NoOp,
}

impl ShownAction {
    /// The action of the change that begins with `step`. The details must be complete.
    pub(crate) fn from_step(plan: &Plan, step: &Step, details: &ChangeDetails) -> Self {
        match step.action {
            _ if step.recreates_lost() => Self::Replace,
            Action::Create => Self::Create,
            Action::Adopt { .. } if details.properties.as_ref().is_some_and(Vec::is_empty) => Self::Adopt,
            Action::Adopt { .. } => Self::Overwrite,
            Action::Rename { .. } | Action::Edit { .. } if !details.moved_from.is_empty() => Self::Move,
            Action::Update if checkout::is_only_change(step, details) => Self::Record,
            Action::Update if only_edits_code(step) && only_reads(details) => Self::Record,
            Action::Update | Action::Rename { .. } | Action::Edit { .. } => Self::Update,
            Action::Record if !details.settings.is_empty() => Self::Update,
            // A data source has no object of its own, so storing or dropping its values changes nothing.
            Action::Record | Action::Forget if plan.is_data_source(&step.type_name) => Self::NoOp,
            Action::Record => Self::Record,
            Action::Forget => Self::Forget,
            Action::Replace => Self::Replace,
            Action::Delete { .. } => Self::Delete,
            Action::Cleanup { .. } if step.deletion_policy == DeletionPolicy::Retain => Self::ReplaceRetained,
            Action::Cleanup { .. } => Self::ReplaceCleanup,
            Action::Read => Self::Read,
            Action::Resolve | Action::NoOp => Self::NoOp,
        }
    }

    /// Whether the object and the resource's settings stay as they are.
    pub fn is_unchanged(self) -> bool {
        matches!(self, Self::Record | Self::Read | Self::NoOp)
    }

    /// Whether data can be lost. An overwrite counts, since no rollback can restore values that the state never had. So
    /// does leaving the state, which may have the only copy of a generated secret.
    fn destroys(self) -> bool {
        match self {
            Self::Replace
            | Self::Delete
            | Self::ReplaceCleanup
            | Self::Overwrite
            | Self::Forget
            | Self::ReplaceRetained => true,
            Self::Create
            | Self::Adopt
            | Self::Update
            | Self::Move
            | Self::Record
            | Self::Read
            | Self::NoOp => false,
        }
    }
}

impl InnerChange {
    /// Whether the object is deleted, replaced, overwritten by an import or dropped from the state.
    pub fn destroys(&self) -> bool {
        if self.action == InnerAction::Adopt {
            return !self.properties.is_empty();
        }
        !matches!(
            self.action,
            InnerAction::Create
                | InnerAction::Update
                | InnerAction::Move
                | InnerAction::Invoke
                | InnerAction::Read
        )
    }
}

impl ChangeDetails {
    /// Whether the change can lose data, in its own object or in one of a module.
    pub fn destroys(&self) -> bool {
        self.shown_action.destroys() || self.inner_changes.iter().any(InnerChange::destroys)
    }

    /// The resource's deletion policy, if the change sets another.
    pub fn new_deletion_policy(&self) -> Option<DeletionPolicy> {
        let setting = self.settings.iter().find(|setting| &*setting.name == DELETION_POLICY)?;
        DeletionPolicy::deserialize(setting.after.as_ref()?.as_plain()?).ok()
    }
}

/// Whether a step changes no setting and no inner object. The data source of a `check` block is read in every run.
fn only_reads(details: &ChangeDetails) -> bool {
    details.settings.is_empty() && details.inner_changes.iter().all(|inner| inner.action == InnerAction::Read)
}
