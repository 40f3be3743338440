//! Installs the edits of a local Terraform module, so that a command uses its files as they are.

use formwork_client::project::lock::Lock;
use formwork_client::project::modules::{self, LockedModule};
use formwork_config::{DataDir, Environment};
use formwork_module_install::{Fetcher, Store};
use std::error::Error;
use std::path::Path;

/// Installs the module of this name in a project, and returns its checksum. Nothing is downloaded.
pub(crate) fn install_edited(project: &Path, name: &str) -> Result<String, Box<dyn Error + Send + Sync>> {
    let entry = Lock::read(project)?.unwrap_or_default().modules_mut().remove(name);
    let LockedModule { source, checksum, resolved, packages, .. } = entry.ok_or("it is no longer locked")?;
    let store = Store::new(modules::store()?, modules::CLASS_FILE);
    let donor = store.with_packages(&source, &packages);
    let fetcher =
        Fetcher { pins: resolved, checksums: packages, locked: Some(checksum), ..Fetcher::default() };
    let bundle = fetcher.bundle_offline(&Path::new(".").join(project), &source, donor)?;
    DataDir::locate(&Environment::from_process())?.prepare()?;
    store.install_unaccepted(&bundle)?;
    Ok(bundle.checksum())
}
