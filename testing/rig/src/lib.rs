//! The real programs that tests run against: OpenTofu, Terraform and their providers, an AWS emulator, Kubernetes, Helm,
//! PostgreSQL, Vault, BIND and an OpenID provider.
//!
//! `cargo xtask rig` installs all but PostgreSQL and BIND. Every server listens on loopback and ends with the process that started
//! it, even after a SIGKILL. A test passes the result of a constructor to [`or_skip`].

mod bind;
mod cluster;
mod console;
mod delay;
mod environment;
mod forward;
mod front;
mod installed_providers;
mod minio;
mod moto;
mod part;
mod postgres;
mod prepared;
mod progress;
mod project;
mod project_server;
mod search_path;
mod server;
mod sign_on;
mod sweep;
mod terraform;
mod vault;

pub use bind::Bind;
pub use cluster::Cluster;
pub use console::console_tests;
pub use environment::close_environment;
pub use forward::forward_to;
pub use front::{Fault, Front};
pub use installed_providers::copy_provider;
pub use minio::Minio;
pub use moto::Moto;
pub use part::{KUBERNETES_MINORS, Part};
pub use postgres::{Bouncer, DistantPostgres, NetworkPostgres, SkipReason, TestPostgres, free_port};
pub use prepared::{Prepared, renew_project_id};
pub use progress::is_step_progress;
pub use project::Project;
pub use project_server::ProjectServer;
pub use search_path::has_programs;
pub use sign_on::OpenIdProvider;
pub use sweep::{BridgeSweep, sweep_bridge};
pub use terraform::{Program, Terraform};
pub use vault::Vault;

/// Set (to anything) to skip the tests that need a [`Part`], even if it is installed.
pub const WITHOUT_RIG: &str = "FORMWORK_TEST_WITHOUT_RIG";

/// Why a program cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum RigError {
    /// It is not in the cache directory.
    #[error("`{0}` is not installed: run `cargo xtask rig {0}`")]
    NotInstalled(Part),
    /// [`WITHOUT_RIG`] is set.
    #[error("this run leaves out the tests that need `{0}`")]
    LeftOut(Part),
    /// A program that the rig does not install is missing.
    #[error("`{0}` is not on the PATH")]
    NotOnPath(String),
    /// There is no browser.
    #[error("Chromium is not installed: run `apt-get install chromium`")]
    NoBrowser,
    /// There is no name server.
    #[error("BIND is not installed: run `apt-get install bind9 bind9-dnsutils`")]
    NoBind,
    /// A command failed, or a server did not start.
    #[error("`{program}` failed:\n{output}")]
    Failed {
        /// The program's name.
        program: String,
        /// The end of its output.
        output: String,
    },
    /// A file could not be written, or a process not be started.
    #[error(transparent)]
    Io(#[from] std::io::Error),
    /// A certificate could not be made.
    #[error(transparent)]
    Certificate(#[from] rcgen::Error),
}

/// The value, or `None` after printing that a program is not installed.
///
/// # Panics
/// On any other error.
pub fn or_skip<T>(result: Result<T, RigError>) -> Option<T> {
    match result {
        Ok(value) => Some(value),
        Err(
            error @ (RigError::NotInstalled(_)
            | RigError::LeftOut(_)
            | RigError::NotOnPath(_)
            | RigError::NoBrowser
            | RigError::NoBind),
        ) => {
            eprintln!("skipped: {error}");
            None
        }
        Err(error) => panic!("{error}"),
    }
}

/// Runs a command that must succeed, and returns its standard output.
pub fn output_of(command: &mut std::process::Command) -> Result<String, RigError> {
    let program = command.get_program().to_string_lossy().into_owned();
    let failed = |output| RigError::Failed { program: program.clone(), output };
    let ran = command.output().map_err(|error| failed(error.to_string()))?;
    let stdout = String::from_utf8_lossy(&ran.stdout).into_owned();
    if ran.status.success() {
        Ok(stdout)
    } else {
        Err(failed(stdout + &String::from_utf8_lossy(&ran.stderr)))
    }
}
