//! `plugin install` and `plugin uninstall`: add a plugin to the user's plugin directory, or remove one from it.

use super::download::{self, Address, Download};
use super::pin;
use crate::args::{PluginInstall, PluginUninstall};
use crate::built_in;
use crate::error::{CommandError, PluginError};
use crate::exit::Exit;
use crate::interrupt::until_stopped;
use crate::ui::{json, say};
use formwork_client::project::lock::{Lock, LockedPlugin};
use formwork_client::session::plugins;
use formwork_config::{DataDir, Environment};
use formwork_diagnostics::clean;
use formwork_plugin_host::{
    OutputObserver, PluginOrigin, PreparedPlugin, PublishedArchives, Release, installed_versions,
    schema_digest, version_directory,
};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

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

/// The directory into which plugins are installed, with the data directory prepared if it is in there.
pub(crate) fn writable_directory() -> Result<(DataDir, PathBuf), CommandError> {
    let (data_dir, directory) = user_directory()?;
    if directory.starts_with(data_dir.path()) {
        data_dir.prepare()?;
    }
    Ok((data_dir, directory))
}

/// Installs the plugin that the arguments name. In a project, one from a URL is also added to it and locked.
pub(super) async fn install(arguments: &PluginInstall) -> Result<Exit, CommandError> {
    let missing = || CommandError::Argument("name a plugin's URL or path".to_owned());
    let path = arguments.path.as_deref().ok_or_else(missing)?;
    until_stopped(install_named(path, arguments)).await
}

async fn install_named(path: &Path, arguments: &PluginInstall) -> Result<(), CommandError> {
    let address = Address::of_argument(path)?;
    if address.is_some() && arguments.program.is_some() {
        let message = "`--program` cannot be used with a URL: the archive must hold the program";
        return Err(CommandError::Argument(message.to_owned()));
    }
    let writes_lock = address.is_some() || arguments.relock;
    let project = match pin::current_project() {
        // A lock that is only compared with must not keep a plugin's author from installing.
        Err(_) if !writes_lock => None,
        project => project?,
    };
    let (data_dir, directory) = writable_directory()?;
    let (prepared, published) = if let Some(address) = &address {
        unpack(download::named(address).await?, &directory)?
    } else {
        let copied = PreparedPlugin::copy(path, arguments.program.as_deref(), &directory);
        let copied = copied.map_err(PluginError::from)?;
        let archives = pin::archives_at(path, copied.sha256.clone());
        (copied, archives)
    };
    let name = prepared.name.clone();
    let version = prepared.version.clone();
    let entry = project.as_ref().and_then(|(_, lock)| lock.entry(&name));
    let entry = entry.filter(|entry| entry.version == version && !arguments.relock);
    let locked = entry.map_or_default(|entry| entry.archives.clone());
    // All checks come before the program is started.
    let archives = pin::merged(locked.clone(), published.clone())?;
    // The archive of another platform is added to a lock that has some.
    let writes_lock = writes_lock || !locked.is_empty() && archives != locked;
    let replaced =
        PluginOrigin::from_directory(&version_directory(&directory, &name, &version), &name).published();
    let installed = put_in_place(&data_dir, prepared, published, arguments.no_verify).await?;
    let is_same_release = PluginOrigin::from_directory(&installed, &name).satisfies(&replaced);
    let schema = schema_digest(&installed).filter(|_| archives.is_empty());
    let installed = installed.display().to_string();
    let mut message = format!("installed {name} {version} in {}\n", clean(&installed));
    match &project {
        Some((root, _)) if writes_lock => {
            let entry = LockedPlugin { archives, schema, ..LockedPlugin::of_version(version.clone()) };
            message += &pin::record(root, &name, entry).await?;
        }
        None if address.is_some() => {
            let _ =
                writeln!(message, "\nTo use it in a project, run `formwork init --include {name}` there.");
        }
        _ => {}
    }
    let document = json!({ "name": name, "version": version, "directory": installed });
    json::print_either(arguments.json, &document, &message)?;
    if address.is_some_and(|address| address.has_private_parts()) {
        say(format_args!(
            "note: the URL's login and query are not recorded. If the server needs them, others must pass a URL too"
        ));
    }
    if !is_same_release && !arguments.relock {
        say(format_args!(
            "warning: this replaced the archive of {name} {version} with other files, which a project that has \
             locked it refuses; `formwork plugin install` in the project restores it"
        ));
    }
    let locked_version = match &project {
        Some(_) if writes_lock => Some(version.as_str()),
        Some((_, lock)) => lock.version(&name),
        None => None,
    };
    if let Some(locked) = locked_version {
        if locked != version {
            say(format_args!(
                "note: the project has locked version {}; `formwork init --upgrade` locks the highest installed one",
                clean(locked)
            ));
        }
    } else if let Some(used) = higher_version(&directory, &name, &version) {
        say(format_args!(
            "warning: the higher version {used} is still the one in use; \
             `formwork plugin uninstall {name}@{used}` removes it"
        ));
    }
    note_server_needs_restart(&data_dir);
    Ok(())
}

/// Installs each plugin whose archives are in the lock, unless this machine has it. The lock is not changed.
///
/// # Errors
/// An archive cannot be downloaded, is not the locked one, or holds a plugin that does not work.
pub(crate) async fn install_locked(lock: &Lock, no_verify: bool) -> Result<Exit, CommandError> {
    until_stopped(async {
        for (name, entry) in lock.entries().filter(|(_, entry)| !entry.archives.is_empty()) {
            if is_installed(name, entry)? {
                continue;
            }
            let (data_dir, directory) = writable_directory()?;
            let release = Release { name: name.to_owned(), version: entry.version.clone() };
            let (prepared, published) =
                unpack(download::locked(release, &entry.archives).await?, &directory)?;
            let installed = put_in_place(&data_dir, prepared, published, no_verify).await?;
            let installed = clean(&installed.display().to_string());
            json::print_text(&format!("installed {name} {} in {installed}\n", entry.version))?;
            note_server_needs_restart(&data_dir);
        }
        Ok(())
    })
    .await
}

/// Whether the first directory that has the locked version has the locked files.
fn is_installed(name: &str, entry: &LockedPlugin) -> Result<bool, CommandError> {
    let (_, user, system) = directories()?;
    for directory in std::iter::once(user).chain(system) {
        if installed_versions(&directory, name).contains(&entry.version) {
            let origin =
                PluginOrigin::from_directory(&version_directory(&directory, name, &entry.version), name);
            return Ok(origin.satisfies(&entry.archives));
        }
    }
    Ok(false)
}

/// The highest installed version, if it is not this installed one.
fn higher_version(directory: &Path, name: &str, version: &str) -> Option<String> {
    installed_versions(directory, name).pop().filter(|highest| highest != version)
}

/// Unpacks a download into a staging directory, and checks that it is the expected plugin.
fn unpack(download: Download, directory: &Path) -> Result<(PreparedPlugin, PublishedArchives), PluginError> {
    let prepared = PreparedPlugin::of_download(&download.bytes, &download.url, directory)?;
    let found = Release { name: prepared.name.clone(), version: prepared.version.clone() };
    match download.release {
        Some(expected) if expected != found => Err(PluginError::OtherPlugin {
            url: download.url,
            expected: format!("{} {}", expected.name, expected.version),
            found: format!("{} {}", found.name, found.version),
        }),
        _ => Ok((prepared, download.published)),
    }
}

/// Checks that the copy loads (unless `no_verify`), moves it into place, and returns its directory.
async fn put_in_place(
    data_dir: &DataDir,
    prepared: PreparedPlugin,
    published: PublishedArchives,
    no_verify: bool,
) -> Result<PathBuf, CommandError> {
    prepared.record_origin(published).map_err(PluginError::from)?;
    if !no_verify {
        verify(data_dir, &prepared).await?;
    }
    Ok(prepared.install().map_err(PluginError::from)?)
}

/// Loads the copy as a command would: evaluates its schema and starts its program.
async fn verify(data_dir: &DataDir, prepared: &PreparedPlugin) -> Result<(), CommandError> {
    // The plugin's output is of no interest here.
    let unheard = OutputObserver::new(|| Box::new(|_| {}));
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
