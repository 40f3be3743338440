//! `cargo xtask sweep roots`: for random Terraform roots and edits, `apply --all` leaves the same as `tofu apply` in order.
//!
//! The campaign is `journeys/random_roots.py`.

use crate::{TaskError, cargo, process, root};
use formwork_rig::{Terraform, close_environment};

/// Runs the campaign in a closed environment. Its script gets the options other than `--bin`.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (directory, options) = cargo::split_bin(arguments);
    let formwork = cargo::formwork(directory, cargo::FAST)?;
    let home = tempfile::tempdir().map_err(TaskError::file("temporary directory"))?;
    let terraform = Terraform::locate()?;

    let mut python = process::python()?;
    close_environment(&mut python, home.path());
    python.arg("-B").arg(root().join("xtask/src/journeys/random_roots.py"));
    python.arg("--formwork").arg(formwork);
    python.arg("--program").arg(terraform.program()).arg("--mirror").arg(terraform.mirror());
    process::run(python.args(options))
}
