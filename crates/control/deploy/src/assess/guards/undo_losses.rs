//! Refuses an undo's deletes of objects that have, or may have, gained data, unless `--force=LABEL` names them, and the resources whose drift a
//! restore would overwrite.
//!
//! The undo leaves out the resources that the error names, and plans again. A formation's return to a revision deploys a
//! whole template, so it is rejected instead.

use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::{GuardContext, PlannedCommand};
use crate::shared::request::Intent;
use formwork_core_model::group::{GroupChanges, RESOURCES, destroyed_objects, type_in};
use formwork_core_model::{
    DeletionPolicy, Diagnostic, ErrorCode, Path, Plan, PluginHints, Row, RowId, Step, Stored, Subject,
};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// The attributes with which a provider deletes an object together with its contents.
const FORCING: [&str; 2] = ["force_destroy", "force_delete"];

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, .. } = *context;
    let revision = prepared.notes.returns_to();
    let keeps_drift = match context.front_end.command() {
        PlannedCommand::Undo { keeps_drift } => keeps_drift,
        _ if revision.is_some() => &BTreeSet::new(),
        _ => return Ok(()),
    };
    let mut contents = BTreeMap::new();
    for warning in assessment.warnings(Intent::Run) {
        if warning.precise_code == Some(ErrorCode::UnmanagedContents)
            && let Some(Subject::Row(row)) = warning.subject.as_deref()
        {
            contents.insert(row.clone(), format!("it has gained data. {}", warning.message));
        }
    }
    let overwrites = if keeps_drift.is_empty() { Vec::new() } else { context.overwrites().await? };
    let rows: BTreeMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
    let mut with_data = Vec::new();
    let mut drifted = Vec::new();
    for step in plan.steps.iter().filter(|step| step.action.has_effect()) {
        let Some(row) = step.row.existing().and_then(|id| rows.get(id)) else { continue };
        let key = step.key();
        if keeps_drift.contains(&row.id) && overwrites.iter().any(|overwrite| overwrite.resource == key) {
            drifted.push((row.id.clone(), "it was changed outside Formwork meanwhile".to_owned()));
        }
        if !prepared.may_lose_data(step) {
            let reason = contents.get(&row.id).filter(|_| step.deletes_object()).cloned();
            let reason =
                reason.or_else(|| unseen_loss(plan, step, row, context.assessor.services.catalog.hints()));
            with_data.extend(reason.map(|reason| (row.id.clone(), reason)));
        }
    }
    refuse(ErrorCode::InvalidValue, drifted)?;
    with_data.dedup_by(|left, right| left.0 == right.0);
    if let Some(number) = revision
        && !with_data.is_empty()
    {
        let errors = with_data.iter().map(|(row, reason)| loss_error(rows[row].label.as_str(), reason));
        let error =
            ControlError::validation(format!("Cannot return to revision {number}. Nothing was changed."));
        assessment.refuse(RefusalKind::Rejected, error.with_diagnostics(errors));
        return Ok(());
    }
    refuse(ErrorCode::UnmanagedContents, with_data)
}

/// The error for a resource whose data a return to a revision would delete.
fn loss_error(label: &str, reason: &str) -> Diagnostic {
    let message = format!("Cannot roll back `{label}`: {reason}");
    Diagnostic::error(ErrorCode::UnmanagedContents, Path::of(["resources", label]), message).hint(format!(
        "to keep it, deploy the revision's template with `{label}` as it is now. To give up that data, pass `--force={}`",
        shell_word(label)
    ))
}

/// The reason against a step that would delete an object together with contents that no plugin reports.
fn unseen_loss(plan: &Plan, step: &Step, row: &Row, hints: &PluginHints) -> Option<String> {
    let risk = |type_name: &str, attributes: Option<Stored>| {
        if hints.has_unseen_data(type_name) {
            return Some("may have gained data, which its plugin cannot see".to_owned());
        }
        let attributes = attributes?;
        let is_set =
            |flag: &&str| attributes.at(&Path::of([*flag])).is_some_and(|value| value.masked() == true);
        Some(format!("has `{}`, and may have gained data", FORCING.into_iter().find(is_set)?))
    };
    let answered = &row.current.as_ref()?.echo;
    let Some(group) = GroupChanges::from_step(plan, step) else {
        if !step.deletes_object() || step.deletion_policy != DeletionPolicy::Delete {
            return None;
        }
        // In a restore, the plugin switches these attributes off, and so can delete an empty object.
        let attributes = plan.restore.is_none().then(|| answered.clone());
        return Some(format!("it {}", risk(step.type_name.as_str(), attributes)?));
    };
    for properties in step.before.iter().chain([answered]) {
        let mut deleted: Vec<&str> = group.deleted().collect();
        if step.deletes_object() {
            let all = destroyed_objects(properties).into_iter();
            deleted.extend(all.filter(|(_, action)| action.deletes()).map(|(address, _)| address));
        }
        for address in deleted {
            if let Some(risk) = risk(type_in(address), properties.at(&Path::of([RESOURCES, address]))) {
                return Some(format!("`{address}` {risk}"));
            }
        }
    }
    None
}

/// The error by which an undo refuses to change some rows, each for a reason. `Ok` if there are none.
pub fn refuse(code: ErrorCode, reasons: Vec<(RowId, String)>) -> Result<(), ControlError> {
    if reasons.is_empty() {
        return Ok(());
    }
    let errors =
        reasons.into_iter().map(|(row, reason)| Diagnostic::error(code, Subject::rebuilt_path(&row), reason));
    Err(ControlError::validation("Some changes cannot be undone. Nothing was changed.")
        .with_diagnostics(errors))
}
