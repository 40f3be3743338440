//! A patch names only what it changes, and a provider is sent the whole object: what a patch leaves out of a resource is
//! filled in from what is there, so that nothing is taken away (`forma-behaviour.md` §4.4).

use super::reach::declared;
use super::ready::Making;
use formwork_model::{Catalog, Expr, Observation, Ownership, Row, Schema, Segment, Stored};
use formwork_planner::Import;
use indexmap::IndexMap;
use std::collections::BTreeMap;

/// Completes the patched resources that have an object, or adopt one. Answers whether anything was filled in: that may
/// refer to stacks which are not loaded yet.
pub(super) fn complete(making: &mut Making, catalog: &dyn Catalog) -> bool {
    let Making { desired, rows, observed, imports, .. } = making;
    let mut has_filled = false;
    for stack in desired.stacks.iter_mut().filter(|stack| stack.ownership == Ownership::Additive) {
        let own = rows.iter().filter(|row| row.stack == stack.id && row.current.is_some());
        let own: BTreeMap<_, _> = own.map(|row| ((&row.type_name, &row.label), row)).collect();
        for resource in &mut stack.resources {
            let import =
                resource.import.clone().and_then(|id| imports.get(&(resource.type_name.clone(), id)));
            let mut labels = std::iter::once(&resource.label).chain(&resource.alias);
            let row = match import {
                Some(Import::Free(row)) => Some(&**row),
                _ => labels.find_map(|label| own.get(&(&resource.type_name, label)).copied()),
            };
            let (Some(row), Some(rules)) = (row, catalog.get(&resource.type_name)) else { continue };
            if let Some(whole) = whole(&resource.properties, rules.schema(), row, observed.get(&row.id)) {
                (resource.properties, has_filled) = (whole, true);
            }
        }
    }
    has_filled
}

/// A patch with the properties that it leaves out: as they were declared, or as somebody has changed them since. `None`
/// if there are none.
fn whole(patch: &Expr, schema: &Schema, row: &Row, seen: Option<&Observation>) -> Option<Expr> {
    let object = row.current.as_ref()?;
    let seen = match seen {
        Some(Observation::Present { properties, .. }) => properties,
        _ => &object.echo,
    };
    let mut members: IndexMap<_, _> = patch.members()?.into_iter().collect();
    let given = members.len();
    for (name, property) in &schema.properties {
        if members.contains_key(name) {
            continue;
        }
        let [sent, echo, now] =
            [&object.sent, &object.echo, seen].map(|of| of.child(&Segment::Key(name.clone())));
        // A secret is never taken from an answer, which hides it.
        let is_plain = |value: &Option<Stored>| value.as_ref().is_none_or(|value| value.as_plain().is_some());
        let was_changed = !property.hint.write_only && is_plain(&sent) && is_plain(&now) && now != echo;
        let value = if was_changed { now } else { sent };
        members.extend(value.map(|value| (name.clone(), declared(&value))));
    }
    (members.len() > given).then(|| Expr::object(members))
}
