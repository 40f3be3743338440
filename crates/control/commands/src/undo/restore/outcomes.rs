//! The outcomes that a restore intends, and the baseline with which its objects are compared afterwards.

use super::comparison::{Baseline, Expectation, Proof};
use super::journal::has_drawn;
use super::limits::gains_safeguard;
use super::obstacle::Obstacle;
use crate::undo::change::{Change, Changes, StayCause, UndoAction, steps_by_change};
use formwork_core_model::generator::is_generator;
use formwork_core_model::group::{GroupChanges, InnerAction};
use formwork_core_model::{Action, DeletionPolicy, Plan, Row, Step};
use formwork_deploy::shared::restore::{ReportEntry, RestoreOutcome, RestoredResource};
use formwork_deploy::shared::steps::stack_name;
use formwork_deploy::shared::takeover::Takeover;
use formwork_services::types::catalog::TypeCatalog;

/// The outcome of a resource whose steps succeed.
struct Intended {
    outcome: RestoreOutcome,
    reasons: Vec<String>,
    proof: Proof,
}

/// The report's entries for the case that every step of the restore's `plan` succeeds, and their baseline.
pub(super) fn intended_report(
    changes: &Changes,
    applied: &Plan,
    plan: Option<&Plan>,
    catalog: &TypeCatalog,
) -> (Vec<ReportEntry>, Baseline) {
    let mut by_change = plan.map_or_default(|plan| steps_by_change(changes, plan));
    let mut entries = Vec::new();
    let mut baseline = Baseline::default();
    for (id, change) in changes.iter().filter(|(_, change)| !applied.is_data_source(&change.now.type_name)) {
        let mut steps = by_change.remove(id).unwrap_or_default();
        steps.retain(|step| step.changes_state());
        let is_written = steps.iter().any(|step| step.action.has_effect());
        // A failed update that has left nothing to undo has dropped nothing either.
        let losses = if change.applied.has_failed && !is_written && !change.is_staying() {
            &[][..]
        } else {
            &change.applied.losses
        };
        // An object that went with a replaced one is still in its row, and only the restore's read has found it gone.
        let is_lost = change.has_lost_object()
            || steps.iter().any(|step| step.action == Action::Create && !step.recreates_lost())
            || change.applied.write.is_none()
                && plan.is_some_and(|plan| steps.iter().any(|step| creates_in_group(plan, step)));
        let Intended { outcome, mut reasons, proof } = intended(change, losses, is_lost, catalog);
        let notes = notes(change, losses);
        reasons.extend(notes.iter().cloned());
        let unreached = change.applied.unreached.iter();
        reasons.extend(unreached.map(|user| format!("`{user}` lacks the new value until the next apply")));
        let destination = change.destination();
        let row = destination.as_ref().unwrap_or(&change.now);
        let resource = RestoredResource {
            stack: stack_name(applied, &row.stack).to_owned(),
            type_name: row.type_name.to_string(),
            label: row.label.to_string(),
            outcome,
            reason: (!reasons.is_empty()).then(|| reasons.join("; ")),
            not_checked: Vec::new(),
            lasting_effect: !losses.is_empty() || !change.applied.runs.is_empty(),
            keeps_data: outcome == RestoreOutcome::Kept && keeps_data(change),
        };
        let entry = (!steps.is_empty() || !reasons.is_empty()).then_some(entries.len());
        if entry.is_some() {
            entries.push(ReportEntry {
                resource: resource.clone(),
                steps: steps.iter().map(|step| step.id).collect(),
            });
        }
        let (Some(before), Some(earlier)) = (&change.applied.before, change.earlier()) else {
            continue;
        };
        // Targets and generators are only in the state.
        if change.is_target() || is_generator(&row.type_name) {
            continue;
        }
        if !before.is_read && change.applied.write.is_none() && !is_written {
            continue;
        }
        let write = change.applied.write.as_ref().filter(|_| change.reinstatement().is_none());
        let mut sources = change.now.references.iter().filter_map(|source| changes.get(source));
        baseline.0.push(Expectation {
            row: id.clone(),
            stack: row.stack.clone(),
            entry,
            resource,
            proof,
            notes,
            before: before.clone(),
            earlier: earlier.clone(),
            write: write.map(|step| step.id),
            compares_digests: (write.is_some() || is_written)
                && !change.follows_generator
                && !sources.any(Change::has_lost_marks),
            generator: change.applied.generator.clone(),
        });
    }
    (entries, baseline)
}

/// Whether the object that a resource keeps has gained data, or is needed by one that has.
fn keeps_data(change: &Change) -> bool {
    let replacement = change.kept.replacement.as_ref().map(|reason| &reason.cause);
    change.stay_cause().or(replacement) == Some(&StayCause::Data)
}

fn creates_in_group(plan: &Plan, step: &Step) -> bool {
    GroupChanges::from_step(plan, step)
        .is_some_and(|group| group.objects.iter().any(|object| object.action == InnerAction::Create))
}

/// The effects of the apply that last, whatever a read shows.
fn notes(change: &Change, losses: &[String]) -> Vec<String> {
    let mut notes: Vec<String> =
        losses.iter().chain(&change.applied.runs).map(|effect| format!("not undone: {effect}")).collect();
    let is_better_guarded =
        |then| gains_safeguard(then, policy_of(&change.now), change.now.declared_metadata());
    if change.reinstatement().is_none() && change.then.as_ref().is_some_and(is_better_guarded) {
        notes.push("its new safeguard stays".to_owned());
    }
    notes
}

fn intended(change: &Change, losses: &[String], is_lost: bool, catalog: &TypeCatalog) -> Intended {
    use RestoreOutcome::{Deleted, Kept, NotRestored, Recreated, Released, Restored};
    let bare = |outcome| Intended { outcome, reasons: Vec::new(), proof: Proof::None };
    let with = |outcome, reason: &str| Intended { reasons: vec![reason.to_owned()], ..bare(outcome) };
    let kept = &change.kept;
    match &change.intended {
        UndoAction::Stay(reason) if change.then.is_none() => with(Kept, &reason.text),
        UndoAction::Stay(reason) => {
            let is_same_object =
                !change.has_moved() && change.applied.replacements.is_empty() && !change.now.is_unready();
            let is_readable = is_same_object
                && !change.applied.rewrites
                && losses.is_empty()
                && !catalog.is_group(&change.now.type_name);
            Intended {
                proof: if is_readable { Proof::WholeRead } else { Proof::None },
                ..with(NotRestored, &reason.text)
            }
        }
        UndoAction::Delete => bare(Deleted),
        UndoAction::Release if change.applied.write.is_some() && !Takeover::is_import(&change.now) => {
            with(NotRestored, "its object existed before, so it leaves the state with the apply's changes")
        }
        UndoAction::Release => bare(Released),
        _ if has_drawn(change) && !change.follows_generator => with(NotRestored, Obstacle::Drawn.reason()),
        _ if !kept.secrets.is_empty() => {
            let reasons =
                kept.secrets.iter().map(|path| format!("the secret `{path}` keeps its new value")).collect();
            Intended { reasons, ..bare(NotRestored) }
        }
        _ if change.kept.place => with(NotRestored, "its move is not undone"),
        _ if is_lost => {
            if catalog.hints().is_fully_described(&change.now.type_name) || change.is_secret_only(catalog) {
                Intended { proof: Proof::Read, ..with(Recreated, "the apply had deleted its object") }
            } else {
                with(Recreated, "the apply had deleted its object, with any data in it")
            }
        }
        _ if kept.replacement.is_some() => {
            let reason = kept.replacement.as_ref().map_or("", |reason| &reason.text);
            let text = format!(
                "it has its earlier object again, but its replacement stays: {reason}. Apply the earlier forma to delete it"
            );
            with(Kept, &text)
        }
        _ if change.is_replaced() && policy_of(&change.now) != DeletionPolicy::Delete => {
            let id = change.applied.replacements.last().map_or("", |new| new.native_id.as_str());
            let text = format!(
                "it has its earlier object again; its replacement `{id}` is retained, and leaves the state"
            );
            with(Kept, &text)
        }
        _ if !losses.is_empty() => bare(Recreated),
        UndoAction::Return | UndoAction::Unchanged => {
            let changed = kept.changed_since.iter().filter(|_| change.applied.write.is_some());
            let mut reasons: Vec<String> =
                changed.map(|path| format!("`{path}` was changed outside Formwork meanwhile")).collect();
            reasons.extend(kept.refused.values().cloned());
            Intended {
                outcome: if reasons.is_empty() { Restored } else { NotRestored },
                reasons,
                proof: Proof::Read,
            }
        }
    }
}

fn policy_of(row: &Row) -> DeletionPolicy {
    row.current.as_ref().map_or_default(|object| object.deletion_policy)
}
