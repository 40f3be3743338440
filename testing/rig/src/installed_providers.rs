//! Providers, each installed once for all tests of a program. An installation takes an unoptimised `formwork` about a
//! second of processor time, and half a minute for AWS.

use crate::{Project, RigError, output_of};
use std::collections::BTreeMap;
use std::fs::{DirBuilder, File};
use std::io::Seek as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};

/// Formwork's data directory, relative to a home.
const DATA_DIRECTORY: &str = ".local/share/formwork";

/// Copies the plugin of a provider, such as `random`, into a home, where `provider add` then finds it installed. The first
/// call for a provider installs it with `formwork`.
pub fn copy_provider(formwork: &Path, name: &str, home: &Path) -> Result<(), RigError> {
    // A static is never dropped, so a temporary directory would outlive the process, unlike an unnamed file.
    type Archive = Arc<Mutex<Option<File>>>;
    static ARCHIVES: Mutex<BTreeMap<(PathBuf, String), Archive>> = Mutex::new(BTreeMap::new());
    let key = (formwork.canonicalize()?, name.to_owned());
    let shared = Arc::clone(ARCHIVES.lock().unwrap_or_else(PoisonError::into_inner).entry(key).or_default());
    // The lock also covers the extraction, since the clones of a file share its position.
    let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
    let mut archive = match shared.take() {
        Some(archive) => archive,
        None => install_and_archive(formwork, name)?,
    };
    *shared = Some(archive.try_clone()?);
    archive.rewind()?;
    let data = home.join(DATA_DIRECTORY);
    DirBuilder::new().recursive(true).mode(0o700).create(&data)?;
    output_of(Command::new("tar").args(["-xpf", "-"]).current_dir(data).stdin(archive))?;
    Ok(())
}

/// Installs the provider in a temporary home, and returns a tar archive of its plugin.
fn install_and_archive(formwork: &Path, name: &str) -> Result<File, RigError> {
    let project = Project::new(formwork, &[], &[])?;
    project.add_provider(name)?;
    let archive = tempfile::tempfile()?;
    let mut tar = Command::new("tar");
    // The pax format keeps exact modification times, without which Formwork would hash the provider again.
    tar.args(["--format=pax", "-cf", "-", "plugins"]).current_dir(project.home().join(DATA_DIRECTORY));
    output_of(tar.stdout(archive.try_clone()?))?;
    Ok(archive)
}
