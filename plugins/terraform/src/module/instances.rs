//! Removes instances from a module's Terraform state, and inserts them at new addresses. Nothing here does I/O.

use super::providers::short;
use super::{CALL, inner_address};
use crate::failure::Failure;
use crate::state_file::{ProviderConfig, without_keys};
use formwork_model::Json;
use formwork_rules::{AddressKey, ObjectAddress};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The most addresses that an error suggests.
const MAX_SUGGESTED: usize = 5;

/// One object, apart from any state. All of it is secret.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Instance {
    /// Its address in the call that it comes from.
    pub(super) address: String,
    /// Its resource's `provider`.
    pub(super) provider: Json,
    /// Its element of `instances`, with its private data, schema version and status.
    pub(super) json: Json,
}

impl Instance {
    pub(super) fn provider_config(&self) -> Option<ProviderConfig> {
        ProviderConfig::parse(self.provider.as_str()?)
    }
}

/// Reads an address that the host or a parcel has.
pub(super) fn parsed(address: &str) -> Result<ObjectAddress, Failure> {
    ObjectAddress::parse(address).ok_or_else(|| Failure::rejected(format!("`{address}` is not an address")))
}

/// The address of a managed resource in a state, without a key.
pub(super) fn resource_address(resource: &Json) -> Option<ObjectAddress> {
    if resource["mode"] != "managed" {
        return None;
    }
    ObjectAddress::parse(inner_address(&address_from_root(resource)))
}

/// The address of a state's resource as the root module has it, without its mode.
pub(super) fn address_from_root(resource: &Json) -> String {
    ["module", "type", "name"].map(|key| resource[key].as_str().unwrap_or_default()).join(".")
}

/// The address of one element of a resource's `instances`, with its key and any deposed key.
pub(super) fn instance_address(resource: &ObjectAddress, instance: &Json) -> ObjectAddress {
    let mut address = resource.clone();
    if let Some(part) = &mut address.resource {
        part.key = match &instance["index_key"] {
            Json::String(name) => Some(AddressKey::Name(name.clone())),
            other => other.as_u64().map(AddressKey::Index),
        };
    }
    address.deposed = instance["deposed"].as_str().map(str::to_owned);
    address
}

/// The addresses of a state's objects.
pub(super) fn addresses(state: &Json) -> Vec<ObjectAddress> {
    let mut all = Vec::new();
    for resource in state["resources"].as_array().into_iter().flatten() {
        let Some(address) = resource_address(resource) else { continue };
        let instances = resource["instances"].as_array().into_iter().flatten();
        all.extend(instances.map(|instance| instance_address(&address, instance)));
    }
    all
}

/// The error for an address that selects none of these objects.
pub(super) fn not_found(selector: &ObjectAddress, all: &[ObjectAddress]) -> Failure {
    let is_near = |address: &&ObjectAddress| address.resource_type() == selector.resource_type();
    let near: Vec<String> = all.iter().filter(is_near).take(MAX_SUGGESTED).map(ToString::to_string).collect();
    let hint = if near.is_empty() {
        "`formwork state show` lists the call's objects".to_owned()
    } else {
        format!("Did you mean `{}`?", near.join("`, `"))
    };
    Failure::rejected(format!("the call has no object at `{selector}`. {hint}"))
}

/// Takes the objects that any of the selectors stands for, deposed ones included. Each must stand for at least one.
pub(super) fn take(state: &mut Json, selectors: &[ObjectAddress]) -> Result<Vec<Instance>, Failure> {
    let all = addresses(state);
    if let Some(idle) = selectors.iter().find(|selector| !all.iter().any(|address| selector.selects(address)))
    {
        return Err(not_found(idle, &all));
    }
    let mut taken = Vec::new();
    let Some(resources) = state["resources"].as_array_mut() else { return Ok(taken) };
    resources.retain_mut(|resource| {
        let Some(own) = resource_address(resource) else { return true };
        let provider = resource["provider"].clone();
        let Some(instances) = resource["instances"].as_array_mut() else { return true };
        instances.retain_mut(|instance| {
            let address = instance_address(&own, instance);
            let is_selected = selectors.iter().any(|selector| selector.selects(&address));
            if is_selected {
                let json = instance.take();
                taken.push(Instance { address: address.to_string(), provider: provider.clone(), json });
            }
            !is_selected
        });
        !instances.is_empty()
    });
    Ok(taken)
}

/// A move of objects into a state.
#[derive(Clone, Copy)]
pub(super) struct InstanceMove<'a> {
    /// The address that selected them.
    pub(super) from: &'a ObjectAddress,
    pub(super) to: &'a ObjectAddress,
    /// Whether they were taken from the same state.
    pub(super) is_within_call: bool,
}

impl InstanceMove<'_> {
    /// The new address of the object that was at `old`.
    fn address_of(self, old: &ObjectAddress) -> Result<ObjectAddress, Failure> {
        let Self { from, to, .. } = self;
        if from.deposed.is_some() || to.deposed.is_some() {
            return Err(Failure::rejected(
                "a deposed object moves only with its instance; leave out `(deposed …)`",
            ));
        }
        if from.resource_type() != to.resource_type() {
            let kind = |address: &ObjectAddress| {
                address.resource_type().map_or_else(|| "a module".to_owned(), |name| format!("a `{name}`"))
            };
            return Err(Failure::rejected(format!(
                "the source is {}, and `{to}` is {}. A move cannot change the type",
                kind(from),
                kind(to)
            )));
        }
        from.moved(old, to).ok_or_else(|| {
            Failure::rejected(format!(
                "`{from}` stands for all its instances, and `{to}` for one. Name one instance, such as `{old}`, or \
                 leave out the new key"
            ))
        })
    }
}

/// Puts objects at their new addresses. Returns the old address of each, by the new one.
pub(super) fn put(
    state: &mut Json,
    instances: Vec<Instance>,
    arrival: InstanceMove<'_>,
) -> Result<BTreeMap<String, String>, Failure> {
    let present = addresses(state);
    let mut moves = Vec::new();
    // Dependencies name resources without keys, from the root module.
    let mut renamed = BTreeMap::new();
    for instance in instances {
        let old = parsed(&instance.address)?;
        let new = arrival.address_of(&old)?;
        if present.iter().any(|other| other.modules == new.modules && other.resource == new.resource) {
            let occupied = ObjectAddress { deposed: None, ..new };
            return Err(Failure::rejected(format!(
                "the call already has an object at `{occupied}`. Choose another address, or move that object first"
            )));
        }
        renamed.insert(dependency_name(&old), dependency_name(&new));
        moves.push((instance, new));
    }
    if arrival.is_within_call {
        follow_in_dependents(state, &renamed, &present);
    }
    let mut moved = BTreeMap::new();
    for (mut instance, new) in moves {
        // A dependency that moves too gets its new name. One that stays behind is kept only within the same call.
        let own = dependency_name(&new);
        let named = instance.json["dependencies"].as_array().into_iter().flatten().filter_map(Json::as_str);
        let kept = named.filter_map(|name| {
            renamed.get(name).map(String::as_str).or(arrival.is_within_call.then_some(name))
        });
        let kept: Json = kept.filter(|name| *name != own).collect();
        instance.json["dependencies"] = kept;
        moved.insert(new.to_string(), instance.address.clone());
        insert(state, instance, &new)?;
    }
    Ok(moved)
}

/// The name by which a state's `dependencies` refer to an object's resource: from the root module, without keys.
fn dependency_name(address: &ObjectAddress) -> String {
    let current = ObjectAddress { deposed: None, ..address.clone() };
    format!("{CALL}.{}", without_keys(&current.to_string()))
}

/// Lets the objects that depend on a renamed resource depend on its new name too, since a destroy has only the state to
/// order its deletes by. A name that is `present` already has dependencies of its own, which could close a cycle.
fn follow_in_dependents(state: &mut Json, renamed: &BTreeMap<String, String>, present: &[ObjectAddress]) {
    let present: BTreeSet<String> = present.iter().map(dependency_name).collect();
    let resources = state["resources"].as_array_mut().into_iter().flatten();
    for instance in resources.filter_map(|resource| resource["instances"].as_array_mut()).flatten() {
        let Some(names) = instance.get_mut("dependencies").and_then(Json::as_array_mut) else { continue };
        let new = names.iter().filter_map(|name| renamed.get(name.as_str()?));
        let new: Vec<Json> =
            new.filter(|name| !present.contains(*name)).map(|name| name.as_str().into()).collect();
        names.extend(new);
    }
}

/// Adds an instance to the resource at its address, which is created if the state has none.
fn insert(state: &mut Json, instance: Instance, address: &ObjectAddress) -> Result<(), Failure> {
    let damaged = || Failure::Broken("the module's state has an unknown format".to_owned());
    let mut own = ObjectAddress { deposed: None, ..address.clone() };
    let part = own.resource.as_mut().ok_or_else(damaged)?;
    let key = part.key.take();
    let full_name = part.name.clone();
    let (kind, name) = full_name.split_once('.').ok_or_else(damaged)?;
    let config = |provider: &Json| {
        let config = ProviderConfig::parse(provider.as_str()?)?;
        Some((short(&config.source), config.alias))
    };

    let Instance { provider, mut json, .. } = instance;
    let members = json.as_object_mut().ok_or_else(damaged)?;
    members.shift_remove("index_key");
    members.extend(key.map(|key| match key {
        AddressKey::Index(index) => ("index_key".to_owned(), index.into()),
        AddressKey::Name(name) => ("index_key".to_owned(), name.into()),
    }));
    let resources = state["resources"].as_array_mut().ok_or_else(damaged)?;
    match resources.iter_mut().find(|resource| resource_address(resource).as_ref() == Some(&own)) {
        Some(resource) if config(&resource["provider"]) != config(&provider) => {
            return Err(Failure::rejected(format!(
                "the instances of `{own}` use another configuration of their provider than this object, and a resource \
                 has only one. Choose another address"
            )));
        }
        Some(resource) => resource["instances"].as_array_mut().ok_or_else(damaged)?.push(json),
        None => {
            let nested = own.modules.iter().map(|module| format!("module.{module}"));
            let module = std::iter::once(CALL.to_owned()).chain(nested).collect::<Vec<_>>().join(".");
            resources.push(json!({
                "module": module, "mode": "managed", "type": kind, "name": name, "provider": provider, "instances": [json],
            }));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROVIDER: &str = "provider[\"example.com/a/a\"]";

    fn state() -> Json {
        let resource = |module: &str, name: &str, instances: Json| json!({ "module": module, "mode": "managed", "type": "a_b", "name": name, "provider": PROVIDER, "instances": instances });
        let node = json!([
            { "index_key": 0, "status": "tainted", "schema_version": 3, "private": "AA==", "attributes": { "id": "new" } },
            { "index_key": 0, "deposed": "00000001", "attributes": { "id": "old" } },
            { "index_key": 1, "attributes": { "id": "second" } },
        ]);
        let user = json!([{ "attributes": { "id": "user" }, "dependencies": ["module.this.a_b.node"] }]);
        json!({ "resources": [
            resource("module.this", "node", node),
            resource("module.this.module.sub[\"x/y\"]", "user", user),
        ] })
    }

    fn rename(state: &mut Json, from: &str, to: &str) -> Result<BTreeMap<String, String>, String> {
        let mut moved = || {
            let from = parsed(from)?;
            let taken = take(state, std::slice::from_ref(&from))?;
            put(state, taken, InstanceMove { from: &from, to: &parsed(to)?, is_within_call: true })
        };
        moved().map_err(|failure| failure.to_string())
    }

    fn listed(state: &Json) -> Vec<String> {
        addresses(state).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_instance_moves_with_all_that_the_state_has_of_it() {
        let mut state = state();
        rename(&mut state, "a_b.node[0]", r#"module.new[1].a_b.main["a.\"b"]"#).expect("it moves");
        let new = r#"module.new[1].a_b.main["a.\"b"]"#;
        let deposed = format!("{new} (deposed 00000001)");
        assert_eq!(listed(&state), ["a_b.node[1]", r#"module.sub["x/y"].a_b.user"#, new, deposed.as_str()]);
        let moved = &state["resources"][2];
        assert_eq!(moved["module"], "module.this.module.new[1]");
        let kept = ["status", "schema_version", "private"].map(|key| moved["instances"][0][key].clone());
        assert_eq!(kept, [json!("tainted"), json!(3), json!("AA==")]);
        assert_eq!(
            state["resources"][1]["instances"][0]["dependencies"],
            json!(["module.this.a_b.node", "module.this.module.new.a_b.main"])
        );
    }

    #[test]
    fn a_move_that_would_lose_or_mix_objects_is_refused() {
        for (from, to, reason) in [
            ("a_b.node[1]", "a_b.node[0]", "already has an object at `a_b.node[0]`"),
            ("a_b.node", "a_b.other[0]", "stands for all its instances"),
            ("a_b.node[1]", "a_c.node", "cannot change the type"),
            ("module.sub", "a_b.other", "cannot change the type"),
            ("a_b.node[0] (deposed 00000001)", "a_b.other", "only with its instance"),
            ("a_b.node[2]", "a_b.other", "Did you mean `a_b.node[0]`"),
        ] {
            let refusal = rename(&mut state(), from, to).expect_err(from);
            assert!(refusal.contains(reason), "{refusal}");
        }
    }

    #[test]
    fn the_instances_of_a_resource_keep_one_provider_configuration() {
        let mut state = state();
        state["resources"][1]["provider"] = format!("{PROVIDER}.west").into();
        let refusal =
            rename(&mut state, r#"module.sub["x/y"].a_b.user"#, "a_b.node[2]").expect_err("refused");
        assert!(refusal.contains("another configuration"), "{refusal}");
    }
}
