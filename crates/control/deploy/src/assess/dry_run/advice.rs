//! Words the hint for a step that the platform refused in a dry run.

use super::{Obstacle, RefusedStep};
use crate::assess::GuardContext;
use crate::prepare::PreparedPlan;
use crate::shared::omitted::{cleared_value, has_value};
use formwork_core_model::{Action, Catalog as _, Ownership, Path, RowRef, Step};
use formwork_platform::{Platform, Referrer};

/// The most referrers that one hint names.
const MAX_NAMED: usize = 5;

/// The hint for a refused step, if its message does not say enough.
pub(crate) fn hint(context: &GuardContext<'_>, step: &Step, refused: &RefusedStep) -> Option<String> {
    let prepared = context.prepared;
    match &refused.obstacle {
        Obstacle::KeyHolder(holder) => Some(taken_key_hint(prepared, step, holder.as_ref())),
        Obstacle::Referrers(referrers) => {
            let named = referrers.iter().take(MAX_NAMED);
            let mut edits: Vec<String> =
                named.map(|(row, referrer)| referrer_hint(context, step, row.as_ref(), referrer)).collect();
            edits.dedup();
            Some(edits.join("; "))
        }
        Obstacle::None => omitted_properties_hint(prepared, step),
    }
}

/// The steps of a row.
fn steps_of<'p>(prepared: &'p PreparedPlan, row: Option<&'p RowRef>) -> impl Iterator<Item = &'p Step> {
    prepared.plan.steps.iter().filter(move |step| Some(&step.row) == row)
}

/// The hint for a step whose unique value another object has.
fn taken_key_hint(prepared: &PreparedPlan, step: &Step, holder: Option<&RowRef>) -> String {
    let label = &step.label;
    let Some(last) = steps_of(prepared, holder).last() else {
        return "another object has it already: choose another value, or import that object".to_owned();
    };
    let other = &last.label;
    let has = |wanted: &dyn Fn(&Step) -> bool| steps_of(prepared, holder).any(wanted);
    if last.row == step.row {
        format!(
            "the object that `{label}` replaces still has it: change the value too, or first apply without `{label}`"
        )
    } else if has(&|theirs| theirs.action.is_removal()) {
        let fate = if has(&Step::deletes_object) { "is deleted only afterwards" } else { "is retained" };
        if step.action != Action::Create {
            return format!("`{other}` has it, and {fate}: choose another value, or first delete `{other}`");
        }
        format!(
            "`{other}` has it, and {fate}. If you renamed that resource, set `alias` to `{other}` on `{label}`. \
             Otherwise choose another value, or first delete `{other}`"
        )
    } else if has(&|theirs| theirs.id > step.id && theirs.action.has_effect()) {
        format!(
            "`{other}` has it, and changes only afterwards. If `{other}` gives it up, apply that change first. \
             To swap two values, first give one of them a third"
        )
    } else {
        format!("`{other}` has it too: choose another value")
    }
}

/// The hint for a delete of an object that another still refers to.
fn referrer_hint(
    context: &GuardContext<'_>,
    step: &Step,
    row: Option<&RowRef>,
    referrer: &Referrer,
) -> String {
    let Referrer { id, type_name, property } = referrer;
    let Some(theirs) = steps_of(context.prepared, row).last() else {
        // Another caller may not be allowed to see that object.
        if context.caller.is_unlimited() {
            return format!("first remove it from `{property}` of `{id}`");
        }
        return format!("first remove it from `{property}` of each other `{type_name}` that has it");
    };
    let other = &theirs.label;
    if theirs.deletes_object() {
        return format!(
            "the object of `{other}` refers to it, and is deleted only afterwards: apply that change first"
        );
    }
    let rules = Platform::catalog().get(type_name);
    match rules.and_then(|rules| rules.schema().property(property).and_then(cleared_value)) {
        Some(cleared) => {
            format!("set `{other}.{property}` to `{cleared}`, or to a value without `{}`", step.label)
        }
        None => format!("remove `{}` from `{other}.{property}`", step.label),
    }
}

/// Names the properties that an update omits, and that take part in its refusal with the values that they keep.
fn omitted_properties_hint(prepared: &PreparedPlan, step: &Step) -> Option<String> {
    if step.action != Action::Update || prepared.plan.ownership(step) == Ownership::Full {
        return None;
    }
    let row = step.row_in(&prepared.rows)?;
    let object = row.current.as_ref()?;
    let declared = step.after.as_ref()?;
    let mut edits = Vec::new();
    for (name, property) in &prepared.plan.types.get(&step.type_name)?.schema.properties {
        if let Some(cleared) = cleared_value(property)
            && declared.at(&Path::of([name])).is_none()
            && has_value(object, name, property)
        {
            edits.push(format!("`{name}: {cleared}`"));
        }
    }
    if edits.is_empty() {
        return None;
    }
    Some(format!(
        "omitted properties keep their values; if one of them is the cause, declare {}",
        edits.join(" or ")
    ))
}
