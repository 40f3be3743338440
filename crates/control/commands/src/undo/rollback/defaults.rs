//! Finds the provider's defaults that later operations have overridden. Inside a group, a rollback cannot send them one by one.

use crate::undo::added::{added, is_blank, is_restriction, property_of, sendable};
use crate::undo::change::{Change, Changes, UndoAction};
use formwork_core_model::group::{GroupChanges, RESOURCES};
use formwork_core_model::{
    Action, Catalog as _, Json, OperationId, Path, Plan, Row, RowObject, Segment, Step, Stored, same,
};
use formwork_deploy::shared::omitted::ignores_all_of;
use formwork_deploy::shared::secrets::kept_secrecy::{is_secret_at, sent};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Notes them for the resources that exist both then and now. A property counts even if it is no longer declared, since it
/// has kept its value.
pub(super) async fn find_overridden(
    services: &Services,
    changes: &mut Changes,
    to: &OperationId,
) -> Result<(), ControlError> {
    let mut plans: BTreeMap<OperationId, Option<Arc<Plan>>> = BTreeMap::new();
    for change in changes.values_mut().filter(|change| change.intended == UndoAction::Return) {
        let Some(then) = &change.then else { continue };
        for (path, operation) in first_declarations(&services.catalog, change) {
            for id in [&operation, to] {
                if !plans.contains_key(id) {
                    plans.insert(id.clone(), services.reader.plan(id).await?);
                }
            }
            let steps = plans[&operation].iter().flat_map(|plan| &plan.steps);
            let declaring: Vec<&Step> = steps.filter(|step| step.row.existing() == Some(&then.id)).collect();
            let earlier = if is_restriction(&change.now, property_of(&path)) {
                Err("it limits what the object may do")
            } else {
                earlier_value(then, &path, plans[to].as_deref(), &declaring)
            };
            change.applied.defaults.insert(path, earlier);
        }
    }
    Ok(())
}

/// The first operation that has declared each such property of a resource, unless that is ignored or secret by now.
fn first_declarations(catalog: &TypeCatalog, change: &Change) -> BTreeMap<Path, OperationId> {
    let mut first = BTreeMap::new();
    let now = &change.now;
    let earlier = change.earlier().filter(|earlier| earlier.type_name == now.type_name);
    let rules = catalog.get(&now.type_name).filter(|rules| !rules.abilities().data_source);
    let (Some(earlier), Some(present), Some(rules)) = (earlier, sent(now), rules) else { return first };
    let earlier = earlier.sent.masked();
    let mut left = present;
    for (operation, found) in &change.applied.versions {
        let defaults =
            added(rules.schema(), &earlier, &left.masked()).into_iter().filter(|added| added.has_default);
        first.extend(defaults.map(|added| (added.path, operation.clone())));
        left = found;
    }
    first.retain(|path, _| {
        !ignores_all_of(now.declared_metadata().lifecycle(), property_of(path))
            && !is_secret_at(present, path)
    });
    first
}

/// A message for each overridden default that the `steps` of a resource leave as it is.
pub(super) fn remaining(change: &Change, steps: &[&Step], catalog: &TypeCatalog) -> Vec<String> {
    let label = &change.now.label;
    let mut messages = Vec::new();
    if steps.iter().any(|step| matches!(step.action, Action::Create | Action::Replace)) {
        return messages;
    }
    for (path, earlier) in &change.applied.defaults {
        let resets = |step: &&Step| step.patch_operations().iter().any(|own| path.contains(&own.path));
        if let Err(reason) = earlier
            && !steps.iter().any(resets)
        {
            messages.push(format!("`{label}.{path}` was added later, and is not rolled back: {reason}"));
        }
    }
    if let Some(attributes) = remaining_in_group(change, steps, catalog) {
        messages.push(format!(
            "The defaults inside `{label}` are not checked: it gained an input later, and this rollback does not reset {attributes}"
        ));
    }
    messages
}

/// The list of the attributes that stay different in a group which gained an input later, if there are any.
fn remaining_in_group(group: &Change, steps: &[&Step], catalog: &TypeCatalog) -> Option<String> {
    let earlier = group.earlier()?;
    let present = group.now.current.as_ref()?;
    let declared = earlier.sent.masked();
    let mut versions = group.applied.versions.iter().map(|(_, sent)| sent).chain([&present.sent]);
    if !versions.any(|sent| has_addition(&declared, &sent.masked())) {
        return None;
    }
    let before = earlier.echo.masked();
    let after = present.echo.masked();
    let mut remaining = Vec::new();
    for RowObject { address, .. } in catalog.inner_objects(present) {
        let Some(original) = before[RESOURCES].get(address) else { continue };
        for (name, value) in after[RESOURCES][address].as_object().into_iter().flatten() {
            let is_alike = same(&original[name], value) || is_blank(&original[name]) && is_blank(value);
            if !is_alike && !steps.iter().any(|step| changes_attribute(step, address, name)) {
                remaining.push(format!("`{address}.{name}`"));
            }
        }
    }
    (!remaining.is_empty()).then(|| remaining.join(", "))
}

/// Whether `later` has a value, at any depth, where `earlier` has none.
fn has_addition(earlier: &Json, later: &Json) -> bool {
    match later {
        Json::Null => false,
        Json::Object(members) => members.iter().any(|(name, value)| has_addition(&earlier[name], value)),
        Json::Array(items) => items.iter().enumerate().any(|(at, item)| has_addition(&earlier[at], item)),
        _ => earlier.is_null(),
    }
}

/// Whether a group's step changes an attribute, or makes its object anew.
fn changes_attribute(step: &Step, address: &str, name: &str) -> bool {
    let key = Segment::Key(name.into());
    let group = GroupChanges::decode(step);
    let Some(object) = group.objects.iter().find(|object| object.address == address) else { return false };
    object.action.deletes() || object.attributes.iter().any(|change| change.path.first() == Some(&key))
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
