//! Builds an operation's result.

use crate::decision::meta_members;
use crate::durable_state::{CancelMode, FirstFailure, TrackKey};
use crate::progress::Progress;
use crate::recovery::Recovery;
use crate::restored;
use crate::stack_outcomes::is_done;
use crate::step_outcome::canceled;
use formwork_core_model::{
    Action, Condition, ErrorCode, Failure, Json, NativeId, OperationKind, OperationStatus, Step, StepId, Undo,
};
use formwork_planner::dropped_message;
use serde_json::json;
use std::collections::BTreeSet;

/// The most failures that an operation's result lists. Its events include all of them.
const MAX_LISTED_FAILURES: usize = 100;

/// The operation's final status and failure. A success also has a failure if objects have leaked, or lack declared values.
pub(crate) fn final_result(
    progress: &Progress,
    recovery: &Recovery,
    damage: Option<Failure>,
) -> (OperationStatus, Option<Failure>) {
    // A call that was lost in an interruption is no failure of its own.
    if let Some(failure) = recovery.interruption(progress) {
        return (OperationStatus::Failed, Some(failure));
    }
    match progress.facts.first_failure.as_ref().filter(|_| !is_cancel_too_late(progress)) {
        Some(_) if recovery.restored => (OperationStatus::Failed, Some(restored::not_continued())),
        Some(FirstFailure::Cancel) => (OperationStatus::Failed, Some(canceled())),
        Some(FirstFailure::Step(_)) if progress.plan.kind == OperationKind::Delete => {
            (OperationStatus::Failed, Some(destroy_failure(progress)))
        }
        Some(FirstFailure::Step(step)) => (OperationStatus::Failed, Some(failed_at(progress, *step))),
        None => match damage {
            Some(damage) => (OperationStatus::Failed, Some(damage)),
            None => (OperationStatus::Succeeded, with_dropped_values(progress, leaks(progress))),
        },
    }
}

/// Whether a cancel has left no change unmade and none to roll back. The operation then ends as if there had been none.
pub(crate) fn is_cancel_too_late(progress: &Progress) -> bool {
    let stands = |step: &Step| {
        let is_undone = progress.layout.rolls_back(step.id)
            && step.undo != Undo::Nothing
            && progress.made_by(step.id).is_some();
        step.action == Action::NoOp || is_done(progress, step) && !is_undone
    };
    progress.facts.canceled == Some(CancelMode::Graceful)
        && progress.facts.failures.is_empty()
        && progress.plan.steps.iter().all(stands)
}

/// The operation's failure, built from that of the first step that failed. Its metadata names the resource, and
/// lists all failures if there are several.
fn failed_at(progress: &Progress, step: StepId) -> Failure {
    let mut failure = progress.last_failure(TrackKey::forward(step));
    let mut meta = meta_members(failure.meta.take());
    if let Some(step) = progress.step(step) {
        meta.insert("logical_id".to_owned(), json!(step.label));
        meta.insert("resource_type".to_owned(), json!(step.type_name));
    }
    if progress.facts.failures.len() > 1 {
        meta.insert("failures".to_owned(), failures_json(progress, &progress.facts.failures, false));
        let others = progress.facts.failures.len() - 1;
        failure.message = format!("{} ({others} more failed)", failure.message);
    }
    failure.meta(Json::Object(meta))
}

/// The failure of a destroy that could not delete every resource.
fn destroy_failure(progress: &Progress) -> Failure {
    let failures = &progress.facts.failures;
    let formation = progress.plan.stacks.first().map_or("", |stack| stack.id.as_str());
    let message = format!(
        "Formation '{formation}' could not be fully deleted; {} resource(s) could not be removed: {}. The \
         formation is left in 'delete_failed'; resolve these and delete it again.",
        failures.len(),
        describe_steps(progress, failures)
    );
    let bag = Failure::new(ErrorCode::FormationDeleteFailed, message);
    bag.meta(json!({ "failures": failures_json(progress, failures, false) }))
}

/// The objects that a successful operation could not delete. No declared resource is missing, so the operation
/// succeeds, but they must be reported. This also holds for a destroy, which is the last operation to name them.
fn leaks(progress: &Progress) -> Option<Failure> {
    let is_cleanup = |step: &&StepId| {
        progress.step(**step).is_some_and(|step| matches!(step.action, Action::Cleanup { .. }))
    };
    let (cleanups, removals): (Vec<StepId>, Vec<StepId>) = progress.facts.leaks.iter().partition(is_cleanup);
    let mut sentences = Vec::new();
    if !cleanups.is_empty() {
        let objects: Vec<_> =
            cleanups.iter().take(MAX_LISTED_FAILURES).map(|step| describe_leak(progress, *step)).collect();
        let (what, then) = match progress.plan.kind {
            OperationKind::Delete => ("teardown", "Delete them by hand."),
            OperationKind::Create | OperationKind::Update => (
                "deploy",
                "They stay on the formation as pending cleanup and are retried on the next deploy or teardown.",
            ),
        };
        sentences.push(format!(
            "The {what} succeeded, but {} replaced resource(s) could not be deleted and are still live: {}. {then}",
            cleanups.len(),
            objects.join(", ")
        ));
    }
    if let Some(first) = removals.first() {
        sentences.push(format!(
            "The deploy succeeded, but {} removed resource(s) could not be deleted and are still live: {}. \
             They stay on the formation and are retried on the next deploy or teardown. The first error was: {}",
            removals.len(),
            describe_steps(progress, &removals),
            progress.last_failure(TrackKey::forward(*first)).message
        ));
    }
    let code = match (cleanups.is_empty(), removals.is_empty()) {
        (true, true) => return None,
        (false, _) => ErrorCode::FormationReplaceCleanupFailed,
        (true, false) => ErrorCode::FormationDeleteFailed,
    };
    let all: Vec<_> = cleanups.iter().chain(&removals).copied().collect();
    let mut meta = json!({ "failures": failures_json(progress, &all, true) });
    // The code then tells only of the cleanups, but a failed removal changes a command's exit code.
    if !cleanups.is_empty() && !removals.is_empty() {
        meta["failed_removals"] = removals.len().into();
    }
    Some(Failure::new(code, sentences.join(" ")).meta(meta))
}

/// Adds the declared values that plugins have dropped to the failure of a successful operation. Their objects exist, so
/// nothing is undone.
fn with_dropped_values(progress: &Progress, leaks: Option<Failure>) -> Option<Failure> {
    let writes = progress
        .plan
        .steps
        .iter()
        .filter(|step| matches!(step.action, Action::Create | Action::Update | Action::Replace));
    let dropped = writes.filter_map(|step| {
        Some((step.id, dropped_message(step, progress.row_of(step.id)?.current.as_ref()?)?))
    });
    let (steps, messages): (Vec<StepId>, BTreeSet<String>) = dropped.take(MAX_LISTED_FAILURES).unzip();
    if messages.is_empty() {
        return leaks;
    }
    let mut failure =
        leaks.unwrap_or_else(|| Failure::new(ErrorCode::ValueDropped, "The deploy is incomplete."));
    failure.meta.get_or_insert_with(|| json!({}))["dropped_values"] = json!(steps);
    failure.message = format!("{} {}", failure.message, Vec::from_iter(messages).join(" "));
    Some(failure)
}

/// Formats a leaked object as `native id (label)`.
fn describe_leak(progress: &Progress, step: StepId) -> String {
    let object = leaked_object(progress, step);
    let label = progress.step(step).map_or("", |step| step.label.as_str());
    format!("{} ({label})", object.as_ref().map_or("", NativeId::as_str))
}

/// The id of the object that a step was to delete.
fn leaked_object(progress: &Progress, step: StepId) -> Option<NativeId> {
    if let Some(object) = progress.facts.steps.get(step.index())?.forward.acts_on.clone() {
        return Some(object);
    }
    let planned = progress.step(step)?;
    match &planned.action {
        Action::Cleanup { native_id: Some(native_id) } => Some(native_id.clone()),
        Action::Cleanup { native_id: None } => match &planned.when {
            Condition::Replaced(on) => progress.facts.deposed_by(*on, &progress.plan),
            _ => None,
        },
        _ => progress.row_of(step)?.current.as_ref().map(|object| object.native_id.clone()),
    }
}

/// Formats the steps' resources as a list of `label (type)`.
fn describe_steps(progress: &Progress, steps: &[StepId]) -> String {
    let named = steps.iter().take(MAX_LISTED_FAILURES).filter_map(|step| progress.step(*step));
    let named: Vec<_> = named.map(|step| format!("{} ({})", step.label, step.type_name)).collect();
    named.join(", ")
}

/// The steps' failures as JSON, for the metadata of the operation's failure.
fn failures_json(progress: &Progress, steps: &[StepId], with_object: bool) -> Json {
    let entry = |step: &StepId| {
        let planned = progress.step(*step)?;
        let mut entry = serde_json::Map::new();
        entry.insert("logical_id".to_owned(), json!(planned.label));
        entry.insert("resource_type".to_owned(), json!(planned.type_name));
        if with_object && let Some(object) = leaked_object(progress, *step) {
            entry.insert("physical_resource_id".to_owned(), json!(object));
        }
        entry.insert("error".to_owned(), json!(progress.last_failure(TrackKey::forward(*step)).message));
        Some(Json::Object(entry))
    };
    steps.iter().take(MAX_LISTED_FAILURES).filter_map(entry).collect()
}
