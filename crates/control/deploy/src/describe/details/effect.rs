//! Decides, for every client, which action a change shows and whether it can lose data.

use super::{ChangeDetails, DELETION_POLICY, InnerChange, checkout};
use crate::terraform::steps::only_edits_code;
use formwork_api::ShownAction;
use formwork_core_model::group::InnerAction;
use formwork_core_model::{Action, DeletionPolicy, Plan, Step};
use serde::Deserialize as _;

/// The action of the change that begins with `step`. The details must be complete.
pub(crate) fn shown_action(plan: &Plan, step: &Step, details: &ChangeDetails) -> ShownAction {
    match step.action {
        _ if step.recreates_lost() => ShownAction::Replace,
        Action::Create => ShownAction::Create,
        Action::Adopt { .. } if details.properties.as_ref().is_some_and(Vec::is_empty) => ShownAction::Adopt,
        Action::Adopt { .. } => ShownAction::Overwrite,
        Action::Rename { .. } | Action::Edit { .. } if !details.moved_from.is_empty() => ShownAction::Move,
        Action::Update if checkout::is_only_change(step, details) => ShownAction::Record,
        Action::Update if only_edits_code(step) && only_reads(details) => ShownAction::Record,
        Action::Update | Action::Rename { .. } | Action::Edit { .. } => ShownAction::Update,
        Action::Record if !details.settings.is_empty() => ShownAction::Update,
        // A data source has no object of its own, so storing or dropping its values changes nothing.
        Action::Record | Action::Forget if plan.is_data_source(&step.type_name) => ShownAction::NoOp,
        Action::Record => ShownAction::Record,
        Action::Forget => ShownAction::Forget,
        Action::Replace => ShownAction::Replace,
        Action::Delete { .. } => ShownAction::Delete,
        Action::Cleanup { .. } if step.deletion_policy == DeletionPolicy::Retain => {
            ShownAction::ReplaceRetained
        }
        Action::Cleanup { .. } => ShownAction::ReplaceCleanup,
        Action::Read => ShownAction::Read,
        Action::Resolve | Action::NoOp => ShownAction::NoOp,
    }
}

/// Whether data can be lost. An overwrite counts, since no rollback can restore values that the state never had. So
/// does leaving the state, which may have the only copy of a generated secret.
fn is_destructive(action: &ShownAction) -> bool {
    match action {
        ShownAction::Replace
        | ShownAction::Delete
        | ShownAction::ReplaceCleanup
        | ShownAction::Overwrite
        | ShownAction::Forget
        | ShownAction::ReplaceRetained
        | ShownAction::Other(_) => true,
        ShownAction::Create
        | ShownAction::Adopt
        | ShownAction::Update
        | ShownAction::Move
        | ShownAction::Record
        | ShownAction::Read
        | ShownAction::NoOp => false,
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
        is_destructive(&self.shown_action) || self.inner_changes.iter().any(InnerChange::destroys)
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
