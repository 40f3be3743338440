//! Lists the objects of a plan as the elements of `resource_changes`, still with the placeholders of a report.

use super::values::{declared, shaped};
use super::{Layout, Place, ProviderType, full_name};
use crate::state_file::address_parts;
use formwork_core_model::has_mask;
use formwork_forma_model::plan_export::{PlannedAction, PlannedResource};
use formwork_model::{Json, mask};
use serde_json::{Map, json};

const NO_OP: &str = "no-op";

/// The objects of a plan, and the notes about those that are missing or inexact.
#[derive(Default)]
pub(super) struct Objects {
    pub(super) all: Vec<Json>,
    pub(super) notes: Vec<String>,
    /// Whether a group can be planned only during the apply.
    pub(super) has_deferred: bool,
}

impl Objects {
    pub(super) fn from_layout(layout: &Layout<'_>) -> Self {
        let mut objects = Self::default();
        for (position, resource) in layout.plan.resources.iter().enumerate() {
            match layout.places.get(&position) {
                Some(place) => match place.kind {
                    Some(kind) => objects.add_resource(place, kind),
                    None => objects.add_group(layout, place),
                },
                None => objects.notes.push(format!(
                    "`{}/{}` is left out: `{}` is not a Terraform provider's type",
                    resource.stack, resource.label, resource.type_name
                )),
            }
        }
        objects.all.sort_by(|left, right| left["address"].as_str().cmp(&right["address"].as_str()));
        objects
    }

    /// Adds a provider's resource. The actions are those of the plan, and the values those of its reports.
    fn add_resource(&mut self, place: &Place<'_>, kind: ProviderType<'_>) {
        let resource = place.resource;
        let outline = json!({
            "address": place.address,
            "mode": kind.mode(),
            "type": kind.name,
            "name": place.name,
            "provider_name": full_name(kind.source),
            "schema_version": place.report()["resource_changes"][0]["schema_version"].as_u64().unwrap_or_default(),
        });
        for (index, deposed) in resource.deposed.iter().enumerate() {
            let mut object = outline.clone();
            object["deposed"] = format!("{:08x}", index + 1).into();
            object["change"] = removed(deposed.removal, &shaped(kind.block, &deposed.stored));
            self.all.push(object);
        }
        let actions = &resource.actions;
        let reported = |key: &str| {
            let all = resource.reports.iter().rev();
            all.map(|report| &report.expose()["resource_changes"][0]["change"][key])
                .find(|value| !value.is_null())
                .cloned()
        };
        let is_new = matches!(actions[..], [PlannedAction::Create | PlannedAction::Read]);
        let mut before = if is_new {
            Json::Null
        } else {
            reported("before").unwrap_or_else(|| shaped(kind.block, &resource.stored))
        };
        // Terraform does not list a data source that its plan has read.
        if actions.is_empty() && (kind.is_data || before.is_null()) {
            return;
        }
        let after = match (&actions[..], reported("after")) {
            ([], _) => before.clone(),
            ([PlannedAction::Delete | PlannedAction::Forget], _) => Json::Null,
            (_, Some(after)) => after,
            (_, None) => {
                if !kind.is_data {
                    self.notes.push(format!(
                        "`{}` lacks its provider's defaults: the provider plans it only during the apply",
                        place.address
                    ));
                }
                declared(kind.block, &resource.sent)
            }
        };
        if resource.reports.is_empty() {
            mask_like(&mut before, &after);
        }
        let mut object = outline;
        object["change"] = json!({ "actions": words(actions), "before": before, "after": after });
        if let Some(paths) = reported("replace_paths").filter(|_| actions.len() > 1) {
            object["change"]["replace_paths"] = paths;
        }
        if resource.is_imported {
            object["change"]["importing"] = json!({});
        }
        if let Some(former) = &place.former_address {
            object["previous_address"] = former.as_str().into();
        }
        self.all.push(object);
    }

    /// Adds the objects of a call or a root: those of its report, and those that share its own fate.
    fn add_group(&mut self, layout: &Layout<'_>, place: &Place<'_>) {
        let resource = place.resource;
        let reported = place.report()["resource_changes"].as_array();
        let mut objects = reported.cloned().unwrap_or_default();
        let is_planned = reported.is_some()
            || matches!(resource.actions[..], [] | [PlannedAction::Delete | PlannedAction::Forget]);
        if !is_planned {
            self.has_deferred = true;
            self.notes.push(format!(
                "the changes inside `{}` are left out: it can be planned only during the apply",
                name_of(resource)
            ));
        }
        if !resource.deposed.is_empty() {
            self.notes
                .push(format!("the cleanup of the replaced objects of `{}` is left out", name_of(resource)));
        }
        // The plan may drop a change that the program has planned, and then nothing runs.
        if resource.actions.is_empty() {
            objects.retain(|object| !object["change"]["before"].is_null());
            for object in &mut objects {
                object["change"] = removed(None, &object["change"]["before"]);
            }
        }
        for (address, member) in &resource.members {
            let successor = objects.iter_mut().find(|object| object["address"] == *address);
            match (member.removal, successor) {
                (Some(removal), Some(object)) => {
                    object["change"]["actions"] = words(&[removal, PlannedAction::Create]);
                    let mut before = member.stored.clone();
                    mask_like(&mut before, &object["change"]["after"]);
                    object["change"]["before"] = before;
                }
                (removal, None) if removal.is_some() || reported.is_none() && is_planned => {
                    let mut object = outline(layout, address);
                    object["change"] = removed(removal, &member.stored);
                    objects.push(object);
                }
                _ => {}
            }
        }
        for object in &mut objects {
            readdress(object, place);
        }
        self.all.extend(objects);
    }
}

/// The member `output_changes` of a root. Its outputs stay as they are if the plan has no change of it.
pub(super) fn outputs(root: &Place<'_>) -> Map<String, Json> {
    let mut outputs = root.report()["output_changes"].as_object().cloned().unwrap_or_default();
    if root.resource.actions.is_empty() {
        outputs.retain(|_, change| change["actions"][0] != "create");
        for change in outputs.values_mut() {
            *change = removed(None, &change["before"]);
        }
    }
    outputs
}

fn name_of(resource: &PlannedResource) -> String {
    format!("{}/{}", resource.stack, resource.label)
}

/// Terraform's list of actions.
fn words(actions: &[PlannedAction]) -> Json {
    let word = |action: &PlannedAction| match action {
        PlannedAction::Create => "create",
        PlannedAction::Update => "update",
        PlannedAction::Delete => "delete",
        PlannedAction::Forget => "forget",
        PlannedAction::Read => "read",
    };
    if actions.is_empty() { json!([NO_OP]) } else { actions.iter().map(word).collect() }
}

/// The change of an existing object that is removed, or else stays.
fn removed(removal: Option<PlannedAction>, before: &Json) -> Json {
    json!({ "actions": words(removal.as_slice()), "before": before, "after": removal.is_none().then_some(before) })
}

/// Masks the old values of the attributes that have a secret now.
fn mask_like(before: &mut Json, after: &Json) {
    for (name, value) in before.as_object_mut().into_iter().flatten() {
        if !value.is_null() && has_mask(&after[name]) {
            *value = mask();
        }
    }
}

/// An element of `resource_changes` as far as an address in a group's response gives it.
fn outline(layout: &Layout<'_>, address: &str) -> Json {
    let deposed = address.strip_suffix(')').and_then(|rest| rest.rsplit_once(" (deposed "));
    let address = deposed.map_or(address, |(address, _)| address);
    let parts: Vec<&str> = address_parts(address).collect();
    let [modules @ .., kind, own] = &parts[..] else { return json!({ "address": address }) };
    let (name, key) = own.strip_suffix(']').and_then(|own| own.split_once('[')).unwrap_or((*own, ""));
    let mut object =
        json!({ "address": address, "mode": "managed", "type": kind, "name": name, "schema_version": 0 });
    if !modules.is_empty() {
        object["module_address"] = modules.join(".").into();
    }
    if let Ok(index) = serde_json::from_str::<Json>(key) {
        object["index"] = index;
    }
    if let Some((_, key)) = deposed {
        object["deposed"] = key.into();
    }
    // A type begins with its provider's name.
    let prefix = kind.split('_').next();
    let provider =
        layout.catalog.providers.iter().find(|provider| provider.source.rsplit('/').next() == prefix);
    if let Some(provider) = provider {
        object["provider_name"] = full_name(&provider.source).into();
    } else if prefix == Some("terraform") {
        object["provider_name"] = "terraform.io/builtin/terraform".into();
    }
    object
}

/// Moves an object of a group into the group's module.
fn readdress(object: &mut Json, place: &Place<'_>) {
    let module = &place.address;
    if module.is_empty() {
        return;
    }
    let own = |key: &str| object[key].as_str().map(str::to_owned);
    let [address, previous, inner] = ["address", "previous_address", "module_address"].map(own);
    let address = address.unwrap_or_default();
    object["address"] = format!("{module}.{address}").into();
    object["module_address"] =
        inner.map_or_else(|| module.clone(), |inner| format!("{module}.{inner}")).into();
    if previous.is_some() || place.former_address.is_some() && !object["change"]["before"].is_null() {
        let former = place.former_address.as_ref().unwrap_or(module);
        object["previous_address"] = format!("{former}.{}", previous.unwrap_or(address)).into();
    }
}
