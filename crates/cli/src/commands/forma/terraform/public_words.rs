//! Finds out which words of a state's sensitive strings are public.
//!
//! A Terraform state marks a whole string as sensitive, such as a URL with a password. It does not say whether the
//! URL's user and host also came from a sensitive variable, so this module looks for them in the configuration.

use super::root::{Root, installed_module};
use super::source::Input;
use crate::args::ImportTerraform;
use formwork_hcl::Configuration;
use formwork_hcl_import::{assigned_values, public_words, words_among};
use formwork_plugin_terraform::state_file::without_keys;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// For each instance, the words of its attributes that its module has in the clear. Without a configuration there are none.
pub(super) fn by_instance<'i>(arguments: &ImportTerraform, input: &'i Input) -> Vec<BTreeSet<&'i str>> {
    let of_module = |module: &str| {
        if module.is_empty() {
            let root = Root::read(arguments, input).ok()?;
            return Some(public_words(&root.configuration, root.variables.expose()));
        }
        // Converts `module.net.module.subnets` to `net.subnets`, the key in Terraform's list of installed modules.
        let key = module.split('.').skip(1).step_by(2).collect::<Vec<_>>().join(".");
        let directory = input.directory.join(installed_module(&input.directory, &key, "Dir")?);
        let configuration = Configuration::read(&directory).ok()?;
        Some(public_words(&configuration, &assigned_values(&configuration, &|_| None, &[]).ok()?))
    };
    let instances = &input.state.instances;
    // Port numbers count as public in every module.
    let ports = instances.iter().filter_map(|instance| instance.json.expose()["attributes"]["port"].as_u64());
    let ports: BTreeSet<String> = ports.map(|port| port.to_string()).collect();
    let mut by_module = BTreeMap::new();
    let mut all = Vec::new();
    for instance in instances {
        let known: &BTreeSet<String> = by_module
            .entry(without_keys(&instance.module))
            .or_insert_with_key(|module| &of_module(module).unwrap_or_default() | &ports);
        let attributes: &Value = &instance.json.expose()["attributes"];
        all.push(words_among(attributes, known));
    }
    all
}
