//! Shows the resources of a formation's plan whose objects could not be read.

use formwork_core_model::Observation;
use formwork_deploy::assess::Preview;
use formwork_deploy::describe::details::ShownAction;
use std::collections::BTreeSet;

/// Removes their current properties, which are unknown. In a rejected plan they also count as updates, because a
/// client that reads only the actions must not take them for unchanged.
pub(super) fn mark(preview: &mut Preview) {
    let Preview { shown, prepared, .. } = preview;
    let unread: BTreeSet<&str> = (prepared.rows.iter())
        .filter(|row| matches!(prepared.observed.get(&row.id), Some(Observation::Failed { .. })))
        .map(|row| row.label.as_str())
        .collect();
    for change in shown.changes.iter_mut().filter(|change| unread.contains(change.logical_id.as_str())) {
        if let Some(diff) = &mut change.diff {
            diff.current = None;
        }
        if shown.is_rejected && change.action == "no-op" {
            change.action = "update";
            change.details.shown_action = ShownAction::Update;
        }
    }
}
