//! Warns of the properties that a template has stopped declaring, and whose objects keep their values, and of the
//! secrets that have no value to keep.

use super::dropped_properties::EarlierDeclarations;
use formwork_core_model::{
    Action, Catalog as _, Condition, Desired, Diagnostic, ErrorCode, ExprLeaf, Json, Object, Path, Plan, Row,
    Segment,
};
use formwork_deploy::shared::omitted::{cleared_value, has_value, ignores_all_of, rules_if_keeping};
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The property with an agent's tools.
const BINDINGS: &str = "tool_bindings";

/// The warnings of properties that keep their values.
#[derive(Default)]
pub(super) struct KeptWarnings {
    /// For those of plugins' resources, whose defaults only their providers know.
    pub(super) defaults: Vec<Diagnostic>,
    /// For those of the types that keep every omitted property, and of the providers that plan.
    pub(super) omitted: Vec<Diagnostic>,
}

/// One warning for each property that the template has stopped declaring, and whose object keeps its value.
pub(super) fn warnings(
    desired: &Desired,
    earlier: &EarlierDeclarations<'_>,
    plan: &Plan,
    rows: &[Row],
    catalog: &TypeCatalog,
) -> KeptWarnings {
    // A new object has only the declared properties.
    let renewed: BTreeSet<_> = (plan.steps.iter())
        .filter(|step| {
            matches!(step.action, Action::Create | Action::Replace) && step.when == Condition::Always
        })
        .filter_map(|step| step.row.existing())
        .collect();
    let mut warnings = KeptWarnings::default();
    for (resource, row) in desired.resources().zip(&earlier.rows) {
        let Some(row) = row.filter(|row| !renewed.contains(&row.id)) else { continue };
        let (Some(rules), Some(object)) = (catalog.get(&resource.type_name), &row.current) else { continue };
        let keeps_all = rules_if_keeping(row, catalog).is_some();
        let plans = rules.abilities().plans;
        for (name, property) in &rules.schema().properties {
            // A provider that plans may reset the value.
            let is_kept = (keeps_all || property.hint.has_provider_default)
                && (!plans || is_left_by(plan, row, name))
                && earlier.declares(row, name)
                && resource.properties.at(&Path::of([name])).is_none()
                && has_value(object, name, property)
                && !ignores_all_of(resource.metadata.lifecycle(), name)
                && !(&**name == BINDINGS && deletes_all_tools(plan, rows, object));
            if !is_kept {
                continue;
            }
            let message = format!("`{}.{name}` is no longer declared, but keeps its value", resource.label);
            let hint = match cleared_value(property) {
                None if !keeps_all => {
                    "to change it, declare it again: only its provider knows its default".to_owned()
                }
                Some(cleared) if cleared.is_null() => format!("to clear it, declare `{name}: null`"),
                Some(default) => format!("it cannot be `null`; to reset it, declare `{name}: {default}`"),
                None => "it cannot be `null`; to change it, declare it again".to_owned(),
            };
            let path = resource.properties_path.key(Arc::clone(name));
            let warning = Diagnostic::warning(ErrorCode::MissingProperty, path, message);
            let list = if keeps_all || plans { &mut warnings.omitted } else { &mut warnings.defaults };
            list.push(warning.at(desired.source_map.key_place(&resource.path)).hint(hint));
        }
    }
    warnings
}

/// Whether a plan deletes every tool that an agent is bound to. Their bindings go with them.
fn deletes_all_tools(plan: &Plan, rows: &[Row], agent: &Object) -> bool {
    let deletes = plan.steps.iter().filter(|step| matches!(step.action, Action::Delete { .. }));
    let deleted: BTreeSet<_> = deletes.filter_map(|step| step.row.existing()).collect();
    let objects = rows.iter().filter(|row| deleted.contains(&row.id)).filter_map(|row| row.current.as_ref());
    let ids: Vec<&str> = objects.map(|object| object.native_id.as_str()).collect();
    let is_deleted = |binding: &Json| binding["tool_id"].as_str().is_some_and(|id| ids.contains(&id));
    agent.echo.masked()[BINDINGS].as_array().is_some_and(|bindings| bindings.iter().all(is_deleted))
}

/// Whether a plan leaves the value of a row's dropped property as drift.
fn is_left_by(plan: &Plan, row: &Row, name: &str) -> bool {
    let steps = plan.steps.iter().filter(|step| step.row.existing() == Some(&row.id));
    let mut left = steps.filter_map(|step| step.recorded.as_ref()).flat_map(|recorded| &recorded.baseline);
    left.any(|(path, _)| *path == Path::of([name]))
}

/// One warning for each secret of a plugin's resource that is to keep its previous value, and has none. It is left out.
pub(super) fn lost_secrets(
    desired: &Desired,
    earlier: &EarlierDeclarations<'_>,
    catalog: &TypeCatalog,
) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    for (resource, row) in desired.resources().zip(&earlier.rows) {
        let Some(object) = row.and_then(|row| row.current.as_ref()) else { continue };
        let Some(rules) = catalog.get(&resource.type_name).filter(|rules| rules.target_namespace().is_some())
        else {
            continue;
        };
        resource.properties.for_each_leaf(&mut |path, leaf| {
            let Some(Segment::Key(name)) = path.segments().first() else { return };
            let is_secret = rules
                .schema()
                .property(name)
                .is_some_and(|property| property.hint.write_only || property.hint.opaque);
            if matches!(leaf, ExprLeaf::KeepPrevious) && is_secret && object.sent.at(path).is_none() {
                let message =
                    format!("The secret `{}.{path}` has no previous value, so it is not set", resource.label);
                let path = resource.properties_path.join(path);
                let place = desired.source_map.place(&path);
                let warning = Diagnostic::warning(ErrorCode::SecretUnavailableDiagnostic, path, message);
                warnings.push(warning.at(place).hint("pass its parameter"));
            }
        });
    }
    warnings
}

/// One warning for each `sub` that keeps its whole value for lack of a parameter, although its other parts may have changed.
pub(super) fn kept_texts(desired: &Desired, template: &Json, earlier: &Json) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    for resource in desired.resources() {
        resource.properties.for_each_leaf(&mut |path, leaf| {
            if !matches!(leaf, ExprLeaf::KeepPrevious) {
                return;
            }
            let full = resource.properties_path.join(path);
            let sub = full.key("sub");
            let Some(text) = sub.get(template).and_then(Json::as_str) else { return };
            let is_edited = sub.get(earlier).is_none_or(|earlier| earlier != text);
            if is_edited || text.matches("${").count() > 1 {
                let message = format!(
                    "`{}.{path}` lacks a parameter, so it keeps its whole value, and no change to its other parts applies",
                    resource.label
                );
                let place = desired.source_map.place(&full);
                let warning = Diagnostic::warning(ErrorCode::MissingParameter, full, message);
                warnings.push(warning.at(place).hint("pass all of its parameters"));
            }
        });
    }
    warnings
}
