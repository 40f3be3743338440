//! Finds out whether Terraform keeps a state for a root that is about to be created.

use super::{backend, state_file};
use crate::module::root::Module;
use crate::state_file::StateFile;
use std::path::Path;

/// Whether a root has a backend, or a state with objects in its checkout.
pub(in crate::module) fn exists(module: &Module, checkout: Option<&Path>, workspace: &str) -> bool {
    let directory = module.files.join(&module.manifest.directory);
    let mut own = module.sources.iter().filter(|source| source.directory == directory);
    let local = checkout.and_then(|path| std::fs::read_to_string(path.join(state_file(workspace))).ok());
    own.any(|source| backend::is_declared(&source.text))
        || local.is_some_and(|text| StateFile::parse(&text).is_ok_and(|state| !state.instances.is_empty()))
}
