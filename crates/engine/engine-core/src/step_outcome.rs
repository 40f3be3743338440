//! The objects and failures that steps end with when no answer to a call provides one.

use crate::step_properties::ResolvedProperties;
use formwork_core_model::{Action, Certainty, ErrorCode, Failure, NativeId, Object, Row, Step, Stored};
use formwork_planner::IgnoredChanges;

/// The object as it is after a `Record`, or after a step that found nothing left to do.
pub(crate) fn recorded(step: &Step, row: &Row, prepared: &ResolvedProperties) -> Option<Box<Object>> {
    let mut object = row.current.clone()?;
    object.deletion_policy = step.deletion_policy;
    if step.records_only_policy() || leaves_drift(step, row, prepared) {
        return Some(Box::new(object));
    }
    if step.has_inputs() {
        object.sent = prepared.sent.clone();
    }
    let seen = prepared.observed.clone().or_else(|| object.observed.as_ref().map(|(seen, _)| seen.clone()));
    if let Some(seen) = seen {
        // An ignored change stays a difference, which shows once its path is no longer ignored.
        let ignored = IgnoredChanges::from_metadata(&step.metadata);
        object.echo = ignored.map(|ignored| ignored.as_answered(None, &seen, &object.echo)).unwrap_or(seen);
        object.drifted_since = None;
        if object.certainty == Certainty::Uncertain {
            object.certainty = Certainty::Certain;
        }
    }
    Some(Box::new(object))
}

/// Whether a step changes only the settings of a row in which a sync has found drift. Its plan may not have read the object,
/// so nobody has accepted that drift.
fn leaves_drift(step: &Step, row: &Row, prepared: &ResolvedProperties) -> bool {
    step.action == Action::Record
        && !step.has_inputs()
        && prepared.observed.is_none()
        && row.current.as_ref().is_some_and(|object| object.drifted_since.is_some())
        && row.declared_metadata().lifecycle().ignore_changes == step.metadata.lifecycle().ignore_changes
}

/// The record of an adopted object. Its existing properties count as sent.
pub(crate) fn adopted(step: &Step, native_id: &NativeId, properties: Stored) -> Object {
    Object {
        native_id: native_id.clone(),
        type_name: step.type_name.clone(),
        target: step.target.clone(),
        deletion_policy: step.deletion_policy,
        sent: properties.clone(),
        echo: properties,
        observed: None,
        drifted_since: None,
        kept_marks: std::collections::BTreeMap::new(),
        unset: Vec::new(),
        dropped: Vec::new(),
        certainty: formwork_planner::adopted_certainty(step),
    }
}

/// The failure of a step whose object or row is not as the plan expected.
pub(crate) fn drifted(step: &Step, why: &str) -> Failure {
    Failure::new(ErrorCode::Drifted, format!("`{}` was not touched: {why}. Plan again.", step.label))
}

/// The failure of a step whose type is missing from the plan, because it did not exist when the plan was made.
pub(crate) fn not_pinned(step: &Step) -> Failure {
    let message = format!("The type `{}` is not registered, or its plugin is not installed.", step.type_name);
    Failure::new(ErrorCode::PluginUnavailable, message)
}

/// The failure of a canceled operation and of its unfinished steps.
pub(crate) fn canceled() -> Failure {
    Failure::new(ErrorCode::Canceled, "The operation was canceled.")
}
