//! A project's Terraform modules: their entries in the lock, and the Pkl package `@modules` with their classes.

use super::lock::Lock;
use crate::context::Context;
use crate::error::{SchemaError, SessionError};
use formwork_config::{DataDir, Environment};
use formwork_hcl::{LeftOut, Links, Package, leave_out_private, lexical};
use formwork_plugin_host::{InstalledSchema, PluginOrigin};
use pkl_project::PROJECT_FILE;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The name of the Pkl package.
pub const PACKAGE: &str = "modules";
/// The generated class, in the directory of an installed module.
pub const CLASS_FILE: &str = "class.pkl";
/// The version of the package.
const VERSION: &str = "1.0.0";

/// A module in the lock file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockedModule {
    /// Its address. A path is relative to the project.
    pub source: String,
    /// The version constraint or git reference that it was added with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub constraint: Option<String>,
    /// Its version in a registry, or that reference.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The checksum of its files and of the modules that it calls.
    pub checksum: String,
    /// The version or commit of each remote source, its own and those that it calls.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub resolved: BTreeMap<String, String>,
    /// The checksum of each of those packages, so that it stays pinned while another part of the module changes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub packages: BTreeMap<String, String>,
    /// The version constraint of each provider that it needs, which may be empty.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub providers: BTreeMap<String, String>,
    /// Set for a local module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local: Option<LockedFiles>,
}

/// The files that a local module was copied from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockedFiles {
    /// Their directories, relative to the project.
    pub directories: Vec<String>,
    /// Their checksum.
    pub checksum: String,
    /// Whether private files are left out. Up to 0.4.0 they were not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub filtered: bool,
}

impl LockedFiles {
    /// The files as they are now, and the private ones that are left out; `None` if they cannot be read.
    fn read(&self, root: &Path) -> Option<(Vec<Package>, BTreeSet<LeftOut>)> {
        let root = Path::new(".").join(root).canonicalize().ok()?;
        let directories: Vec<PathBuf> =
            self.directories.iter().map(|directory| lexical(&root.join(directory))).collect();
        let packages = directories.iter().map(|directory| Package::read(directory, Links::Anywhere).ok());
        let mut packages: Vec<Package> = packages.collect::<Option<_>>()?;
        let left_out = leave_out_private(&directories, &mut packages);
        Some((packages, left_out))
    }

    /// The checksum of the files as they are now; `None` if they cannot be used.
    fn present_checksum(&self, root: &Path) -> Option<String> {
        let (packages, left_out) = self.read(root)?;
        left_out.iter().all(|file| !file.may_be_read).then(|| Package::checksum_of(&packages))
    }
}

/// Whether a locked module can be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It can.
    Ready,
    /// This machine does not have it.
    NotInstalled,
    /// It is local, and its files are no longer the locked ones.
    Edited,
}

impl LockedModule {
    /// Its state in the project in `root`, with the modules that are installed in `store`.
    pub fn state(&self, root: &Path, store: &Path) -> State {
        if self.is_edited(root) {
            State::Edited
        } else if self.class(store).is_file() {
            State::Ready
        } else {
            State::NotInstalled
        }
    }

    /// Whether it is local, and its files have changed or are gone.
    pub fn is_edited(&self, root: &Path) -> bool {
        self.local
            .as_ref()
            .is_some_and(|files| files.present_checksum(root).as_ref() != Some(&files.checksum))
    }

    /// Whether it is local, has private files, and was locked with them.
    fn has_locked_private_files(&self, root: &Path) -> bool {
        let unfiltered = self.local.as_ref().filter(|files| !files.filtered);
        unfiltered.and_then(|files| files.read(root)).is_some_and(|(_, left_out)| !left_out.is_empty())
    }

    /// The path of the module's generated Pkl class among the modules that are installed in `store`.
    fn class(&self, store: &Path) -> PathBuf {
        store.join(&self.checksum).join(CLASS_FILE)
    }
}

/// Whether a module can have this name in a project.
pub fn is_name(name: &str) -> bool {
    name.len() <= 64
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.chars().all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '_')
}

/// The directory of this machine's installed modules.
///
/// # Errors
/// The data directory cannot be located.
pub fn store() -> Result<PathBuf, SchemaError> {
    let data_dir = DataDir::locate(&Environment::from_process());
    let data_dir = data_dir.map_err(|error| SchemaError::Lookup(Box::new(SessionError::Config(error))))?;
    Ok(data_dir.root().join("modules"))
}

/// Reads the modules of a lock file. Their names and checksums become paths, so they are checked here.
pub(super) fn entries<'de, D: Deserializer<'de>>(
    input: D,
) -> Result<BTreeMap<String, LockedModule>, D::Error> {
    let entries = BTreeMap::<String, LockedModule>::deserialize(input)?;
    for (name, LockedModule { checksum, .. }) in &entries {
        if !is_name(name) || checksum.len() != 64 || !checksum.bytes().all(|digit| digit.is_ascii_hexdigit())
        {
            return Err(D::Error::custom(format!(
                "the name or the checksum of the module {name:?} is malformed"
            )));
        }
    }
    Ok(entries)
}

/// Gives the edited local modules in `lock` the checksums of their present files, so that no command runs an outdated
/// copy. The lock's file stays as it is. An unedited local module is installed if that needs no download. Fails if
/// another module is not installed.
pub(super) fn follow_edits(context: &Context, root: &Path, lock: &mut Lock) -> Result<(), SchemaError> {
    // A module can run any program in a plan, so a person must accept the edits of an assistant.
    let install = context.install_edited.filter(|_| context.confinement.is_none());
    for (name, module) in lock.modules_mut() {
        let name = name.clone();
        let address = module.source.clone();
        match (module.state(root, &store()?), install) {
            (State::Ready, _) => {}
            (State::NotInstalled, _) => {
                let install = install.filter(|_| module.local.is_some());
                // `module install` downloads the missing packages, or reports any other cause.
                let installed = install.and_then(|install| install(root, &name).ok());
                if installed.as_ref() != Some(&module.checksum) {
                    return Err(SchemaError::ModuleNotInstalled { name, address });
                }
            }
            // Its scripts may depend on those files, so they are not left out silently.
            (State::Edited, _) if module.has_locked_private_files(root) => {
                return Err(SchemaError::ModuleWithPrivateFiles { name, address });
            }
            (State::Edited, None) => return Err(SchemaError::ModuleEdited { name, address }),
            (State::Edited, Some(install)) => {
                module.checksum =
                    install(root, &name).map_err(|source| SchemaError::ModuleUnusable { name, source })?;
            }
        }
    }
    Ok(())
}

/// The package with the classes of the locked modules that are installed, in a temporary directory.
pub(super) fn package(lock: &Lock) -> Result<InstalledSchema, SchemaError> {
    let store = store()?;
    let scratch = tempfile::tempdir().map_err(SchemaError::writing(&std::env::temp_dir()))?;
    let directory = scratch.path().to_owned();
    let project = format!(
        "amends \"pkl:Project\"\n\npackage {{\n  name = \"{PACKAGE}\"\n  version = \"{VERSION}\"\n  \
         baseUri = \"package://formwork.invalid/pkl/{PACKAGE}\"\n  \
         packageZipUrl = \"https://formwork.invalid/pkl/{PACKAGE}@{VERSION}.zip\"\n}}\n"
    );
    fs::write(directory.join(PROJECT_FILE), project).map_err(SchemaError::writing(&directory))?;
    for (name, module) in lock.modules() {
        let class = module.class(&store);
        if class.is_file() {
            fs::copy(&class, directory.join(format!("{name}.pkl"))).map_err(SchemaError::reading(&class))?;
        }
    }
    let name = PACKAGE.to_owned();
    let version = VERSION.to_owned();
    Ok(InstalledSchema {
        name,
        version,
        directory,
        scratch: vec![scratch],
        index: None,
        origin: PluginOrigin::Unverified,
        digest: None,
    })
}
