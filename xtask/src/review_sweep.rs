//! `cargo xtask sweep reviews`: for random edits, a review by `ci-plan` has the actions of an admin's plan, or is refused.
//!
//! This finds the programs and starts the database. The campaign is `journeys/random_reviews.py`.

use crate::{TaskError, cargo, process, root};
use formwork_rig::{Terraform, TestPostgres, close_environment};

/// Runs the campaign in a closed environment. Its script gets the options other than `--bin`.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (directory, options) = cargo::split_bin(arguments);
    let formwork = cargo::formwork(directory, cargo::FAST)?;
    let home = tempfile::tempdir().map_err(TaskError::file("temporary directory"))?;
    let terraform = Terraform::locate()?;
    let postgres = TestPostgres::start()
        .map_err(|reason| TaskError::Failed { command: "postgres".to_owned(), stderr: reason.to_string() })?;

    let mut python = process::python()?;
    close_environment(&mut python, home.path());
    python.arg("-B").arg(root().join("xtask/src/journeys/random_reviews.py"));
    python.arg("--formwork").arg(formwork).arg("--postgres").arg(postgres.directory());
    python.arg("--program").arg(terraform.program()).arg("--mirror").arg(terraform.mirror());
    process::run(python.args(options))
}
