//! The browser tests of the web console.

use crate::sign_on::{CHROMIUM, CHROMIUM_LAUNCHER};
use crate::{Part, RigError};
use std::path::Path;
use std::process::Command;

/// The command that runs the tests against a `formwork` binary. `run.mjs` describes its further options.
pub fn console_tests(binary: &Path) -> Result<Command, RigError> {
    let prefix = Part::Console.locate()?;
    if !Path::new(CHROMIUM).exists() {
        return Err(RigError::NoBrowser);
    }
    let mut node = Command::new(prefix.join("bin/node"));
    node.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/server/console/browser-tests/run.mjs"));
    node.arg("--binary").arg(binary).arg("--packages").arg(prefix).args(["--chromium", CHROMIUM_LAUNCHER]);
    node.arg("--terraform").arg(Part::Terraform.locate()?);
    Ok(node)
}
