//! The properties that a step changes, each with its old and its new value.

use formwork_core_model::{
    Action, Json, Object, Observation, Patch, PatchOp, Path, Plan, Planned, Segment, SourceRange, Step,
    Stored, UpdateMethod, same,
};
use formwork_planner::{ChangeDecision, Comparison, TextPart, added_values, with_values};
use indexmap::IndexMap;
use std::sync::Arc;

/// A top-level property, or a setting, that a change sets, alters or removes.
#[derive(Clone, Debug, Default)]
pub struct PropertyChange {
    /// Its name.
    pub name: Arc<str>,
    /// Its old value; `None` if it is not set.
    pub before: Option<Stored>,
    /// Its new value; `None` if it is removed.
    pub after: Option<Planned>,
    /// The unknown or secret strings in `after` that can be shown in part, by their paths from it.
    pub partial_texts: Vec<(Path, Vec<TextPart>)>,
    /// The paths, from the resource's properties, whose change forces a replacement.
    pub forces_replacement: Vec<Path>,
    /// Whether it is a collection whose order has no meaning.
    pub unordered: bool,
    /// Where it is declared.
    pub place: Option<SourceRange>,
}

impl PropertyChange {
    /// The change from one plain value to another; `None` if they are the same.
    pub(crate) fn between(name: &str, before: Option<Json>, after: Option<Json>) -> Option<Self> {
        let is_same = match (&before, &after) {
            (Some(before), Some(after)) => same(before, after),
            (before, after) => before == after,
        };
        let before = before.map(Stored::Plain);
        let after = after.map(Planned::Plain);
        (!is_same).then(|| Self { name: name.into(), before, after, ..Self::default() })
    }
}

/// The changes that a step makes to its object's properties.
pub(super) fn changes(
    plan: &Plan,
    step: &Step,
    object: Option<&Object>,
    observed: Option<&Observation>,
) -> Option<Vec<PropertyChange>> {
    match step.action {
        _ if step.recreates_lost() || plan.only_repairs(step) => Some(Vec::new()),
        Action::Create => {
            // A create lists its properties here only if one of them is secret or unknown.
            let members = step.after.as_ref().filter(|after| after.as_plain().is_none())?.members()?;
            let set =
                |(name, value)| PropertyChange { name, after: Some(value), ..PropertyChange::default() };
            Some(members.into_iter().map(set).collect())
        }
        Action::Update | Action::Replace => {
            if let Patch::Final(patch) = &step.patch
                && plan.abilities(&step.type_name).plans
            {
                return Some(super::provider::by_property(plan, step, patch));
            }
            let observed = observed.and_then(Observation::properties);
            Some(by_property(plan, step, object, &patch(plan, step, object, observed)))
        }
        Action::Read => Some(super::arguments::changes(step)),
        Action::Rename { .. } | Action::Edit { .. } | Action::Adopt { .. } => Some(Vec::new()),
        _ => None,
    }
}

/// The step's patch. A step that waits for a reference, or that moves its object, has none, so one is computed.
fn patch(plan: &Plan, step: &Step, object: Option<&Object>, observed: Option<&Stored>) -> Vec<PatchOp> {
    // An adoption's patch is empty if it only writes the secrets that the object has.
    let is_adoption = |other: &Step| other.row == step.row && matches!(other.action, Action::Adopt { .. });
    if let Patch::Final(patch) = &step.patch
        && (!patch.is_empty() || plan.steps.iter().any(is_adoption))
    {
        return patch.clone();
    }
    let (Some(desired), Some(pinned)) = (&step.after, plan.types.get(&step.type_name)) else {
        return Vec::new();
    };
    let comparison = Comparison {
        schema: &pinned.schema,
        capabilities: &pinned.capabilities,
        ownership: plan.ownership(step),
        desired,
        object,
        observed,
    };
    let mut patch = match formwork_planner::diff(&comparison) {
        ChangeDecision::NoOp | ChangeDecision::Record => Vec::new(),
        ChangeDecision::Update { patch }
        | ChangeDecision::Replace { patch, .. }
        | ChangeDecision::Undetermined { patch, .. } => patch,
    };
    if object.is_none() {
        // An object that is being imported has no row yet, so the diff treated every property as new.
        for operation in &mut patch {
            operation.before = step.before.as_ref().and_then(|before| before.at(&operation.path));
        }
        patch.retain(|operation| {
            let after = operation.after.as_ref().and_then(Planned::comparable);
            let sides = operation.before.as_ref().zip(after);
            sides.is_none_or(|(before, after)| !same(&before.comparable(), &after))
        });
    }
    patch
}

/// One change for each top-level property that a patch touches.
fn by_property(plan: &Plan, step: &Step, object: Option<&Object>, patch: &[PatchOp]) -> Vec<PropertyChange> {
    let schema = plan.types.get(&step.type_name).map(|pinned| &pinned.schema);
    let mut changes: IndexMap<Arc<str>, PropertyChange> = IndexMap::new();
    for operation in patch {
        let Some(key @ Segment::Key(name)) = operation.path.segments().first() else { continue };
        let change = changes.entry(Arc::clone(name)).or_insert_with(|| {
            let current = match operation.path.segments() {
                [_] => operation.before.clone(),
                _ => step.before.as_ref().and_then(|before| before.child(key)),
            };
            let after = step.after.as_ref().and_then(|after| after.child(key));
            let [sent, echo] = [object.map(|object| &object.sent), object.map(|object| &object.echo)]
                .map(|value| value?.child(key));
            let method =
                schema.and_then(|schema| schema.property(name)).map(|property| &property.hint.update_method);
            PropertyChange {
                name: Arc::clone(name),
                before: old_value(sent, echo, current, after.as_ref()),
                after,
                partial_texts: Vec::new(),
                forces_replacement: Vec::new(),
                unordered: matches!(method, Some(UpdateMethod::Set | UpdateMethod::EntitySet(_))),
                place: operation.place.clone(),
            }
        });
        if operation.immutable && step.action == Action::Replace {
            change.forces_replacement.push(operation.path.clone());
        }
    }
    // The properties of a read lack the values that others have added.
    for (path, value) in step.before.iter().flat_map(added_values) {
        if let [Segment::Key(name), within @ ..] = path.segments()
            && patch.iter().any(|operation| operation.path == path && operation.after.is_none())
            && let Some(change) = changes.get_mut(name)
        {
            let before = change.before.take().unwrap_or_default();
            change.before = Some(with_values(&before, &[(within.iter().cloned().collect(), value)]));
        }
    }
    changes.into_values().collect()
}

/// Chooses the old value to show. If a collection still equals the provider's last response, this is the value that
/// was sent, because the provider's defaults and formatting inside it are not changes made by this plan.
fn old_value(
    sent: Option<Stored>,
    echo: Option<Stored>,
    current: Option<Stored>,
    after: Option<&Planned>,
) -> Option<Stored> {
    let comparable = |value: &Option<Stored>| value.as_ref().map(Stored::comparable);
    let was = comparable(&echo);
    let is = comparable(&current);
    if was == is {
        let is_scalar = is.is_some_and(|is| !is.is_array() && !is.is_object());
        return match sent {
            Some(sent) if !is_scalar => Some(sent),
            None if after.is_none() => None,
            _ => current,
        };
    }
    // The value drifted. Apply the same rule to each member, so that only the drift is shown.
    let (Some(sent), Some(echo), Some(now)) = (sent, echo, &current) else { return current };
    let (Some(declared), Some(seen)) = (sent.members(), now.members()) else { return current };
    let mut members = IndexMap::new();
    for (name, _) in declared.into_iter().chain(seen) {
        if members.contains_key(&name) {
            continue;
        }
        let key = Segment::Key(Arc::clone(&name));
        let after = after.and_then(|after| after.child(&key));
        let value = old_value(sent.child(&key), echo.child(&key), now.child(&key), after.as_ref());
        members.extend(value.map(|value| (name, value)));
    }
    Some(Stored::object(members))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn old(sent: Json, echo: Json, current: Json, after: Json) -> Option<Json> {
        let stored = |value: Json| Some(Stored::Plain(value));
        old_value(stored(sent), stored(echo), stored(current), Some(&Planned::Plain(after)))?.into_plain()
    }

    #[test]
    fn provider_defaults_inside_a_collection_are_not_shown_as_removed() {
        let sent = json!([{ "name": "a" }]);
        let echo = json!([{ "name": "a", "nullable": true }]);
        assert_eq!(old(sent.clone(), echo.clone(), echo, json!([{ "name": "b" }])), Some(sent));
    }

    #[test]
    fn drift_is_shown_without_the_defaults_beside_it() {
        let sent = json!({ "size": 1 });
        let echo = json!({ "size": 1, "zone": "a" });
        let current = json!({ "size": 2, "zone": "a", "added": true });
        assert_eq!(old(sent.clone(), echo, current, sent), Some(json!({ "size": 2, "added": true })));
    }

    #[test]
    fn a_scalar_is_shown_as_the_provider_has_it() {
        assert_eq!(old(json!("A"), json!("a"), json!("a"), json!("B")), Some(json!("a")));
    }
}
