//! Connects the renderer of Helm charts to a project's lock and to the data directory.

use crate::error::CommandError;
use crate::ui::say;
use formwork_client::project::charts::LockedChart;
use formwork_client::project::lock::{FILE, Lock};
use formwork_config::{DataDir, Environment};
use formwork_plugin_kubernetes::helm::{Charts, Helm, Pin, Pins, Remote, Store};
use std::path::{Path, PathBuf};

/// The renderer for the project in a directory.
pub(crate) fn renderer(project: &Path) -> Charts {
    // Local charts need no data directory.
    let in_project = |_| Store { directory: project.join(".formwork/charts"), helm: Helm::default() };
    Charts { store: store().unwrap_or_else(in_project), pins: Box::new(ProjectLock(project.to_owned())) }
}

/// The charts that this machine has downloaded.
pub(crate) fn store() -> Result<Store, CommandError> {
    let data_dir = DataDir::locate(&Environment::from_process())?;
    Ok(Store { directory: data_dir.root().join("charts"), helm: Helm::default() })
}

/// A locked chart, as its forma asks for it.
pub(crate) fn remote_of(locked: &LockedChart) -> Remote {
    let LockedChart { chart, repository, constraint, plain_http, .. } = locked.clone();
    Remote { chart, repository, constraint, plain_http }
}

/// Keeps the pinned chart versions in the lock file of the project in this directory.
struct ProjectLock(PathBuf);

impl ProjectLock {
    fn read(&self) -> Result<Lock, String> {
        Lock::read(&self.0).map(Option::unwrap_or_default).map_err(|error| error.to_string())
    }
}

impl Pins for ProjectLock {
    /// The version and digest that the lock file has for a chart, if any.
    fn get(&self, remote: &Remote) -> Result<Option<Pin>, String> {
        let locked = self.read()?.charts_mut().remove(&remote.key());
        Ok(locked.map(|chart| Pin { version: chart.version, digest: chart.digest }))
    }

    /// Records a chart's version and digest in the lock file, and tells the user to commit it.
    fn put(&self, remote: &Remote, pin: &Pin) -> Result<(), String> {
        let Remote { chart, repository, constraint, plain_http } = remote.clone();
        let Pin { version, digest } = pin.clone();
        let note = formwork_diagnostics::clean(&format!("locked version {version} of the chart `{chart}`"));
        let mut lock = self.read()?;
        let entry = LockedChart { chart, repository, constraint, plain_http, version, digest };
        lock.charts_mut().insert(remote.key(), entry);
        lock.write(&self.0).map_err(|error| error.to_string())?;
        say(format_args!("note: {note} in {FILE}; commit that file"));
        Ok(())
    }
}
