//! The outcomes that a restore intends, and the baseline with which its objects are compared afterwards.

use super::arming::RestoreInputs;
use super::change::{ChangedResource, RestoreAction};
use super::comparison::{Baseline, Expectation, Proof};
use super::limits::gains_safeguard;
use super::obstacle::Obstacle;
use super::planning::Declaration;
use super::survey::Survey;
use formwork_core_model::generator::is_generator;
use formwork_core_model::group::{GroupChanges, InnerAction};
use formwork_core_model::{Action, DeletionPolicy, Plan, Row, RowId, Step};
use formwork_deploy::shared::restore::{ReportEntry, RestoreOutcome, RestoredResource};
use formwork_deploy::shared::steps::{changes_state, stack_name};
use formwork_deploy::shared::takeover::Takeover;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeMap;

/// The outcome of a resource whose steps succeed.
struct Intended {
    outcome: RestoreOutcome,
    reasons: Vec<String>,
    proof: Proof,
}

/// The report's entries for the case that every step of the restore's `plan` succeeds, and their baseline.
pub(super) fn intended_report(
    survey: &Survey,
    inputs: &RestoreInputs,
    declarations: &[Declaration],
    plan: Option<&Plan>,
    catalog: &TypeCatalog,
) -> (Vec<ReportEntry>, Baseline) {
    let declared: BTreeMap<&RowId, &Declaration> =
        declarations.iter().map(|declaration| (&declaration.row, declaration)).collect();
    let mut by_row = steps_by_row(declarations, plan);
    let mut entries = Vec::new();
    let mut baseline = Baseline::default();
    for (id, change) in survey.changes.iter().chain(&survey.untouched) {
        if survey.plan.is_data_source(&change.now.type_name) {
            continue;
        }
        let steps = by_row.remove(id).unwrap_or_default();
        let is_written = steps.iter().any(|step| step.action.has_effect());
        // A failed update that has left nothing to undo has dropped nothing either.
        let losses =
            if change.has_failed && !is_written && !change.is_staying() { &[][..] } else { &change.losses };
        // An object that went with a replaced one is still in its row, and only the restore's read has found it gone.
        let is_lost = change.has_lost_object()
            || steps.iter().any(|step| step.action == Action::Create && !step.recreates_lost())
            || change.write.is_none()
                && plan.is_some_and(|plan| steps.iter().any(|step| creates_in_group(plan, step)));
        let Intended { outcome, mut reasons, proof } =
            intended(survey, change, declared.get(id).copied(), losses, is_lost, catalog);
        let notes = notes(change, losses);
        reasons.extend(notes.iter().cloned());
        let unreached = survey.unreached.get(id).into_iter().flatten();
        reasons.extend(unreached.map(|user| format!("`{user}` lacks the new value until the next apply")));
        let destination = change.destination();
        let row = destination.as_ref().unwrap_or(&change.now);
        let resource = RestoredResource {
            stack: stack_name(&survey.plan, &row.stack).to_owned(),
            type_name: row.type_name.to_string(),
            label: row.label.to_string(),
            outcome,
            reason: (!reasons.is_empty()).then(|| reasons.join("; ")),
            not_checked: Vec::new(),
            lasting_effect: !losses.is_empty() || !change.runs.is_empty(),
        };
        let entry = (!steps.is_empty() || !reasons.is_empty()).then_some(entries.len());
        if entry.is_some() {
            entries.push(ReportEntry {
                resource: resource.clone(),
                steps: steps.iter().map(|step| step.id).collect(),
            });
        }
        let (Some(before), Some(earlier)) =
            (inputs.before.get(id), change.then.as_ref().and_then(|then| then.current.clone()))
        else {
            continue;
        };
        // Targets and generators are only in the state.
        if change.is_target() || is_generator(&row.type_name) {
            continue;
        }
        if !before.is_read && change.write.is_none() && !is_written {
            continue;
        }
        let write =
            change.write.filter(|_| change.reinstatement().is_none()).and_then(|step| survey.plan.step(step));
        let mut sources = change.now.references.iter().filter_map(|source| survey.changes.get(source));
        baseline.0.push(Expectation {
            row: id.clone(),
            stack: row.stack.clone(),
            entry,
            resource,
            proof,
            notes,
            before: before.clone(),
            earlier,
            write: write.map(|step| step.id),
            compares_digests: (write.is_some() || is_written)
                && !sources.any(ChangedResource::has_lost_marks),
            generator: survey.rotated.get(id).cloned(),
        });
    }
    (entries, baseline)
}

fn creates_in_group(plan: &Plan, step: &Step) -> bool {
    GroupChanges::from_step(plan, step)
        .is_some_and(|group| group.objects.iter().any(|object| object.action == InnerAction::Create))
}

/// Groups the steps by resource. A create may have another row, and is matched through its declaration.
pub(super) fn steps_by_row<'a>(
    declarations: &'a [Declaration],
    plan: Option<&'a Plan>,
) -> BTreeMap<&'a RowId, Vec<&'a Step>> {
    let mut by_row: BTreeMap<&RowId, Vec<&Step>> = BTreeMap::new();
    for step in plan.into_iter().flat_map(|plan| &plan.steps).filter(|step| changes_state(step)) {
        let is_declared_by = |declaration: &&Declaration| {
            (&declaration.stack, &declaration.resource.type_name, &declaration.resource.label)
                == (&step.stack, &step.type_name, &step.label)
        };
        let declared =
            if step.action == Action::Create { declarations.iter().find(is_declared_by) } else { None };
        if let Some(row) = declared.map(|declaration| &declaration.row).or(step.row.existing()) {
            by_row.entry(row).or_default().push(step);
        }
    }
    by_row
}

/// The effects of the apply that last, whatever a read shows.
fn notes(change: &ChangedResource, losses: &[String]) -> Vec<String> {
    let mut notes: Vec<String> =
        losses.iter().chain(&change.runs).map(|effect| format!("not undone: {effect}")).collect();
    let is_better_guarded =
        |then| gains_safeguard(then, policy_of(&change.now), change.now.declared_metadata());
    if change.reinstatement().is_none() && change.then.as_ref().is_some_and(is_better_guarded) {
        notes.push("its new safeguard stays".to_owned());
    }
    notes
}

fn intended(
    survey: &Survey,
    change: &ChangedResource,
    declaration: Option<&Declaration>,
    losses: &[String],
    is_lost: bool,
    catalog: &TypeCatalog,
) -> Intended {
    use RestoreOutcome::{Deleted, Kept, NotRestored, Recreated, Released, Restored};
    let bare = |outcome| Intended { outcome, reasons: Vec::new(), proof: Proof::None };
    let with = |outcome, reason: &str| Intended { reasons: vec![reason.to_owned()], ..bare(outcome) };
    let lost_secrets = declaration.map_or(&[][..], |declaration| &declaration.lost_secrets);
    match &change.intended {
        RestoreAction::Stay(reason) if change.then.is_none() && change.is_taken_over => {
            with(Kept, &format!("{reason}. An apply without it asks whether to forget or delete it"))
        }
        RestoreAction::Stay(reason) if change.then.is_none() => with(Kept, reason),
        RestoreAction::Stay(reason) => {
            let is_same_object =
                !change.has_moved() && change.replacements.is_empty() && !change.now.is_unready();
            let is_readable = is_same_object
                && !change.rewrites
                && losses.is_empty()
                && !catalog.is_group(&change.now.type_name);
            Intended {
                proof: if is_readable { Proof::WholeRead } else { Proof::None },
                ..with(NotRestored, reason)
            }
        }
        RestoreAction::Delete => bare(Deleted),
        RestoreAction::Release if change.write.is_some() && !Takeover::is_import(&change.now) => {
            with(NotRestored, "its object existed before, so it leaves the state with the apply's changes")
        }
        RestoreAction::Release => bare(Released),
        RestoreAction::Return if survey.has_drawn(change) => with(NotRestored, Obstacle::Drawn.reason()),
        RestoreAction::Return if !lost_secrets.is_empty() => {
            let reasons =
                lost_secrets.iter().map(|path| format!("the secret `{path}` keeps its new value")).collect();
            Intended { reasons, ..bare(NotRestored) }
        }
        RestoreAction::Return if change.stays_put => with(NotRestored, "its move is not undone"),
        RestoreAction::Return if is_lost => {
            if catalog.hints().is_fully_described(&change.now.type_name) || change.is_secret_only(catalog) {
                Intended { proof: Proof::Read, ..with(Recreated, "the apply had deleted its object") }
            } else {
                with(Recreated, "the apply had deleted its object, with any data in it")
            }
        }
        RestoreAction::Return if change.keeps_replacement.is_some() => {
            let reason = change.keeps_replacement.as_deref().unwrap_or_default();
            with(
                Kept,
                &format!(
                    "it has its earlier object again, but its replacement stays: {reason}. Apply the earlier forma to delete it"
                ),
            )
        }
        RestoreAction::Return if change.is_replaced() && policy_of(&change.now) != DeletionPolicy::Delete => {
            let id = change.replacements.last().map_or("", |new| new.native_id.as_str());
            with(
                Kept,
                &format!(
                    "it has its earlier object again; its replacement `{id}` is retained, and leaves the state"
                ),
            )
        }
        RestoreAction::Return if !losses.is_empty() => bare(Recreated),
        RestoreAction::Return => {
            let changed = declaration
                .filter(|_| change.write.is_some())
                .into_iter()
                .flat_map(|declaration| &declaration.changed_since);
            let mut reasons: Vec<String> =
                changed.map(|path| format!("`{path}` was changed outside Formwork meanwhile")).collect();
            reasons.extend(change.refused.values().cloned());
            Intended {
                outcome: if reasons.is_empty() { Restored } else { NotRestored },
                reasons,
                proof: Proof::Read,
            }
        }
    }
}

fn policy_of(row: &Row) -> DeletionPolicy {
    row.current.as_ref().map(|object| object.deletion_policy).unwrap_or_default()
}
