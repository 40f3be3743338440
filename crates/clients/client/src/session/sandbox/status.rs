//! Says how far a server confines providers and modules.

use super::{ServerSandbox, failed};
use crate::error::SessionError;
use formwork_config::Settings;
use formwork_sandbox::Policy;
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
                status.warnings.extend(problems_of(policy));
            }
            Err(reason) => status.warnings.push(format!(
                "providers and modules are not confined, because {reason}. Whoever may use one has the server's rights"
            )),
        }
        if let Some(access) = &self.sent_code {
            status.sent_code = access.obstacle.is_none();
            status.warnings.extend(
                access
                    .obstacle
                    .iter()
                    .map(|obstacle| format!("code that is sent is refused, because {obstacle}")),
            );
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
        formwork_files::write(
            &path,
            text.as_bytes(),
            formwork_files::Mode::Private,
            formwork_files::Flush::Nothing,
        )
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
    // A service starts in `/`, where nobody expects to write.
    let directory = std::env::current_dir()
        .ok()
        .filter(|directory| directory.parent().is_some() && policy.private_around(directory).is_none());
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
