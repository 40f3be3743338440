//! `cargo xtask test --suite lsp`, `lsp-corpus` and `bench lsp`: run the Python programs in this directory against `formwork lsp`.

use crate::bench::Options;
use crate::{TaskError, cargo, output, root};
use formwork_rig::{Moto, Part, Terraform, output_of};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The binary, from `--bin` or built with a profile, and the other arguments.
fn binary<'a>(arguments: &[&'a str], profile: &str) -> Result<(PathBuf, Vec<&'a str>), TaskError> {
    let mut rest = arguments.to_vec();
    let directory = match rest.iter().position(|argument| *argument == "--bin") {
        Some(at) if at + 1 < rest.len() => rest.drain(at..at + 2).next_back(),
        Some(_) => return Err(TaskError::Usage),
        None => None,
    };
    Ok((cargo::formwork(directory, profile)?, rest))
}

/// The path of a Python program in this directory.
fn script(name: &str) -> PathBuf {
    root().join("xtask/src/lsp").join(name)
}

/// A command for the Python interpreter `program`, whose scripts test `binary`.
fn python(program: impl AsRef<Path>, binary: &Path) -> Command {
    let mut command = Command::new(program.as_ref());
    command.env("LSP_BINARY", binary).env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

/// Installs the Terraform providers, and tells the script where they are.
fn with_providers(command: &mut Command) -> Result<&mut Command, TaskError> {
    Part::Terraform.install()?;
    Ok(command.env("LSP_MIRROR", Terraform::locate()?.mirror()))
}

/// Runs a command that must succeed, with this process's stdout and stderr.
fn finish(command: &mut Command) -> Result<(), TaskError> {
    let name = || "the checks of the language server".to_owned();
    let status = command.status().map_err(|source| TaskError::Run { command: name(), source })?;
    if status.success() {
        Ok(())
    } else {
        Err(TaskError::Failed { command: name(), stderr: status.to_string() })
    }
}

/// Tests with `pytest-lsp` and Neovim. `--quick` leaves out those that need Neovim or a Terraform provider.
pub(crate) fn test(arguments: &[&str]) -> Result<(), TaskError> {
    let (binary, rest) = binary(arguments, "dev")?;
    let tools = root().join("target/lsp");
    // The first run installs the test client.
    if !tools.join("python/bin/pytest").exists() {
        output("python3", &["-m", "venv", "target/lsp/python"])?;
        output(
            &tools.join("python/bin/pip").to_string_lossy(),
            &["install", "--no-compile", "pytest-lsp==1.0.1"],
        )?;
    }
    let mut pytest = python(tools.join("python/bin/python"), &binary);
    pytest
        .args([
            "-m",
            "pytest",
            "-q",
            "-p",
            "no:cacheprovider",
            "--asyncio-mode=auto",
            "-o",
            "asyncio_default_fixture_loop_scope=function",
        ])
        .arg(script("test_lsp_quick.py"));
    match rest[..] {
        ["--quick"] => return finish(&mut pytest),
        [] => {}
        _ => return Err(TaskError::Usage),
    }
    // The full suite also needs Neovim and the AWS emulator.
    if !tools.join("neovim/bin/nvim").exists() {
        let prefix = tools.join("neovim").display().to_string();
        output(
            "micromamba",
            &["create", "--yes", "--prefix", &prefix, "--channel", "conda-forge", "nvim=0.12"],
        )?;
    }
    Part::Moto.install()?;
    let emulator = Moto::start()?;
    pytest.env("LSP_NEOVIM", tools.join("neovim/bin/nvim")).env("LSP_EMULATOR", emulator.url());
    finish(with_providers(&mut pytest)?.arg(script("test_lsp_full.py")))
}

/// Opens every Pkl file below some directories.
pub(crate) fn corpus(arguments: &[&str]) -> Result<(), TaskError> {
    let (binary, directories) = binary(arguments, cargo::FAST)?;
    if directories.is_empty() {
        return Err(TaskError::Usage);
    }
    finish(python("python3", &binary).arg(script("lsp_corpus.py")).args(directories))
}

/// Measures completion and memory with the AWS provider.
pub(crate) fn bench(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &[])?;
    let mut program = python("python3", &options.formwork()?);
    options.publish("language server", &output_of(with_providers(&mut program)?.arg(script("lsp_bench.py")))?)
}
