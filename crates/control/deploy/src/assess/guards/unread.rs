//! Refuses a plan that treats an object as unchanged although reading it failed.
//!
//! A step that writes or removes the object needs no read to be right, and fails by itself if the provider is down.
//! Whether it may overwrite unseen changes is a question of drift.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::steps::{is_pending_target, rows_with};
use formwork_core_model::{
    Action, Condition, Diagnostic, ErrorCode, Observation, Path, Plan, Row, RowId, Step, Subject,
    is_target_stack,
};
use formwork_rules::Law;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

/// The most targets that an error lists.
const MAX_TARGETS: usize = 20;

/// Rejects a plan that takes an object for unchanged although it could not be read.
///
/// # Errors
/// `VALIDATION_FAILED`, with one diagnostic for each target.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let prepared = context.prepared;
    // Objects that cannot be read must not keep a stack policy from restoring the others.
    let restores_others = prepared.is_unattended && !prepared.plan.is_no_op();
    if !Law::Unread.is_enforced() || restores_others {
        return Ok(());
    }
    let found = violations(&prepared.plan, &prepared.rows, &prepared.observed);
    if found.is_empty() {
        return Ok(());
    }
    let error = ControlError::validation("Some resources could not be read. Nothing was changed.")
        .with_diagnostics(found);
    if !prepared.lists_failed_reads {
        return Err(error);
    }
    assessment.refuse(RefusalKind::Rejected, error);
    Ok(())
}

/// One error for each target with objects that could not be read, and that the plan may leave unchanged.
fn violations(plan: &Plan, rows: &[Row], observed: &BTreeMap<RowId, Observation>) -> Vec<Diagnostic> {
    if !observed.values().any(Observation::is_failed) {
        return Vec::new();
    }

    let kept = rows_with(plan, may_keep);
    let written = rows_with(plan, always_writes);
    let pending: Vec<&Step> = plan.steps.iter().filter(|step| is_pending_target(step)).collect();
    let mut by_target: BTreeMap<&str, Vec<(&Row, &str)>> = BTreeMap::new();
    for row in rows.iter().filter(|row| kept.contains(&row.id) && !written.contains(&row.id)) {
        let Some(Observation::Failed { message, .. }) = observed.get(&row.id) else { continue };
        let target = row.target().map_or("", |name| name.as_str());
        let is_its_target = |step: &&Step| {
            step.label.as_str() == target && (step.stack == row.stack || is_target_stack(&step.stack))
        };
        if !pending.iter().any(is_its_target) {
            by_target.entry(target).or_default().push((row, message.as_str()));
        }
    }
    by_target.iter().filter_map(|(target, rows)| diagnostic(target, rows)).take(MAX_TARGETS).collect()
}

/// Whether a step can end without a call, because its object is believed to be as declared.
fn may_keep(step: &Step) -> bool {
    match step.action {
        Action::NoOp | Action::Record | Action::Rename { .. } => true,
        Action::Update | Action::Replace => step.when != Condition::Always,
        _ => false,
    }
}

/// Whether a step unconditionally updates, replaces, deletes or forgets its object.
fn always_writes(step: &Step) -> bool {
    let writes =
        matches!(step.action, Action::Update | Action::Replace | Action::Delete { .. } | Action::Forget);
    writes && step.when == Condition::Always
}

/// The error for the unread rows of one target, with the reason of the first.
fn diagnostic(target: &str, rows: &[(&Row, &str)]) -> Option<Diagnostic> {
    let ((row, reason), others) = rows.split_first()?;
    let place = if target.is_empty() { String::new() } else { format!(" on the target `{target}`") };
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    let message = format!("`{}`{more}{place} could not be read: {reason}", row.label);
    let path = Path::of(["resources"]).key(row.label.as_str());
    let error =
        Diagnostic::error(ErrorCode::UnreadableResource, path, message).about(Subject::Row(row.id.clone()));
    Some(error.hint("restore access and try again; `formwork explain unreadable-resource` lists other ways"))
}
