//! Sets up a server's confinement of providers and modules.

mod caches;
mod policy;
mod risks;
mod status;

pub use status::ConfinementStatus;

use super::stores;
use crate::context::Context;
use crate::error::SessionError;
use formwork_config::{ConfigError, ConfinementMode, DataDir, Environment, PluginSettings, Risk, Settings};
use formwork_control::{InstalledModules, SentCodeAccess};
use formwork_core_model::provider_work::ON_SERVER;
use formwork_plugin_host::Plugins;
use formwork_sandbox::{Kernel, Policy};
use formwork_secret::Secret;
use std::fs::{DirBuilder, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

/// The file in the data directory that lists the backups and key files which `formwork admin` has used.
const LIST: &str = "private-files";

/// The confinement of one server.
pub(super) struct ServerSandbox {
    /// The kernel and the policy, or the reason why nothing is confined.
    active: Result<(Kernel, Policy), &'static str>,
    database: Option<formwork_libpq::Settings>,
    /// Its hosts that did not answer when they were checked for sent code.
    unchecked_hosts: Vec<String>,
    /// The absolute path of the data directory.
    pub(super) data: PathBuf,
    /// The directory of installed modules.
    pub(super) modules: InstalledModules,
    /// The terms for sent code, once they are [decided](Self::decide_on_sent_code).
    pub(super) sent_code: Option<SentCodeAccess>,
}

impl ServerSandbox {
    /// Finds out what the kernel can do, and creates the directories.
    pub(super) fn prepare(context: &Context, settings: &Settings) -> Result<Self, SessionError> {
        let wanted = &settings.confinement;
        let data = std::path::absolute(settings.data_dir.path())
            .map_err(failed("find", settings.data_dir.path()))?;
        let database = stores::postgres_settings(settings);
        let kernel = Kernel::detect().map(|kernel| kernel.limited_to(wanted.landlock_limit));
        let active = match choose(wanted.mode, kernel)? {
            Ok(kernel) => Ok((kernel, policy::of_server(settings, &data, database.as_ref())?)),
            Err(reason) => Err(reason),
        };
        let modules = (context.built_in)(&settings.data_dir).modules;
        if wanted.accepts_code && context.check_package.is_some() {
            // Without this directory or a provider, the plugin that runs modules is not loaded.
            std::fs::create_dir_all(&modules).map_err(failed("create", &modules))?;
        }
        Ok(Self {
            active,
            database,
            unchecked_hosts: Vec::new(),
            data,
            modules: InstalledModules(modules),
            sent_code: None,
        })
    }

    /// The files that providers cannot read.
    pub(super) fn own_files(&self) -> Option<std::sync::Arc<Policy>> {
        self.active.as_ref().ok().map(|(_, policy)| policy.clone().into())
    }

    /// Sets the terms for sent code, if the operator wants any. The database must be reachable by now.
    pub(super) async fn decide_on_sent_code(
        &mut self,
        context: &Context,
        settings: &Settings,
        plugins: &Plugins,
    ) -> Result<(), SessionError> {
        let wanted = &settings.confinement;
        let Some(check) = context.check_package.filter(|_| wanted.accepts_code) else { return Ok(()) };
        let mut access = SentCodeAccess {
            obstacle: None,
            risks: Vec::new(),
            accepts_unreviewed_code: wanted.accepted_risks.contains(&Risk::UnreviewedCode),
            check,
        };
        match &self.active {
            Ok((kernel, _)) if kernel.confines_strictly() => {
                let older = plugins.all().iter().filter(|plugin| plugin.is_unauthenticated());
                let older: Vec<&str> = older.map(|plugin| plugin.name.as_str()).collect();
                access.risks = risks::of_kernel(*kernel, &older, &wanted.accepted_risks);
                if let Some(database) = &self.database {
                    let logins = risks::try_logins(*kernel, database, &settings.data_dir).await?;
                    access.obstacle = risks::of_database(&logins);
                    self.unchecked_hosts = logins.map_or_default(|logins| logins.unanswered);
                }
            }
            Ok((kernel, _)) => {
                access.obstacle = Some(format!(
                    "the kernel has Landlock {}, with which such code could empty the server's files. It needs \
                     Landlock 3 (Linux 6.2)",
                    kernel.version()
                ));
            }
            Err(reason) => access.obstacle = Some(format!("such code must be confined, but {reason}")),
        }
        self.sent_code = Some(access);
        Ok(())
    }

    /// Whether sent code is switched on and can be confined, even if it is refused for a risk.
    pub(super) fn confines_sent_code(&self) -> bool {
        self.sent_code.is_some() && self.active.as_ref().is_ok_and(|(kernel, _)| kernel.confines_strictly())
    }

    /// Tells plugins that a server runs them. If it confines, gives them the policy, moves their sockets out of reach, and
    /// withholds the database's password.
    pub(super) fn apply_to(&self, plugins: &mut PluginSettings) -> Result<(), SessionError> {
        plugins.environment.insert(ON_SERVER.to_owned(), Secret::new("1".to_owned()));
        let Ok((_, policy)) = &self.active else { return Ok(()) };
        let text =
            serde_json::to_string(policy).map_err(|error| failed("protect", &self.data)(error.into()))?;
        plugins.environment.insert(Policy::VARIABLE.to_owned(), Secret::new(text));
        plugins.sockets.clone_from(&policy.runs);
        if let Some(database) = &self.database {
            plugins.offered.retain(|name, value| name != "PGPASSWORD" || !database.has_password(value));
        }
        Ok(())
    }
}

/// The kernel to confine with, or the reason why the server goes without.
fn choose(
    mode: ConfinementMode,
    detected: Result<Kernel, &'static str>,
) -> Result<Result<Kernel, &'static str>, SessionError> {
    match (mode, detected) {
        (ConfinementMode::Off, _) => Ok(Err("`FORMWORK_CONFINEMENT` is off")),
        (ConfinementMode::Required, Err(reason)) => Err(SessionError::CannotConfine { reason }),
        _ => Ok(detected),
    }
}

/// Keeps a backup or a key file from the providers and modules of a data directory's server.
///
/// # Errors
/// The data directory exists, and cannot be written.
pub fn keep_private(data_dir: &DataDir, file: &Path) -> io::Result<()> {
    if !data_dir.root().is_dir() || !file.is_file() {
        return Ok(());
    }
    formwork_sandbox::add_to_list(&data_dir.root().join(LIST), file)
}

/// Does the same for an open draft, and for the path that it will get.
///
/// # Errors
/// The data directory exists, and cannot be written.
pub fn keep_draft_private(data_dir: &DataDir, draft: &File, path: &Path) -> io::Result<()> {
    if !data_dir.root().is_dir() {
        return Ok(());
    }
    // Only Linux has this link, and only Linux confines.
    keep_private(data_dir, Path::new(&format!("/proc/self/fd/{}", draft.as_raw_fd())))?;
    formwork_sandbox::add_to_list(&data_dir.root().join(LIST), path)
}

/// Whether a server's programs that run now may be able to read a new file. Their sandboxes cannot be narrowed.
pub fn is_open_to_running_programs(settings: &Settings, file: &Path) -> bool {
    let (Ok(data), Ok(file)) = (std::path::absolute(settings.data_dir.path()), std::path::absolute(file))
    else {
        return false;
    };
    let policy = Policy {
        private: settings.private_paths(&Environment::from_process()),
        list: settings.data_dir.root().join(LIST),
        runs: policy::runs_of(&data),
        ..Policy::default()
    };
    let has_programs = std::fs::read_dir(&policy.runs).is_ok_and(|mut entries| entries.next().is_some());
    has_programs && file.parent().is_some_and(|directory| policy.obstacle_in(directory).is_none())
}

/// Creates a directory that only this user can write to, or checks that the existing one is such.
pub(super) fn create_private(path: &Path) -> Result<(), SessionError> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(failed("create", path))?;
    let found = path.symlink_metadata().map_err(failed("read", path))?;
    if found.is_dir() && found.uid() == rustix::process::geteuid().as_raw() && found.mode() & 0o022 == 0 {
        return Ok(());
    }
    Err(failed("use", path)(io::Error::other("it is a link, or another user can write to it; remove it")))
}

fn failed(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SessionError {
    move |source| SessionError::Config(ConfigError::Io { action, path: path.to_owned(), source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_without_landlock_stops_a_server_only_if_confinement_is_required() {
        assert_eq!(choose(ConfinementMode::Auto, Err("it is old")).unwrap(), Err("it is old"));
        let error = choose(ConfinementMode::Required, Err("it is old")).unwrap_err();
        assert_eq!(error.to_string(), "`FORMWORK_CONFINEMENT` is `required`, but it is old");
    }
}
