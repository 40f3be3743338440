//! Tells the gaps that Formwork itself has left in a covering object from drift.
//!
//! A grant on all tables lacks a table that another stack, a patch or a failed apply has added since it was written.

use crate::deploy::history::Subject;
use crate::deploy::locate::scopes::is_target_named;
use crate::deploy::{Assessor, PreparedPlan, ResourceDrift};
use crate::{ControlError, DriftChange, DriftFound};
use formwork_core_model::{Json, OperationStatus, Path, Row, is_target_stack};
use formwork_planner::stored_text;

impl Assessor {
    /// Whether a row's object only lacks something, and Formwork has since created an object that it should cover.
    pub(super) async fn is_own_gap(
        &self,
        prepared: &PreparedPlan,
        row: &Row,
        drift: &ResourceDrift,
    ) -> Result<bool, ControlError> {
        let hints = self.catalog.hints().coverage(&row.type_name);
        let Some(object) = &row.current else { return Ok(false) };
        if hints.is_empty() || !only_lacks(&drift.found) {
            return Ok(false);
        }
        let Some(written) = self.last_written(row).await? else { return Ok(false) };
        let name = object.target.name.as_str();
        let shared =
            prepared.rows.iter().find(|other| is_target_stack(&other.stack) && is_target_named(other, name));
        let neighbours = match shared {
            Some(target) => self.locator.rows_at(&prepared.plan.project, target).await?,
            None => prepared.rows.clone(),
        };
        for neighbour in &neighbours {
            let Some(other) = &neighbour.current else { continue };
            let is_covered = other.target.name == object.target.name
                && hints.iter().any(|hint| {
                    let own = |path: &Path| stored_text(&object.sent, path);
                    hint.may_cover(&own, &other.type_name, &|path| stored_text(&other.sent, path))
                });
            if !is_covered {
                continue;
            }
            let created = self.reader.history(&Subject::Created(&neighbour.id).key(), None, 1).await?;
            if created.first().is_some_and(|entry| entry.number > written) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The number of the last operation after which a row's object is known to have covered everything.
    async fn last_written(&self, row: &Row) -> Result<Option<u64>, ControlError> {
        let mut last = None;
        for key in [Subject::Created(&row.id).key(), Subject::Changed(&row.id).key()] {
            let Some(entry) = self.reader.history(&key, None, 1).await?.pop() else { continue };
            // An operation that failed may have created an object, and skipped the write that was to cover it.
            let has_succeeded = entry.operation?.status == OperationStatus::Succeeded;
            last = last.max(Some(if has_succeeded { entry.number } else { entry.number.saturating_sub(1) }));
        }
        Ok(last)
    }
}

/// Whether nothing was added to the object, so that writing it again loses nothing.
fn only_lacks(found: &DriftFound) -> bool {
    let has_shrunk = |change: &DriftChange| match (&change.was, &change.is) {
        (_, None | Some(Json::Null)) => true,
        (Some(Json::Array(was)), Some(Json::Array(is))) => {
            is.len() < was.len() && is.iter().all(|element| was.contains(element))
        }
        _ => false,
    };
    match found {
        DriftFound::Gone => true,
        DriftFound::Changed(changes) => changes.iter().all(has_shrunk),
        DriftFound::Unreadable(_) => false,
    }
}
