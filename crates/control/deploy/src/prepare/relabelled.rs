//! Finds the drift that a new label would hide.
//!
//! Some providers report a changed object as gone, and their create overwrites it. Under its old label that is drift.
//! Under a new one, the plan only forgets one resource and creates another.

use crate::prepare::PreparedPlan;
use crate::shared::takeover::{required_in, sent_at};
use formwork_core_model::{
    Action, Json, Observation, Path, Plan, Row, RowId, RowRef, Step, StepId, TypeName,
};
use formwork_planner::{ObjectName, with_plain_path};
use formwork_rules::without_id_suffix;
use std::collections::{BTreeMap, BTreeSet};

/// The steps that forget an object as gone, while another resource is created with the same required properties.
pub(crate) fn recreated(prepared: &PreparedPlan) -> BTreeSet<StepId> {
    let plan = &*prepared.plan;
    let is_gone = |id: &RowId| matches!(prepared.observed.get(id), Some(Observation::Gone { .. }));
    let forgotten: BTreeMap<&RowId, StepId> = (plan.steps.iter())
        .filter_map(|step| match (&step.action, &step.row) {
            (Action::Forget, RowRef::Existing(id)) if is_gone(id) => Some((id, step.id)),
            _ => None,
        })
        .collect();
    if forgotten.is_empty() {
        return BTreeSet::new();
    }
    let creates = plan.steps.iter().filter(|step| matches!(step.action, Action::Create | Action::Replace));
    let declared: BTreeSet<_> = creates.filter_map(|step| declared_key(plan, step)).collect();
    let is_declared = |row: &Row| sent_key(plan, row).is_some_and(|key| declared.contains(&key));
    let rows = prepared.rows.iter().filter(|row| forgotten.contains_key(&row.id) && is_declared(row));
    rows.map(|row| forgotten[&row.id]).collect()
}

/// The [`key`] of the object that a step declares.
fn declared_key(plan: &Plan, step: &Step) -> Option<(TypeName, String)> {
    let after = step.after.as_ref()?;
    key(plan, &step.type_name, |path| after.at(path).map_or(Some(Json::Null), |value| value.comparable()))
}

/// The [`key`] of a row's object, from the properties last sent. `None` for an object with an identity of its own,
/// which is reported as gone only if nothing has that identity.
fn sent_key(plan: &Plan, row: &Row) -> Option<(TypeName, String)> {
    let object =
        row.current.as_ref().filter(|object| without_id_suffix(object.native_id.as_str()).is_some())?;
    key(plan, &object.type_name, |path| Some(sent_at(object, path)))
}

/// Identifies an object by its type and the values of its required properties; `None` unless its provider plans.
fn key(
    plan: &Plan,
    type_name: &TypeName,
    value: impl Fn(&Path) -> Option<Json>,
) -> Option<(TypeName, String)> {
    let pinned = plan.types.get(type_name).filter(|pinned| pinned.abilities.plans)?;
    let paths = required_in(&pinned.schema);
    Some((type_name.clone(), ObjectName::values_at(&paths, |path| value(path).map(with_plain_path))?))
}
