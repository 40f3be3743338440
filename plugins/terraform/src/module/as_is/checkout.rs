//! Compares a root's package with its checkout, from which it reads all files but its configuration.

use super::layout::cleaned;
use crate::local_files;
use crate::module::edited_files::digests;
use crate::module::manifest::LEFT_OUT_FILE;
use crate::module::root::Module;
use crate::module::stored::CallState;
use crate::module::workspace::is_configuration;
use crate::provider::printable;
use formwork_plugin::{Finding, FindingCode};
use std::fs;
use std::path::{Path, PathBuf};

/// The finding that a run would read a file that is not as in the package.
pub(in crate::module) fn finding(module: &Module, checkout: &Path, stored: &CallState) -> Option<Finding> {
    let top = checkout.join("../".repeat(module.manifest.directory.matches('/').count()));
    let mut paths: Vec<String> = digests(module).into_keys().filter(|path| is_data(path)).collect();
    // A file that was added since matters only to code that lists a directory above it.
    if module.mentions(&["fileset", "source_dir"]) {
        let directories: Vec<PathBuf> = paths.iter().map(|path| Path::new(path).with_file_name("")).collect();
        let is_listed = |path: &str| directories.iter().any(|above| Path::new(path).starts_with(above));
        paths.extend(stored.files.keys().filter(|path| is_data(path) && is_listed(path)).cloned());
    }
    let written = written_files(checkout, stored);
    let edited = paths.iter().filter_map(|path| path.strip_prefix("main/")).find(|path| {
        let live = top.join(path);
        let is_written = written.contains(&cleaned(&live));
        !is_written && fs::read(live).ok() != fs::read(module.files.join("main").join(path)).ok()
    })?;
    Some(Finding::new(FindingCode::CheckoutDiffers).about(printable(edited)))
}

fn is_data(path: &str) -> bool {
    !is_configuration(path) && !path.ends_with(LEFT_OUT_FILE)
}

/// The files and archives that the root itself writes.
fn written_files(checkout: &Path, stored: &CallState) -> Vec<PathBuf> {
    let document = stored.document();
    let mut written: Vec<&str> = Vec::new();
    for resource in document["resources"].as_array().into_iter().flatten() {
        let kind = resource["type"].as_str().unwrap_or_default();
        for instance in resource["instances"].as_array().into_iter().flatten() {
            let attributes = &instance["attributes"];
            written.extend(local_files::path_of(kind, attributes).filter(|_| resource["mode"] == "managed"));
            written.extend(attributes["output_path"].as_str());
        }
    }
    written.into_iter().map(|path| cleaned(&checkout.join(path))).collect()
}
