//! Finds the resources that a plan would not return, mostly because an earlier input file is not at hand. Only a plan shows which
//! files would be sent.

use super::change::{Change, Changes, Reason, StayCause, UndoAction, sends, steps_by_change};
use super::needs::keep_followed;
use crate::planning::FormaPlanner;
use crate::planning::desired_state::PlannedState;
use crate::planning::local_files::{LocalFiles, NamedFile, Resend};
use crate::planning::takeovers::{can_put_back, record_of};
use formwork_core_model::{Action, FindingCode, Path, Planned, RowId, Step, Stored, Subject};
use formwork_deploy::shared::secrets::kept_secrecy::sent;
use formwork_planner::PlanOutput;
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

/// Leaves the resources that a plan would not return, and those that make it write one which stays. Returns whether there were
/// any, so that the undo must be planned again.
///
/// # Errors
/// `VALIDATION_FAILED` if the plan sends a changed file although its resource stays.
pub(super) async fn leave_unreturnable(
    planner: &FormaPlanner,
    changes: &mut Changes,
    planned: &PlannedState,
) -> Result<bool, ControlError> {
    let output = &planned.output;
    let steps = steps_by_change(changes, &output.plan);
    let files = LocalFiles::new(planner, &output.plan, &planned.input.rows);
    let changed = changed_files(&files, changes, &steps).await;
    let mut has_left = false;
    for (id, own) in &steps {
        let Some(change) = changes.get_mut(id) else { continue };
        let unreturned = own.iter().find_map(|step| unreturned(&files, change, step, output));
        let Some(reason) = unreturned.or_else(|| changed.get(id).map(has_changed)) else { continue };
        if reason.cause == StayCause::Input(Path::root()) {
            let subject = Subject::Row(id.clone());
            let details =
                output.warnings.iter().filter(|warning| warning.subject.as_deref() == Some(&subject));
            change.kept.details = details.cloned().collect();
        }
        has_left |= change.leave(reason);
    }
    has_left |= keep_followed(changes, &steps);
    match changed.first_key_value() {
        Some((id, file)) if !has_left => Err(ControlError::validation(format!(
            "Cannot go back: `{}` would be written with `{}`, which has changed since. Apply the earlier source instead.",
            changes[id].now.label, file.name
        ))),
        _ => Ok(has_left),
    }
}

/// For each resource, the first file that its steps would send with another content than its declaration had. This is the one
/// place at which an undo compares the input files.
async fn changed_files(
    files: &LocalFiles<'_>,
    changes: &Changes,
    steps: &BTreeMap<RowId, Vec<&Step>>,
) -> BTreeMap<RowId, NamedFile> {
    let mut resends = Vec::new();
    let mut senders = BTreeMap::new();
    for (id, own) in steps {
        let (Some(change), Some(step)) = (changes.get(id), own.iter().copied().find(|step| sends(step)))
        else {
            continue;
        };
        let earlier = change.then.as_ref().filter(|_| change.is_undone()).unwrap_or(&change.now);
        let later = change.attempted().map(Planned::masked).or_else(|| sent(&change.now).map(Stored::masked));
        resends.push(Resend { step, earlier, later });
        senders.insert(step.id, id);
    }
    let changed = files.changed(&resends).await;
    changed.into_iter().map(|(resend, file)| (senders[&resend.step.id].clone(), file)).collect()
}

/// Why a step leaves a resource different although it has the earlier declaration. After a failed apply, a read shows that.
fn unreturned(files: &LocalFiles<'_>, change: &Change, step: &Step, output: &PlanOutput) -> Option<Reason> {
    if change.intended != UndoAction::Return || change.applied.versions.is_empty() {
        return None;
    }
    let then = change.then.as_ref()?;
    let of_whole = |text| Some(Reason::new(StayCause::Input(Path::root()), text));
    if output.findings.has(step, FindingCode::CheckoutDiffers) {
        return of_whole("it runs in a checkout, so the files that it reads are not rolled back");
    }
    if (step.after.is_some() || step.action == Action::NoOp)
        && let Some(file) = files.unreturned(then, step, sent(&change.now))
    {
        return Some(has_changed(&file));
    }
    let object = change.now.current.as_ref()?;
    if let Some(file) = files.overwritten(then, &change.now, step) {
        let text = format!(
            "`{}` was sent with another content since, and an apply may need `--replace {}` to send the earlier one",
            file.name,
            shell_word(change.now.label.as_str())
        );
        return Some(Reason::new(StayCause::Input(file.property), &text));
    }
    if matches!(step.action, Action::NoOp | Action::Record)
        && can_put_back(object)
        && record_of(object) != record_of(change.earlier()?)
    {
        return of_whole(
            "a change in between has replaced something, such as privileges. That is not put back",
        );
    }
    None
}

fn has_changed(file: &NamedFile) -> Reason {
    let text = format!("`{}` has changed since, or is missing", file.name);
    Reason::new(StayCause::Input(file.property.clone()), &text)
}
