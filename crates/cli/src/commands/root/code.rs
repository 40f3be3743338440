//! The parsed code of a root, from which the client finds the states that it writes and reads.

use super::Root;
use super::variables::Variables;
use formwork_client::roots::RootCode;
use formwork_hcl::{Configuration, Dialect, ModuleCode, REMOTE_STATE};
use formwork_module_install::Bundle;
use formwork_plugin_terraform::module::module_paths;
use std::collections::BTreeMap;

/// The code of a root. Its modules are parsed again only if one of them may read a state.
pub(super) fn from_root(root: &Root, bundle: &Bundle, variables: &Variables) -> RootCode {
    let own = ModuleCode { configuration: root.configuration.clone(), path: ".".to_owned() };
    let mut modules = BTreeMap::from([(String::new(), own)]);
    let is_of_module = |path: &str| {
        let (directory, name) = path.rsplit_once('/').unwrap_or_default();
        Configuration::is_file(name) && bundle.manifest.calls.iter().any(|call| call.directory == directory)
    };
    let mut files = bundle.files.files.iter().filter(|(path, _)| is_of_module(path));
    if files.any(|(_, file)| String::from_utf8_lossy(&file.content).contains(REMOTE_STATE)) {
        let paths = module_paths(&bundle.manifest);
        for call in &bundle.manifest.calls {
            // The bundle was made from this code, so it parses.
            if let Ok(Some(configuration)) = bundle.files.configuration(&call.directory, Dialect::OpenTofu) {
                let path = paths[call.key.as_str()].display().to_string();
                modules.insert(call.key.clone(), ModuleCode { configuration, path });
            }
        }
    }
    RootCode { directory: root.directory.clone(), modules, inputs: variables.constants(&root.configuration) }
}
