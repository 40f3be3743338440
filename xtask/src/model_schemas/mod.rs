//! Checks the requests for each kind of AI provider against its vendor's own types, and calls `/chat/completions` with
//! OpenAI's SDK. The providers are a server on loopback: no hosted model is called.

use crate::agent_host::{AgentHost, failed};
use crate::{TaskError, root};
use std::path::PathBuf;
use std::process::Command;

/// Starts a Formwork server, and runs `check_models.py` against it.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let mut bin = None;
    let mut python = None;
    for pair in arguments.chunks(2) {
        match *pair {
            ["--bin", directory] => bin = Some(directory),
            ["--python", program] => python = Some(PathBuf::from(program)),
            _ => return Err(TaskError::Usage),
        }
    }
    let python = python.map_or_else(install_sdks, Ok)?;
    let host = AgentHost::start(&crate::cargo::formwork(bin, "quick")?, &[])?;
    let mut check = Command::new(python);
    check.arg("-B").arg(root().join("xtask/src/model_schemas/check_models.py"));
    check.env("FORMWORK_URL", format!("http://{}", host.address)).env("NO_PROXY", "127.0.0.1");
    succeed(check.env("FORMWORK_TOKEN", &host.token).env("FORMWORK_PROJECT", &host.project))
}

/// Installs the vendors' SDKs, and returns the Python that has them.
fn install_sdks() -> Result<PathBuf, TaskError> {
    let prefix = root().join("target/model-sdks");
    let python = prefix.join("bin/python");
    if !python.exists() {
        succeed(Command::new("python3").args(["-m", "venv"]).arg(&prefix))?;
    }
    let mut pip = Command::new(&python);
    pip.args(["-m", "pip", "install", "--quiet", "--no-compile", "--requirement"]);
    succeed(pip.arg(root().join("xtask/src/model_schemas/requirements.txt")))?;
    Ok(python)
}

/// Runs a command that must succeed, with this process's stdout and stderr.
fn succeed(command: &mut Command) -> Result<(), TaskError> {
    let shown = command.get_program().to_string_lossy().into_owned();
    match command.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(failed(&shown, &status)),
        Err(source) => Err(TaskError::Run { command: shown, source }),
    }
}
