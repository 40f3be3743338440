//! `--force=LABEL` for the drift that a plan would leave alone. It is reset where that is possible, and otherwise accepted.
//!
//! A reset sends the earlier value once. The state does not record it as declared, so the next plan omits it again.

use crate::planning::forced::{by_names, declaration};
use crate::planning::{FormaPlanInput, FormaPlanner};
use formwork_core_model::{
    Action, Desired, Diagnostic, ErrorCode, Expr, Json, Observation, Patch, Path, Plan, PluginHints, Row,
    Step, with_value,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::observe::drift::patches::patches_of;
use formwork_deploy::observe::drift_check::undeclared_by_row;
use formwork_deploy::shared::steps::ResourceKey;
use formwork_forma_model::Forma;
use formwork_planner::{UndeclaredChange, added_values};
use formwork_services::error::ControlError;
use serde_json::json;

/// Adjusts the declarations that `--force` names, and returns a warning for each value that it accepts.
///
/// # Errors
/// The store fails, or a provider cannot say whether it would reset a value.
pub(super) async fn end_forced_drift(
    planner: &FormaPlanner,
    caller: &AuthorisedCaller,
    forma: &Forma,
    input: &mut FormaPlanInput,
) -> Result<Vec<Diagnostic>, ControlError> {
    let mut warnings = Vec::new();
    if forma.selection.force.is_empty() {
        return Ok(warnings);
    }
    // The real plan reports any error of these two.
    let Ok(trial) = planner.consulted_plan(caller, input).await else { return Ok(warnings) };
    let Ok(consent) = by_names(&forma.resources, &trial.plan, &forma.selection.force, &[]) else {
        return Ok(warnings);
    };
    let mut undeclared =
        undeclared_by_row(&planner.services, &trial.plan.project, &input.rows, &input.observed).await?;
    for key in consent.forced.iter().chain(consent.forced_objects.keys()) {
        let steps = steps_of(&trial.plan, key);
        let Some(row) = kept_row(&steps, &input.rows).cloned() else { continue };
        let is_group = trial.plan.is_group(&row.type_name);
        let mut changes = undeclared.remove(&row.id).unwrap_or_default();
        changes.retain(|change| consent.forced.contains(key) || consent.forces_object(key, &change.path));
        changes.retain(|change| !changed_paths(&steps).any(|path| change.path.contains(path)));
        // A write of the content replaces it in every spelling.
        for content in planner.services.catalog.hints().contents(&row.type_name) {
            let spellings = content.spelling_paths();
            if changed_paths(&steps).any(|path| spellings.contains(path)) {
                changes.retain(|change| !spellings.contains(&change.path));
            }
        }
        let added =
            input.observed.get(&row.id).and_then(Observation::properties).map_or_default(added_values);
        for change in changes {
            let Some(resource) = declaration(&mut input.desired, key) else { continue };
            let is_declared = change.value_in(&resource.properties).is_some();
            let was_declared =
                row.current.as_ref().is_some_and(|object| change.value_in(&object.sent).is_some());
            let path = resource.path.clone();
            // A value that the source begins to declare needs nothing more.
            if is_declared && !was_declared {
                continue;
            }
            if added.iter().any(|(path, _)| *path == change.path) {
                resource.handling.recorded.get_or_insert_default().removed.push(change.path);
                continue;
            }
            if !is_declared && !is_group && reset(planner, caller, key, &row, &change, input).await? {
                continue;
            }
            let message = format!(
                "`{}.{}` cannot be reset, so `--force` accepts its live value",
                row.label, change.path
            );
            let place = input.desired.source_map.place(&path);
            let warning = Diagnostic::warning(ErrorCode::DriftedDiagnostic, path, message).at(place);
            warnings.push(warning.hint("to change it, declare the value that it should have"));
            accept(&mut input.desired, key, change.path);
        }
        // A patched value that the source omits has no earlier value to return to.
        for property in patches_of(&row).into_iter().flat_map(|(_, patched)| patched) {
            accept(&mut input.desired, key, Path::of([&property.name]));
        }
    }
    Ok(warnings)
}

/// Makes a declaration send a value's earlier one. Returns false, and changes nothing, unless an update then sets it.
async fn reset(
    planner: &FormaPlanner,
    caller: &AuthorisedCaller,
    key: &ResourceKey,
    row: &Row,
    change: &UndeclaredChange,
    input: &mut FormaPlanInput,
) -> Result<bool, ControlError> {
    for value in earlier_forms(planner.services.catalog.hints(), row.type_name.as_str(), change) {
        if send_once(planner, caller, key, &change.path, value, input).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The ways to declare a change's earlier value, in the order in which they are tried.
fn earlier_forms(hints: &PluginHints, type_name: &str, change: &UndeclaredChange) -> Vec<Json> {
    let had_no_elements = change.was.as_array().is_none_or(Vec::is_empty);
    if had_no_elements && hints.is_cleared_by_empty_block(type_name, &change.path) {
        return vec![json!([{}])];
    }
    // A read may fill unset members with empty strings that the provider rejects, as in a table's routes.
    let mut forms = vec![change.was.clone(), change.declarable_baseline()];
    forms.retain(|form| !form.is_null());
    forms.dedup();
    forms
}

/// Makes a declaration send a value without recording it, if an update then sets it.
async fn send_once(
    planner: &FormaPlanner,
    caller: &AuthorisedCaller,
    key: &ResourceKey,
    path: &Path,
    value: Json,
    input: &mut FormaPlanInput,
) -> Result<bool, ControlError> {
    let Some(resource) = declaration(&mut input.desired, key) else { return Ok(false) };
    let unadjusted = resource.clone();
    resource.properties = with_value(&resource.properties, path, Some(Expr::Plain(value)));
    resource.handling.recorded.get_or_insert_default().sent.push((path.clone(), None));
    let is_reset = match planner.consulted_plan(caller, input).await {
        Ok(trial) => updates(&steps_of(&trial.plan, key), path),
        Err(error) if is_rejection(&error) => false,
        Err(error) => return Err(error),
    };
    if !is_reset && let Some(resource) = declaration(&mut input.desired, key) {
        *resource = unadjusted;
    }
    Ok(is_reset)
}

/// Makes the live value at a path the one that later checks compare with.
fn accept(desired: &mut Desired, key: &ResourceKey, path: Path) {
    if let Some(resource) = declaration(desired, key) {
        resource.handling.recorded.get_or_insert_default().accepted.push(path);
    }
}

/// Whether a plan has failed for a declared value, and not for a provider that gave no answer.
fn is_rejection(error: &ControlError) -> bool {
    error.code == ErrorCode::ValidationFailed
        && error.diagnostics.iter().all(|found| found.code != ErrorCode::UnreadableResource)
}

/// Whether a resource's steps set the value at a path in place. A patch that is not final sends every declared value.
fn updates(steps: &[&Step], path: &Path) -> bool {
    let sends_all = steps.iter().any(|step| step.action == Action::Update && step.patch == Patch::AtRuntime);
    let is_changed = changed_paths(steps).any(|changed| changed.contains(path) || path.contains(changed));
    (sends_all || is_changed) && steps.iter().all(|step| step.action != Action::Replace)
}

/// The paths that some steps are known to change.
fn changed_paths<'s>(steps: &'s [&Step]) -> impl Iterator<Item = &'s Path> {
    steps.iter().flat_map(|step| step.patch_operations()).map(|change| &change.path)
}

/// The row of a resource's steps, if they keep its object.
fn kept_row<'r>(steps: &[&Step], rows: &'r [Row]) -> Option<&'r Row> {
    if steps.iter().any(|step| step.action == Action::Replace) {
        return None;
    }
    let id = steps.first()?.row.existing()?;
    rows.iter().find(|row| row.id == *id)
}

fn steps_of<'p>(plan: &'p Plan, key: &ResourceKey) -> Vec<&'p Step> {
    plan.steps.iter().filter(|step| step.key() == *key).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forms(property: &str, was: Json) -> Json {
        let mut hints = PluginHints::default();
        hints.add_cleared_by_empty_block("Role".to_owned(), &["policies".to_owned()]);
        let change = UndeclaredChange { path: Path::of([property]), was, is: json!([{ "name": "by-hand" }]) };
        earlier_forms(&hints, "Role", &change).into()
    }

    #[test]
    fn an_empty_block_is_sent_only_where_it_means_none() {
        assert_eq!(forms("policies", Json::Null), json!([[{}]]));
        assert_eq!(forms("policies", json!([])), json!([[{}]]));
        assert_eq!(forms("policies", json!([{ "name": "own" }])), json!([[{ "name": "own" }]]));
        assert_eq!(forms("rules", json!([])), json!([[]]));
        assert_eq!(forms("rules", Json::Null), json!([]));
    }

    #[test]
    fn a_value_is_tried_as_it_was_read_and_then_without_empty_members() {
        let read = json!([{ "gateway": "a", "peer": "", "port": 0 }]);
        assert_eq!(forms("routes", read.clone()), json!([read, [{ "gateway": "a", "port": 0 }]]));
    }
}
