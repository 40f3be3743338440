//! Checks that the objects which a saved plan changes are still as the plan saw them, as the engine will before each
//! step.
//!
//! It applies to dry runs, and to the run of a review, which would otherwise use up its approval on a part of its plan.
//! Any run checks the objects that a replacement may affect, since the engine cannot tell that effect from drift.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::request::Intent;
use formwork_core_model::{
    Action, Condition, ErrorCode, Guard, Object, Observation, Path, Plan, Planned, Row, RowId, Step, Stored,
    same,
};
use formwork_engine::Share;
use formwork_engine::progress::{self, Phase};
use formwork_planner::{IgnoredChanges, Reread, baseline};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Foresees the failure of each step whose object has changed since the plan was made, or cannot be read.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, options, assessor, .. } = *context;
    let is_review = options.review_id.is_some();
    // The holder of a lock may be changing the objects. A review reads them anyway: the lock may be gone when it
    // starts.
    let is_wanted = is_review || options.dry_run && !assessment.facts.is_locked;
    if options.saved_at.is_none() {
        return Ok(());
    }
    let mut first_steps: BTreeMap<&RowId, &Step> = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| compares_object(step)) {
        let is_checked = if step.rereads_after.is_empty() {
            // A step with a condition may not run. For a review, that chance is not taken.
            is_wanted && (step.when == Condition::Always || is_review && step.action != Action::Create)
        } else {
            !step.recreates_lost() && (is_wanted || context.intent == Intent::Run)
        };
        if !is_checked {
            continue;
        }
        if let Some(row) = step.row.existing() {
            first_steps.entry(row).or_insert(step);
        }
    }
    if first_steps.is_empty() {
        return Ok(());
    }
    if is_review {
        // `reviewed_objects` compares these with a read at the same address.
        let redirected = redirected_rows(plan, &prepared.rows);
        first_steps.retain(|row, _| !redirected.contains(*row));
    }
    let is_read = |row: &&Row| {
        first_steps.contains_key(&row.id) && row.intent.is_none() && assessor.locator.can_be_read(row)
    };
    let rows: Vec<Row> = prepared.rows.iter().filter(is_read).cloned().collect();
    let _phase = progress::enter(Phase::Reading);
    // The record of a target that is taken over has the old place until the start. The place guard has checked the new
    // one.
    let taken_over = assessment.facts.places.taken_over();
    let is_taken_over = |row: &Row| row.target().is_some_and(|target| taken_over.contains(target.as_str()));
    let (moved, others): (Vec<Row>, Vec<Row>) = rows.iter().cloned().partition(is_taken_over);
    let observer = &assessor.observer;
    let mut observed = observer.observe(caller, &plan.project, &others, &prepared.rows).await?;

    observed.extend(
        observer
            .observe_into(caller, &plan.project, moved, &prepared.rows, Share::Whole, &Arc::default())
            .await?,
    );
    for row in &rows {
        let (Some(object), Some(seen)) = (&row.current, observed.get(&row.id)) else { continue };
        if let Some(failure) = failure(plan, first_steps[&row.id], object, seen) {
            let kind = if is_review || !is_wanted { RefusalKind::Rejected } else { RefusalKind::Foreseen };
            assessment.refuse(kind, failure.about(first_steps[&row.id]));
        }
    }
    Ok(())
}

/// Whether a step compares its object with what the plan saw. A create does if the plan saw it gone.
fn compares_object(step: &Step) -> bool {
    match step.action {
        Action::Create => true,
        Action::Update | Action::Replace | Action::Record | Action::Delete { .. } => {
            matches!(step.guard, Guard::Unchanged { baseline: Some(_), .. })
        }
        _ => false,
    }
}

/// The error that a step would end with, given what was just read of its object.
fn failure(plan: &Plan, step: &Step, object: &Object, seen: &Observation) -> Option<ControlError> {
    let label = &step.label;
    let change = match (seen, &step.action) {
        // The plan may repair the target first.
        (Observation::Failed { .. }, _) if changed_targets(plan).contains(step.target.name.as_str()) => {
            return None;
        }
        (Observation::Failed { message, .. }, _) => {
            let message = format!("`{label}` could not be read: {message}. Restore access and try again.");
            return Some(ControlError::new(ErrorCode::PluginUnavailable, message));
        }
        (Observation::Gone { .. }, Action::Create | Action::Delete { .. }) => return None,
        (Observation::Gone { .. }, _) => "was deleted".to_owned(),
        (Observation::Present { .. }, Action::Create) => "was created again".to_owned(),
        (Observation::Present { properties, .. }, _) if is_as_planned(plan, step, object, properties) => {
            return None;
        }
        (Observation::Present { properties, .. }, _) => {
            format!("was changed{}", differences(step, properties))
        }
    };
    let message = format!(
        "`{label}` {change} outside Formwork since the plan was made, so its step would fail. Plan again."
    );
    Some(ControlError::new(ErrorCode::Drifted, message))
}

/// The targets that a plan creates, changes or deletes.
pub(super) fn changed_targets(plan: &Plan) -> BTreeSet<&str> {
    let targets = plan.steps.iter().filter(|step| step.target_effect().is_some());
    targets.map(|step| step.label.as_str()).collect()
}

/// The rows that a plan moves to another target, or whose target it changes. It may have seen their objects at another
/// address than the stored one.
pub(super) fn redirected_rows<'a>(plan: &Plan, rows: &'a [Row]) -> BTreeSet<&'a RowId> {
    let changed = changed_targets(plan);
    let planned: BTreeMap<&RowId, &str> = plan
        .steps
        .iter()
        .filter_map(|step| Some((step.row.existing()?, step.target.name.as_str())))
        .collect();
    let is_redirected = |row: &&Row| match (row.target(), planned.get(&row.id)) {
        (Some(stored), Some(planned)) => stored.as_str() != *planned || changed.contains(planned),
        _ => false,
    };
    rows.iter().filter(is_redirected).map(|row| &row.id).collect()
}

/// Whether the live properties still satisfy the step's precondition.
fn is_as_planned(plan: &Plan, step: &Step, object: &Object, seen: &Stored) -> bool {
    let ignored = IgnoredChanges::of_guard(&step.guard);
    // A provider's guard leaves out references, which earlier steps may change. None has run yet.
    if let Some(before) = &step.before
        && plan.abilities(&step.type_name).plans
    {
        let heeded = ignored.as_ref().map(|ignored| ignored.as_answered(None, seen, before));
        let value = |state: &Stored, path: &Path| state.at(path).unwrap_or_default().comparable();
        let naming = step.naming_properties();
        if naming
            .iter()
            .any(|path| !same(&value(before, path), &value(heeded.as_ref().unwrap_or(seen), path)))
        {
            return false;
        }
    }
    let fingerprint = baseline(plan.abilities(&step.type_name).plans, ignored.as_ref(), seen, &object.sent);
    let sending = step.after.as_ref().and_then(Planned::comparable).map(Stored::Plain);
    !Reread { seen, fingerprint: &fingerprint, sent: Some(&object.sent), sending: sending.as_ref() }
        .has_drifted(plan, step)
}

/// The names of the properties that differ from what the plan saw, in parentheses after a space.
fn differences(step: &Step, live: &Stored) -> String {
    let before = step.before.as_ref().map(Stored::comparable).unwrap_or_default();
    let live = live.comparable();
    let all = [&before, &live].into_iter().filter_map(|properties| properties.as_object());
    let names: BTreeSet<&str> = (all.flat_map(|members| members.keys()))
        .filter(|name| !same(&before[*name], &live[*name]))
        .map(String::as_str)
        .collect();
    if names.is_empty() {
        return String::new();
    }
    format!(" (`{}`)", Vec::from_iter(names).join("`, `"))
}
