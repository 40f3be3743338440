//! Resets the provider's defaults that later operations have overridden.

use super::past::Undone;
use crate::undo::added::{added, sendable};
use formwork_core_model::{
    Action, Catalog as _, Diagnostic, ErrorCode, Label, OperationId, Patch, Path, Plan, Row, RowId, Segment,
    Step, Stored, same,
};
use formwork_deploy::shared::omitted::ignores_all_of;
use formwork_deploy::shared::secrets::kept_secrecy::{is_secret_at, sent};
use formwork_platform::Platform;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A property with a provider's default that a later operation has declared.
pub(super) struct Overridden {
    /// The row of the earlier declaration.
    pub(super) row: RowId,
    label: Label,
    pub(super) path: Path,
    /// The value to return to, or why that cannot be sent.
    pub(super) earlier: Result<Stored, &'static str>,
}

/// Finds them for the resources that exist both then and now. A property counts even if it is no longer declared, since it
/// has kept its value.
pub(super) async fn overridden_defaults(
    services: &Services,
    undone: &[Undone],
    to: &OperationId,
) -> Result<Vec<Overridden>, ControlError> {
    let mut plans: BTreeMap<&OperationId, Option<Arc<Plan>>> = BTreeMap::new();
    let mut all = Vec::new();
    for resource in undone {
        let (Some(then), Some(now)) = (&resource.then, &resource.now) else { continue };
        for (path, operation) in first_declarations(&services.catalog, resource) {
            for id in [operation, to] {
                if !plans.contains_key(id) {
                    plans.insert(id, services.reader.plan(id).await?);
                }
            }
            let steps = plans[operation].iter().flat_map(|plan| &plan.steps);
            let declaring: Vec<&Step> = steps.filter(|step| step.row.existing() == Some(&then.id)).collect();
            let earlier = if is_restriction(now, &path) {
                Err("it limits what the object may do")
            } else {
                earlier_value(then, &path, plans[to].as_deref(), &declaring)
            };
            all.push(Overridden { row: then.id.clone(), label: then.label.clone(), path, earlier });
        }
    }
    Ok(all)
}

/// The first operation that has declared each such property of a resource, unless that is ignored or secret by now.
fn first_declarations<'a>(catalog: &TypeCatalog, resource: &'a Undone) -> BTreeMap<Path, &'a OperationId> {
    let mut first = BTreeMap::new();
    let now = resource.row();
    let (Some(earlier), Some(present), Some(rules)) =
        (resource.then.as_ref().and_then(sent), sent(now), catalog.get(&now.type_name))
    else {
        return first;
    };
    if rules.abilities().data_source
        || resource.then.as_ref().is_some_and(|then| then.type_name != now.type_name)
    {
        return first;
    }
    let earlier = earlier.masked();
    let mut left = present;
    for (operation, found) in &resource.versions {
        let defaults =
            added(rules.schema(), &earlier, &left.masked()).into_iter().filter(|added| added.has_default);
        first.extend(defaults.map(|added| (added.path, operation)));
        left = found;
    }
    first.retain(|path, _| {
        !ignores_all_of(now.declared_metadata().lifecycle(), property_of(path))
            && !is_secret_at(present, path)
    });
    first
}

impl Overridden {
    /// The warning that a rollback's plan leaves the property as it is, if it does.
    pub(super) fn remainder(&self, plan: &Plan) -> Option<Diagnostic> {
        let Self { row, label, path, earlier } = self;
        let reason = earlier.as_ref().err()?;
        let resets = |step: &Step| match (&step.action, &step.patch) {
            (Action::Create | Action::Replace, _) => true,
            (_, Patch::Final(changes)) => changes.iter().any(|change| path.contains(&change.path)),
            _ => false,
        };
        if plan.steps.iter().any(|step| step.row.existing() == Some(row) && resets(step)) {
            return None;
        }
        let message = format!("`{label}.{path}` was added later, and is not rolled back: {reason}");
        let warning =
            Diagnostic::warning(ErrorCode::InvalidValue, Path::of(["resources", label.as_str()]), message);
        Some(
            warning
                .refined(ErrorCode::CannotRollBack)
                .hint("declare the value that it should have, and apply"),
        )
    }
}

/// The value of an undeclared property after the plan that a rollback returns to. The `declaring` steps of a later one may have
/// found another, which was set by hand in between.
fn earlier_value(
    then: &Row,
    path: &Path,
    destination: Option<&Plan>,
    declaring: &[&Step],
) -> Result<Stored, &'static str> {
    let read_by = |step: &Step| sendable(step.before.as_ref()?, path);
    let mut steps: Vec<&Step> = destination.into_iter().flat_map(|plan| &plan.steps).collect();
    steps.retain(|step| {
        (&step.stack, &step.type_name, &step.label) == (&then.stack, &then.type_name, &then.label)
    });
    let answered = then.current.as_ref().and_then(|object| sendable(&object.echo, path));
    let has_written =
        steps.iter().any(|step| matches!(step.action, Action::Create | Action::Update | Action::Replace));
    let seen = if has_written { answered.clone() } else { steps.iter().copied().find_map(read_by) };
    if let Some(value) = seen {
        return Ok(value);
    }

    let found = declaring.iter().copied().find_map(read_by).ok_or("it had no value that can be sent")?;
    let value = found.comparable();
    let mut declared = declaring.iter().filter_map(|step| step.after.as_ref()?.at(path));
    let is_set_by_hand = match answered {
        Some(answered) => !same(&answered.comparable(), &value),
        None => declared.any(|declared| same(&declared.masked(), &value)),
    };
    if is_set_by_hand {
        return Err("it was set outside Formwork, and its value after that operation is not known");
    }
    Ok(found)
}

fn is_restriction(row: &Row, path: &Path) -> bool {
    let value = row.current.as_ref().and_then(|object| object.echo.at(path));
    value
        .is_some_and(|value| Platform::is_restriction(&row.type_name, property_of(path), &value.comparable()))
}

fn property_of(path: &Path) -> &str {
    match path.segments().first() {
        Some(Segment::Key(name)) => name,
        _ => "",
    }
}
