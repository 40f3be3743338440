//! Writes a second state, for the code from which a stack was imported. The import kept each address as a label.

use super::paths::replace_in;
use super::writer::Writer;
use crate::state_file::{ProviderConfig, address_parts, call_of, selects, without_keys};
use formwork_model::{Json, MODULE_TYPE};
use std::collections::{BTreeMap, BTreeSet};

/// The name of that state's file.
pub(super) const FILE: &str = "original-addresses.tfstate";

/// The address of a managed object, in the parts that a state has.
struct ObjectAddress<'a> {
    module: String,
    provider_type: &'a str,
    name: &'a str,
    key: Option<Json>,
}

impl<'a> ObjectAddress<'a> {
    fn parse(address: &'a str) -> Option<Self> {
        let parts: Vec<&str> = address_parts(address).collect();
        let [modules @ .., provider_type, last] = &parts[..] else { return None };
        let (name, key) = match last.split_once('[') {
            Some((name, key)) => (name, Some(serde_json::from_str(key.strip_suffix(']')?).ok()?)),
            None => (*last, None),
        };
        let is_valid = modules.chunks(2).all(|call| matches!(call, ["module", _]));
        is_valid.then(|| Self { module: modules.join("."), provider_type, name, key })
    }
}

/// The original addresses of the resources and calls, by their addresses in the export.
#[derive(Default)]
struct Originals<'a>(BTreeMap<String, &'a str>);

impl Originals<'_> {
    /// The original of an exported address, which may lie inside a call.
    fn original(&self, address: &str) -> Option<String> {
        let outer = call_of(address).unwrap_or(address);
        Some(format!("{}{}", self.0.get(outer)?, &address[outer.len()..]))
    }

    /// An element of the exported state's `resources` under its original address, if it has one.
    fn entry(&self, exported: &Json) -> Option<Json> {
        let mut entry = exported.clone();
        let mut key = None;
        if let Some(module) = exported["module"].as_str() {
            let original = self.original(module)?;
            // All instances of a call share the directory into which `init` fetches its module.
            let fetched = |call: &str| without_keys(call).replacen("module.", ".terraform/modules/", 1);
            replace_in(&mut entry["instances"], &fetched(call_of(module)?), &fetched(call_of(&original)?));
            entry["module"] = original.into();
        } else {
            let original =
                self.original(&format!("{}.{}", exported["type"].as_str()?, exported["name"].as_str()?))?;
            let address = ObjectAddress::parse(&original)?;
            entry["name"] = address.name.into();
            if !address.module.is_empty() {
                entry["module"] = address.module.into();
            }
            key = address.key;
        }
        for instance in entry["instances"].as_array_mut()? {
            if let Some(key) = &key {
                instance["index_key"] = key.clone();
            }
            let dependencies = instance["dependencies"].as_array().into_iter().flatten();
            let dependencies: BTreeSet<String> =
                dependencies.filter_map(|on| Some(without_keys(&self.original(on.as_str()?)?))).collect();
            instance["dependencies"] = dependencies.into_iter().collect();
        }
        Some(entry)
    }
}

impl<'a> Writer<'a> {
    /// The text of the exported `state` with the original addresses; `None` if no label is an address. `names` has the
    /// exported name of each resource.
    pub(super) fn original_state(&mut self, state: &Json, names: &BTreeMap<usize, String>) -> Option<String> {
        let (originals, others) = self.originals(names);
        if originals.0.is_empty() {
            return None;
        }
        for label in others {
            self.notes.push(format!(
                "`{label}` is not in `{FILE}`, since its label is not a Terraform address. To include it, rename it first"
            ));
        }
        let providers = self.original_providers();
        // The export has an entry for each object, and the original one for each block.
        let mut blocks: BTreeMap<[String; 4], Json> = BTreeMap::new();
        for mut entry in self.state.iter().filter_map(|entry| originals.entry(entry)) {
            if let Some(provider) = entry["provider"].as_str().and_then(|own| providers.get(own)) {
                entry["provider"] = provider.as_str().into();
            }
            let instances = std::mem::take(entry["instances"].as_array_mut()?);
            let block = ["module", "mode", "type", "name"].map(|part| entry[part].to_string());
            blocks.entry(block).or_insert(entry)["instances"].as_array_mut()?.extend(instances);
        }
        let mut state = state.clone();
        state["resources"] = blocks.into_values().collect();
        Some(format!("{state:#}\n"))
    }

    /// The labels that are addresses, and the other labels of managed resources and calls.
    fn originals(&self, names: &BTreeMap<usize, String>) -> (Originals<'a>, Vec<&'a str>) {
        let mut originals = Originals::default();
        let mut others = Vec::new();
        for (position, name) in names {
            if self.written.get(position).is_some_and(|written| selects("data", &written.address)) {
                continue;
            }
            let resource = &self.stack.resources[*position];
            let label = resource.label.as_str();
            let scope = if resource.type_name == MODULE_TYPE {
                (call_of(label) == Some(label)).then_some("module")
            } else {
                let own =
                    self.catalog.type_of(&resource.type_name).map(|(own, _)| own.provider_type.as_str());
                own.filter(|own| {
                    ObjectAddress::parse(label).is_some_and(|address| address.provider_type == *own)
                })
            };
            match scope {
                Some(scope) => _ = originals.0.insert(format!("{scope}.{name}"), label),
                None => others.push(label),
            }
        }
        (originals, others)
    }

    /// The original names of provider configurations in a state, by the exported ones. The import labels a target
    /// `STACK-PROVIDER[-ALIAS]`.
    fn original_providers(&self) -> BTreeMap<String, String> {
        let original = |label: &str| {
            let [(_, configuration)] = self.configurations.of_target(label) else { return None };
            let exported = self.configurations.in_state(*configuration);
            let config = ProviderConfig::parse(&exported)?;
            let alias = match label.strip_prefix(&format!("{}-{}", self.stack.label, config.name()))? {
                "" => String::new(),
                rest => format!(".{}", rest.strip_prefix('-')?),
            };
            Some((exported, format!("provider[\"{}\"]{alias}", config.source)))
        };
        self.stack.targets.iter().filter_map(|target| original(&target.label)).collect()
    }
}
