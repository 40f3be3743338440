//! The effects of a replacement on the objects that name it, where its operation ended before it could repair them.

use super::attempts::MAX_OPERATIONS;
use crate::observe::drift::{DriftFound, ResourceDrift};
use crate::shared::restore::succeeded_steps;
use formwork_core_model::group::is_action;
use formwork_core_model::{
    Entry, Guard, JournalEntry, OperationStatus, Outcome, Plan, ProjectId, Row, RowId, Step,
};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::{BTreeMap, BTreeSet};

/// The rows whose differences are such effects, and so no drift: the object is gone, or has lost the name.
///
/// # Errors
/// The store fails.
pub async fn awaiting_repair(
    services: &Services,
    project: &ProjectId,
    rows: &[Row],
    drift: Vec<&ResourceDrift>,
) -> Result<BTreeSet<RowId>, ControlError> {
    let mut found = BTreeSet::new();
    if drift.is_empty() {
        return Ok(found);
    }
    let drift: BTreeMap<&RowId, &DriftFound> =
        drift.into_iter().map(|drift| (&drift.row, &drift.found)).collect();
    let mut drifted: Vec<&Row> = rows.iter().filter(|row| drift.contains_key(&row.id)).collect();
    let latest = services.reader.latest_operations(project, None, MAX_OPERATIONS).await?;
    for record in latest.into_iter().filter_map(|(_, record)| record.ok()) {
        // A later success may have seen the object as it should be.
        if record.status == OperationStatus::Succeeded {
            drifted.retain(|row| !record.stacks.contains(&row.stack));
        }
        if !drifted.iter().any(|row| record.stacks.contains(&row.stack)) {
            continue;
        }
        let Some(plan) = services.reader.plan(&record.id).await? else { continue };
        if plan.steps.iter().all(|step| step.rereads_after.is_empty()) {
            continue;
        }
        let journal = services.reader.journal(&record.id).await?;
        for step in unfinished_rereads(&plan, &journal) {
            let explained =
                drifted.iter().find(|row| was_planned_for(step, row) && explains(step, drift[&row.id]));
            found.extend(explained.map(|row| row.id.clone()));
        }
    }
    Ok(found)
}

fn explains(step: &Step, drift: &DriftFound) -> bool {
    match drift {
        DriftFound::Gone => true,
        DriftFound::Changed(changes) => {
            let naming = step.naming_properties();
            let planned = step.patch_operations();
            changes.iter().all(|change| {
                let is_lost_in_group = change.is.is_none()
                    && planned.iter().any(|own| is_action(&own.path) && change.path.contains(&own.path));
                is_lost_in_group || naming.iter().any(|property| property.contains(&change.path))
            })
        }
        DriftFound::Unreadable(_) => false,
    }
}

/// The steps that were to read their objects after a delete which may have taken effect, and have not succeeded.
fn unfinished_rereads<'p>(plan: &'p Plan, journal: &[JournalEntry]) -> impl Iterator<Item = &'p Step> {
    let succeeded = succeeded_steps(journal);
    let mut sent = BTreeSet::new();
    for entry in journal {
        match &entry.entry {
            Entry::Intent { intent, .. } => _ = sent.insert(intent.step),
            Entry::Settled { step, outcome: Outcome::Failed { .. }, .. } => _ = sent.remove(step),
            _ => {}
        }
    }
    let loses_object = |step: &Step| {
        let mut changes = plan.object_changes(step, None).into_iter();
        step.deletes_object() || changes.any(|object| object.is_inner() && object.action.deletes())
    };
    let deletes = plan.steps.iter().filter(|step| sent.contains(&step.id) && loses_object(step));
    let deleted: BTreeSet<_> = deletes.map(|step| &step.row).collect();
    plan.steps.iter().filter(move |step| {
        !succeeded.contains(&step.id) && step.rereads_after.iter().any(|row| deleted.contains(row))
    })
}

/// Whether a step is about a row, which nothing has written since.
fn was_planned_for(step: &Step, row: &Row) -> bool {
    let (Guard::Absent { generation } | Guard::Unchanged { generation, .. }) = &step.guard else {
        return false;
    };
    step.row.existing() == Some(&row.id) && *generation == row.generation
}
