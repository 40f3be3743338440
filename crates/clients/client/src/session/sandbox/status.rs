//! Says how far a server confines providers and modules.

use super::{ServerSandbox, failed};
use crate::error::SessionError;
use formwork_config::Settings;
use formwork_files::{Flush, Mode};
use formwork_sandbox::{Kernel, Policy};
use rustix::fs::Access;
use serde::{Deserialize, Serialize};
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

/// The confinement of a running server, as it was at its start.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ConfinementStatus {
    /// Whether providers and modules are confined.
    pub active: bool,
    /// Whether callers can send code.
    pub sent_code: bool,
    /// The things that they can do all the same, as clauses.
    pub not_enforced: Vec<String>,
    /// The problems that the operator can correct.
    pub warnings: Vec<String>,
}

impl ConfinementStatus {
    /// The status of the data directory's server with this process id; `None` if that has written none.
    pub fn of_server(settings: &Settings, pid: u32) -> Option<Self> {
        let (writer, status): (u32, Self) =
            serde_json::from_slice(&std::fs::read(file(settings)).ok()?).ok()?;
        (writer == pid).then_some(status)
    }
}

fn file(settings: &Settings) -> PathBuf {
    settings.data_dir.path().join("confinement.json")
}

impl ServerSandbox {
    /// Examines the machine, and writes the status to the data directory.
    pub(in crate::session) async fn publish_status(&self, settings: &Settings) -> Result<(), SessionError> {
        let mut status = ConfinementStatus::default();
        match &self.active {
            Ok((kernel, policy)) => {
                status.active = true;
                status.not_enforced.extend(kernel.gaps().into_iter().map(str::to_owned));
                if rustix::process::geteuid().is_root() {
                    status.not_enforced.push("as root, they can escape through the system's services, such as cron".to_owned());
                }
                if Kernel::detect().is_ok_and(|real| real != *kernel) {
                    status.warnings.push(format!(
                        "`FORMWORK_TEST_LANDLOCK` limits the confinement to Landlock {}. Unset it, except in a test",
                        kernel.version()
                    ));
                }
                status.warnings.extend(problems_of(policy));
            }
            Err(reason) => status.warnings.push(format!(
                "providers and modules are not confined, because {reason}. Whoever may use one has the server's rights"
            )),
        }
        if let Ok(directory) = std::env::current_dir()
            && rustix::fs::access(&directory, Access::WRITE_OK).is_err()
        {
            status.warnings.push(format!(
                "modules that use `path.module` cannot run, because the server cannot write to its working directory \
                 `{}`. Start it in a directory of its own, such as systemd's `WorkingDirectory`",
                directory.display()
            ));
        }
        if let Some(access) = &self.sent_code {
            let refusal = access.refusal(false);
            status.sent_code = refusal.is_none();
            status
                .warnings
                .extend(refusal.map(|reason| format!("code that is sent is refused, because {reason}")));
        }
        for host in &self.unchecked_hosts {
            status.warnings.push(format!(
                "the database at `{host}` did not answer, so it may admit sent code without a password. Restart the \
                 server when it is back"
            ));
        }
        if let Some(database) = self.database.clone()
            && formwork_libpq::connect(&database.without_credentials()).await.is_ok()
        {
            status.warnings.push(
                "the database accepts a login without a password, so providers and modules can change the state. Require \
                 one in `pg_hba.conf`".to_owned(),
            );
        }
        let path = file(settings);
        let text = serde_json::json!([std::process::id(), status]).to_string();
        formwork_files::write(&path, text.as_bytes(), Mode::Private, Flush::Nothing)
            .map_err(failed("write", &path))
    }
}

/// The problems in the places of a policy's files.
fn problems_of(policy: &Policy) -> Vec<String> {
    let mut problems = Vec::new();
    let private = policy.all_private().unwrap_or_else(|error| {
        problems.push(format!("no provider or module can start: {error}"));
        Vec::new()
    });
    for path in private {
        if path.metadata().is_ok_and(|found| found.is_file() && found.nlink() > 1) {
            problems.push(format!(
                "`{}` has another hard link, which may not be protected. Remove that link",
                path.display()
            ));
        }
    }
    for home in &policy.homes {
        if let Some(around) = policy.private_around(home) {
            problems.push(format!(
                "providers and modules cannot read any file in `{}`, because `{}` is private. Give the server a home and \
                 a working directory outside it",
                home.display(),
                around.display()
            ));
        }
    }
    // The home may be the working directory.
    problems.dedup();
    let directory =
        std::env::current_dir().ok().filter(|directory| policy.private_around(directory).is_none());
    if let Some(obstacle) = directory.and_then(|directory| policy.obstacle_in(&directory)) {
        problems.push(format!(
            "providers and modules cannot create files directly in the working directory, because `{}` is protected. \
             Start the server in a directory of its own",
            obstacle.display()
        ));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_home_in_the_data_directory_is_a_problem() {
        let data = tempfile::tempdir().unwrap();
        let paths = vec![data.path().to_owned()];
        let policy = Policy {
            private: paths.clone(),
            homes: paths,
            runs: data.path().join("run"),
            ..Policy::default()
        };
        assert!(problems_of(&policy)[0].contains("cannot read any file in"));
    }
}
