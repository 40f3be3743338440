//! The AWS provider, installed once for all tests of a program. An installation takes an unoptimised
//! `formwork` over a minute of processor time.

use crate::{Project, RigError, output_of};
use std::fs::{DirBuilder, File};
use std::io::Seek as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// Formwork's data directory, relative to a home.
const DATA_DIRECTORY: &str = ".local/share/formwork";

/// Copies the AWS provider's plugin into a home, where `provider add` then finds it installed. The first
/// call in a process installs it with `formwork`, so all calls must name the same program.
pub fn copy_aws_plugin(formwork: &Path, home: &Path) -> Result<(), RigError> {
    // A static is never dropped, so a temporary directory would outlive the process, unlike an unnamed file.
    static ARCHIVE: Mutex<Option<File>> = Mutex::new(None);
    // The lock also covers the extraction, since the clones of a file share its position.
    let mut shared = ARCHIVE.lock().unwrap_or_else(PoisonError::into_inner);
    let mut archive = match shared.take() {
        Some(archive) => archive,
        None => install_and_archive(formwork)?,
    };
    *shared = Some(archive.try_clone()?);
    archive.rewind()?;
    let data = home.join(DATA_DIRECTORY);
    DirBuilder::new().recursive(true).mode(0o700).create(&data)?;
    output_of(Command::new("tar").args(["-xpf", "-"]).current_dir(data).stdin(archive))?;
    Ok(())
}

/// Installs the provider in a temporary home, and returns a tar archive of its plugin.
fn install_and_archive(formwork: &Path) -> Result<File, RigError> {
    let project = Project::new(formwork, &["aws"], &[])?;
    let archive = tempfile::tempfile()?;
    let mut tar = Command::new("tar");
    // The pax format keeps exact modification times, without which Formwork would hash the provider again.
    tar.args(["--format=pax", "-cf", "-", "plugins"]).current_dir(project.home().join(DATA_DIRECTORY));
    output_of(tar.stdout(archive.try_clone()?))?;
    Ok(archive)
}
