//! `cargo xtask sweep projects`: for random projects and edits, `apply --all` leaves the same objects as single applies.
//!
//! The campaign is `journeys/random_projects.py`.

use crate::{TaskError, cargo, process, root};
use formwork_rig::close_environment;

/// Runs the campaign in a closed environment. Its script gets the options other than `--bin`.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (directory, options) = cargo::split_bin(arguments);
    let formwork = cargo::formwork(directory, cargo::FAST)?;
    let home = tempfile::tempdir().map_err(TaskError::file("temporary directory"))?;

    let mut python = process::python()?;
    close_environment(&mut python, home.path());
    python.arg("-B").arg(root().join("xtask/src/journeys/random_projects.py"));
    process::run(python.arg("--formwork").arg(formwork).args(options))
}
