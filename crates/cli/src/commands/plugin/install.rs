//! `plugin install` and `plugin uninstall`: add a plugin to the user's plugin directory, or remove one from it.

use crate::args::{PluginInstall, PluginUninstall};
use crate::built_in;
use crate::error::{CommandError, PluginError};
use crate::exit::Exit;
use crate::interrupt::StopRequest;
use crate::ui::{json, say};
use formwork_client::session::plugins;
use formwork_config::{DataDir, Environment};
use formwork_diagnostics::clean;
use formwork_plugin_host::{Overhear, PreparedPlugin, installed_versions};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The data directory, the user's plugin directory, and the system's plugin directories.
fn directories() -> Result<(DataDir, PathBuf, Vec<PathBuf>), CommandError> {
    let data_dir = DataDir::locate(&Environment::from_process())?;
    let mut all = plugins::directories(&data_dir)?;
    let user = all.remove(0);
    Ok((data_dir, user, all))
}

/// The data directory, and the directory into which plugins are installed.
///
/// # Errors
/// The data directory cannot be located, or its `plugins.json` is invalid.
pub(crate) fn user_directory() -> Result<(DataDir, PathBuf), CommandError> {
    directories().map(|(data_dir, user, _)| (data_dir, user))
}

/// Copies a plugin to a staging directory, checks that it loads (unless `--no-verify`), and moves it into place.
pub(super) async fn install(arguments: &PluginInstall) -> Result<Exit, CommandError> {
    // An interruption must not leave the copy behind.
    let mut stop = StopRequest::listen();
    let (data_dir, directory) = user_directory()?;
    if directory.starts_with(data_dir.path()) {
        data_dir.prepare()?;
    }
    let prepared = PreparedPlugin::copy(&arguments.path, arguments.program.as_deref(), &directory)
        .map_err(PluginError::from)?;
    if !arguments.no_verify {
        tokio::select! {
            verified = verify(&data_dir, &prepared) => verified?,
            () = stop.wait() => return Ok(Exit::Interrupted),
        }
    }
    let name = prepared.name.clone();
    let version = prepared.version.clone();
    let installed = prepared.install().map_err(PluginError::from)?.display().to_string();
    if arguments.json {
        json::print(&json!({ "name": name, "version": version, "directory": installed }))?;
    } else {
        json::print_text(&format!("installed {name} {version} in {}\n", clean(&installed)))?;
    }
    if let Some(used) = installed_versions(&directory, &name).pop().filter(|highest| *highest != version) {
        say(format_args!(
            "warning: the higher version {used} is still the one in use; \
             `formwork plugin uninstall {name}@{used}` removes it"
        ));
    }
    note_server_needs_restart(&data_dir);
    Ok(Exit::Done)
}

/// Loads the copy as a command would: evaluates its schema and starts its program.
async fn verify(data_dir: &DataDir, prepared: &PreparedPlugin) -> Result<(), CommandError> {
    // The plugin's output is of no interest here.
    let unheard = Overhear::new(|| Box::new(|_| {}));
    let name = prepared.name.clone();
    let loaded = plugins::load_from(data_dir, &prepared.directory(), &name, BTreeMap::new(), unheard).await?;
    loaded.stop().await;
    match loaded.all() {
        [plugin] if plugin.faults.is_empty() => Ok(()),
        [plugin] => Err(PluginError::NotInstalled { name, faults: plugin.faults.clone() }.into()),
        _ => Err(PluginError::Idle { name }.into()),
    }
}

/// Removes `NAME` or `NAME@VERSION` from the user's plugin directory, and says which version is used instead.
pub(super) fn uninstall(arguments: &PluginUninstall) -> Result<Exit, CommandError> {
    let (name, version) = match arguments.plugin.split_once('@') {
        Some((name, version)) => (name, Some(version.trim_start_matches('v'))),
        None => (arguments.plugin.as_str(), None),
    };
    let (data_dir, directory, system) = directories()?;
    let removed = formwork_plugin_host::uninstall(&directory, name, version).map_err(PluginError::from)?;
    let remaining = installed_versions(&directory, name);
    let of_system = system.into_iter().find(|system| !installed_versions(system, name).is_empty());
    // Nothing was removed, so find the most helpful reason.
    if removed.is_empty() {
        let name = name.to_owned();
        let error = match (version, of_system) {
            (Some(version), _) if !remaining.is_empty() => {
                PluginError::UnknownVersion { name, version: version.to_owned(), installed: remaining }
            }
            (_, Some(directory)) => PluginError::SystemPlugin { name, directory },
            _ if built_in::contains(&name) => PluginError::BuiltIn { name },
            _ => PluginError::Unknown { name, near: None },
        };
        return Err(error.into());
    }
    if arguments.json {
        json::print(&json!({ "name": name, "removed": removed, "remaining": remaining }))?;
    } else {
        let consequence = match remaining.last() {
            Some(version) => format!("{version} is in use"),
            None if of_system.is_none() && built_in::contains(name) => {
                "the built-in plugin is in use".to_owned()
            }
            None => "its resources, if any, are not deleted".to_owned(),
        };
        json::print_text(&format!("uninstalled {name} {}; {consequence}\n", removed.join(", ")))?;
    }
    note_server_needs_restart(&data_dir);
    Ok(Exit::Done)
}

/// Notes that a running server sees plugin changes only after a restart.
pub(crate) fn note_server_needs_restart(data_dir: &DataDir) {
    if data_dir.agent_socket().exists() {
        say(format_args!("a running server sees the change only after it is restarted"));
    }
}
