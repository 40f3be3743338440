//! Takes back a change of a generator's settings. That writes its value again, and so needs all of its users to follow.
//!
//! A restore returns the earlier value, since the apply has failed to retire it. A rollback draws a new one.

use super::Undoer;
use super::change::{Change, Changes, UndoAction};
use crate::planning::generators::settings_differ;
use formwork_core_model::RowId;
use formwork_core_model::generator::is_generator;
use formwork_deploy::shared::secrets::kept_secrecy::sent;
use formwork_deploy::shared::secrets::users::with_users;
use formwork_services::error::ControlError;

impl Undoer<'_> {
    /// Lets the generators return whose users are all in the undo. If there are any, returns the changes as they were, to go on with
    /// in case a user cannot follow.
    pub(super) async fn return_generators(
        &self,
        changes: &mut Changes,
    ) -> Result<Option<Changes>, ControlError> {
        let generators = changes.values().filter(|change| has_other_settings(change));
        let generators: Vec<RowId> = generators.map(|change| change.now.id.clone()).collect();
        let mut unreturned = None;
        for generator in generators {
            let with_users = with_users(&self.planner.services, self.project, [generator].into()).await?;
            if !with_users.keys().all(|id| changes.get(id).is_some_and(can_follow)) {
                continue;
            }
            unreturned.get_or_insert_with(|| changes.clone());
            for (_, change) in changes.iter_mut().filter(|(id, _)| with_users.contains_key(*id)) {
                change.follows_generator = true;
                change.applied.generator = None;
                change.applied.unreached.clear();
                if change.intended == UndoAction::Unchanged {
                    change.intended = UndoAction::Return;
                }
            }
        }
        Ok(unreturned)
    }
}

/// Fails if the users of a generator that returns would no longer agree on its value.
pub(super) fn check_all_follow(changes: &Changes) -> Result<(), ControlError> {
    if changes.values().filter(|change| change.follows_generator).all(can_follow) {
        return Ok(());
    }
    Err(ControlError::validation("A generator cannot return, since one of its users stays."))
}

fn can_follow(change: &Change) -> bool {
    !change.is_staying()
        && change.intended != UndoAction::Release
        && change.kept.replacement.is_none()
        && change.kept.refused.is_empty()
}

fn has_other_settings(change: &Change) -> bool {
    let (Some(earlier), Some(present)) = (change.earlier(), sent(&change.now)) else { return false };
    is_generator(&change.now.type_name)
        && change.intended == UndoAction::Return
        && settings_differ(&change.now.type_name, &earlier.sent.masked(), &present.masked())
}
