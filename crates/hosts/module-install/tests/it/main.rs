//! The tests of this crate, linked as one program. Every server is on loopback, and every repository is local.

mod archives;
mod local;
mod offline;
mod pointers;
mod private_files;
mod remote;
mod root;
mod sources;

use formwork_module_install::{Bundle, Fetcher, ModuleError};
use std::fs;
use std::path::Path;

fn write(directory: &Path, files: &[(&str, &str)]) {
    for (name, text) in files {
        let path = directory.join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        fs::write(path, text).expect("written");
    }
}

fn directory(files: &[(&str, &str)]) -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    write(directory.path(), files);
    directory
}

fn call(name: &str, source: &str) -> String {
    format!("module \"{name}\" {{\n  source = \"{source}\"\n}}\n")
}

async fn of_project(project: &Path, source: &str) -> Result<Bundle, ModuleError> {
    Fetcher::default().bundle(project, source, None).await
}

fn variables(bundle: &Bundle) -> Vec<&str> {
    bundle.variables.iter().map(|variable| variable.name.as_str()).collect()
}

/// The key and the directory of each call.
fn calls(bundle: &Bundle) -> Vec<(&str, &str)> {
    bundle.manifest.calls.iter().map(|call| (call.key.as_str(), call.directory.as_str())).collect()
}
