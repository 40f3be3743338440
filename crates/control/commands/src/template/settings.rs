//! The changes of a formation that have no step: those of its outputs, metadata and parameters, and its own deletion.

use super::plan::FormationPlanInput;
use crate::records::formations::notes::NO_ECHO;
use crate::records::stacks::settings::SettingChange;
use formwork_access::authorise;
use formwork_core_model::{Json, mask};
use formwork_deploy::assess::Preview;
use formwork_services::services::Services;
use serde_json::Map;

/// The changes of a deploy of `template`. They show stored values, so a caller who may not get the formation sees none.
pub(super) fn changed_settings(
    services: &Services,
    plan_input: &FormationPlanInput<'_>,
    template: &Json,
    preview: &Preview,
) -> Vec<SettingChange> {
    let name = plan_input.name;
    let Some(record) = plan_input.existing else { return template_settings(name, &Json::Null, template) };
    if !authorise::may(plan_input.caller, &record.access_request("formations:GetFormation")) {
        return Vec::new();
    }
    let mut changes = template_settings(name, &record.template(&services.key).unwrap_or_default(), template);
    // A parameter that changes no resource may still change an output.
    if preview.shown.changes.iter().all(|change| change.details.shown_action.is_unchanged())
        && let Some(old) = &record.doc.resolved_parameters
        && let Some(new) = &preview.prepared.notes.resolved_parameters
    {
        let is_shown = |value: Option<&Json>| value.is_some_and(|value| value != NO_ECHO);
        let mut parameters = differences(name, "parameter", old, new);
        parameters.retain(|change| is_shown(change.before.as_ref()) && is_shown(change.after.as_ref()));
        changes.extend(parameters);
    }
    // A revision's values may have become secret since. Only its own view knows which.
    if plan_input.template_source.revision().is_some() {
        for value in changes.iter_mut().filter_map(|change| change.after.as_mut()) {
            *value = mask();
        }
    }
    changes
}

/// The outputs and metadata that differ between two templates of a formation, as they declare them.
pub fn template_settings(formation: &str, old: &Json, new: &Json) -> Vec<SettingChange> {
    let mut changes = differences(formation, "output", &old["outputs"], &new["outputs"]);
    changes.extend(differences(formation, "metadata", &old["metadata"], &new["metadata"]));
    changes
}

/// The deletion of the formation itself. It counts as a change, so that deleting an empty one is confirmed too.
pub(super) fn deletion(formation: &str) -> SettingChange {
    let effect = Some("deletes the formation and its outputs".to_owned());
    SettingChange { effect, ..change(formation, "formation", formation, Some(&formation.into()), None) }
}

/// The members that differ between two objects, in the order of the new one. The removed ones come last.
fn differences(formation: &str, kind: &str, old: &Json, new: &Json) -> Vec<SettingChange> {
    let removed = old.as_object().into_iter().flat_map(Map::keys).filter(|name| new.get(name).is_none());
    let names = new.as_object().into_iter().flat_map(Map::keys).chain(removed);
    let differing = names.filter(|name| old.get(name) != new.get(name));
    differing.map(|name| change(formation, kind, name, old.get(name), new.get(name))).collect()
}

fn change(
    formation: &str,
    kind: &str,
    name: &str,
    before: Option<&Json>,
    after: Option<&Json>,
) -> SettingChange {
    SettingChange {
        kind: kind.to_owned(),
        stack: Some(formation.to_owned()),
        name: name.to_owned(),
        before: before.cloned(),
        after: after.cloned(),
        effect: None,
        place: None,
    }
}
