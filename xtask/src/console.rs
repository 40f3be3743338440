//! `cargo xtask test --suite console`: runs the console's browser tests, with any of their options.

use crate::{TaskError, cargo};
use formwork_rig::{Part, console_tests, output_of};

/// Runs the tests. Without `--bin` it builds the binary, optimised for `--scale`.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (directory, options) = match arguments {
        ["--bin", directory, options @ ..] => (Some(*directory), options),
        options => (None, options),
    };
    let binary = cargo::formwork(directory, if options.contains(&"--scale") { "release" } else { "dev" })?;
    Part::Console.install()?;
    Part::Terraform.install()?;
    print!("{}", output_of(console_tests(&binary)?.args(options))?);
    Ok(())
}
