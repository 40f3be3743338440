//! `cargo xtask test --suite mcp`: tests `formwork mcp` with the official clients for Python and TypeScript.

use crate::{TaskError, cargo, root};
use formwork_rig::{Moto, Part, Terraform, close_environment, output_of};
use std::process::Command;

/// Runs `scenarios.py`, which gets the options after `--bin`.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (directory, options) = match arguments {
        ["--bin", directory, options @ ..] => (Some(*directory), options),
        options => (None, options),
    };
    let binary = cargo::formwork(directory, if options.contains(&"all") { "release" } else { "dev" })?;
    let clients = Part::Mcp.install()?;
    let mut python = Command::new(clients.join("bin/python"));
    close_environment(&mut python, &clients).env("PYTHONPYCACHEPREFIX", clients.join("bytecode"));
    python
        .arg(root().join("xtask/src/mcp/scenarios.py"))
        .arg("--binary")
        .arg(binary)
        .arg("--clients")
        .arg(&clients);
    // Declared here so that the emulator runs until the script has ended.
    let mut emulator = None;
    if options.contains(&"--aws") {
        Part::Terraform.install()?;
        Part::Moto.install()?;
        python
            .envs(emulator.insert(Moto::start()?).variables())
            .arg("--mirror")
            .arg(Terraform::locate()?.mirror());
    }
    print!("{}", output_of(python.args(options))?);
    Ok(())
}
