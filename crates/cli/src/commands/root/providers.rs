//! Keeps a project's providers at the versions that its root modules ask for.

use super::Root;
use crate::args::{Command, ProviderSources, Static, all_flags};
use crate::commands::project;
use crate::commands::provider::{self, InstalledProvider, ProviderRequest};
use crate::context::context;
use crate::error::{CommandError, ProviderError};
use crate::ui::say;
use formwork_client::forma::all::listed_files;
use formwork_client::project::definition::nearest_project;
use formwork_client::project::lock::{self, Lock, LockedPlugin};
use formwork_module_install::Bundle;
use formwork_provider_install::{Address, Constraint, TERRAFORM_LOCK, TerraformLock, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Installs and locks the providers that the roots of a command's project have come to need. A session knows only the
/// plugins that were installed before it began.
pub(crate) async fn prepare(command: &Command) -> Result<(), CommandError> {
    if !matches!(
        command,
        Command::Static(Static::Apply(_) | Static::Destroy(_) | Static::Drift(_) | Static::Validate(_))
    ) {
        return Ok(());
    }
    // A saved plan has chosen its providers, and only its roots may have to be installed.
    if matches!(command, Command::Static(Static::Apply(arguments)) if arguments.plan.is_some()) {
        let projects = super::projects();
        let has_roots = |project: &PathBuf| {
            Lock::read(project).is_ok_and(|lock| lock.is_some_and(|lock| !lock.roots().is_empty()))
        };
        return if projects.iter().any(has_roots) { super::create_store() } else { Ok(()) };
    }
    let files = match command {
        // The command itself reports a list that cannot be read.
        Command::Static(command) if all_flags(command).is_some() => {
            listed_files(&context()).unwrap_or_default()
        }
        _ => Vec::from_iter(context().subject),
    };
    if files.iter().any(|file| names_root_class(file)) {
        super::create_store()?;
    }
    let projects: BTreeSet<PathBuf> =
        files.iter().filter_map(|file| nearest_project(file.canonicalize().ok()?.parent()?)).collect();
    for directory in &projects {
        let pins = follow_roots(directory).await?;
        if !pins.is_empty() {
            project::pin(directory, &pins).await?;
        }
    }
    if matches!(command, Command::Static(command) if all_flags(command).is_some()) {
        crate::context::use_providers(newest_versions(&projects));
    }
    Ok(())
}

/// Whether a forma's text names the class of roots. The lock lists a root only after its first evaluation.
fn names_root_class(file: &Path) -> bool {
    file.is_file() && std::fs::read_to_string(file).is_ok_and(|text| text.contains("RootDirectory"))
}

/// The newest version of each provider that one of several projects locks. It serves the calls that concern no stack.
fn newest_versions(projects: &BTreeSet<PathBuf>) -> BTreeMap<String, String> {
    let locks = projects.iter().filter_map(|project| Lock::read(project).ok()?);
    let mut all: Vec<(String, String)> = locks.flat_map(|lock| lock.provider_versions()).collect();
    all.sort_by_key(|(_, version)| Version::parse(version).ok());
    all.into_iter().collect()
}

/// Installs the providers that the roots of a project have come to need, and updates its lock from theirs. Returns the
/// new entries.
pub(crate) async fn follow_roots(directory: &Path) -> Result<Vec<(String, LockedPlugin)>, CommandError> {
    let mut all = Vec::new();
    // Evaluating the forma reports a lock or a root that cannot be read, if the command needs it.
    let Ok(Some(lock)) = Lock::read(directory) else { return Ok(all) };
    for source in lock.roots() {
        let Ok(root) = Root::read(directory, &directory.join(source)) else { continue };
        let Ok(bundle) = root.fetch(&[], None).await else { continue };
        for (name, entry) in missing_providers(&root, &bundle, &ProviderSources::default()).await? {
            say(format_args!("note: `{}` follows the root module to {name} {}", lock::FILE, entry.version));
            all.push((name, entry));
            lock.clone().with(&all).write(directory)?;
        }
    }
    Ok(all)
}

/// Installs the providers that the project has not locked in the root's versions, and returns their entries for the lock.
/// That has one version of a provider, the newest of its roots'.
pub(crate) async fn missing_providers(
    root: &Root,
    bundle: &Bundle,
    sources: &ProviderSources,
) -> Result<Vec<(String, LockedPlugin)>, CommandError> {
    let mut pins = Vec::new();
    for (request, is_older) in requests(root, bundle)? {
        let outcome = provider::ensure(ProviderRequest { sources: sources.clone(), ..request }).await?;
        if !is_older {
            pins.push((outcome.provider.plugin().to_owned(), outcome.entry));
        }
    }
    Ok(pins)
}

/// The versions in a root's lock file of the providers that it needs, by the names of their plugins.
pub(super) fn pinned_versions(root: &Root, bundle: &Bundle) -> BTreeMap<String, String> {
    // A lock file that cannot be read has been reported before the evaluation.
    let ours = Lock::read(&root.project).ok().flatten().unwrap_or_default();
    let theirs = TerraformLock::read(&root.directory.join(TERRAFORM_LOCK)).unwrap_or_default();
    let pins = bundle.constraints.keys().filter_map(|address| theirs.find(&address.parse().ok()?));
    let named = pins.filter_map(|pin| Some((locked(&ours, &pin.address)?.0, &pin.version)));
    named.map(|(name, version)| (name.to_owned(), version.to_string())).collect()
}

/// Whether a root's providers need no installation.
pub(super) fn are_locked(root: &Root, bundle: &Bundle) -> Result<bool, CommandError> {
    Ok(requests(root, bundle)?.is_empty())
}

/// A request for each provider whose locked version is not the one in Terraform's lock file, or else an acceptable one.
/// Each says whether it is for an older version than the locked one.
fn requests(root: &Root, bundle: &Bundle) -> Result<Vec<(ProviderRequest, bool)>, CommandError> {
    let ours = Lock::read(&root.project)?.unwrap_or_default();
    let theirs = TerraformLock::read(&root.directory.join(TERRAFORM_LOCK)).map_err(ProviderError::from)?;
    let mut requests = Vec::new();
    for (address, constraints) in &bundle.constraints {
        let address: Address = address.parse().map_err(ProviderError::from)?;
        let mut accepted = Constraint::default();
        for text in constraints {
            accepted = accepted.and(&text.parse::<Constraint>().map_err(ProviderError::from)?);
        }
        let pinned = theirs.find(&address).map(|pin| &pin.version);
        if let Some(version) = pinned.filter(|version| !accepted.is_any() && !accepted.accepts(version)) {
            return Err(CommandError::Unavailable(format!(
                "`{TERRAFORM_LOCK}` has {address} {version}, but the root module `{}` requires `{accepted}`. Run `tofu init \
                 -upgrade -backend=false` there, or the same with `terraform`",
                root.source
            )));
        }
        let wanted = pinned.map_or(accepted, Constraint::exactly);
        let mut request = ProviderRequest::new(address.clone(), ProviderSources::default());
        request.directory.clone_from(&root.directory);
        let mut is_older = false;
        if let Some((name, entry, version)) = locked(&ours, &address) {
            is_older = pinned.is_some_and(|pinned| *pinned < version);
            let is_pinned = |own: &InstalledProvider| own.plugin() == name && Some(&own.version) == pinned;
            let is_at_hand = is_older && provider::all_installed()?.iter().any(is_pinned);
            if wanted.is_any() || wanted.accepts(&version) || is_at_hand {
                continue;
            }
            request.plugin = Some(name.to_owned());
            request.environment =
                entry.provider.iter().flat_map(|provider| provider.environment.clone()).collect();
        }
        request.constraint = Some(wanted).filter(|wanted| !wanted.is_any());
        requests.push((request, is_older));
    }
    Ok(requests)
}

/// The plugin, the entry and the version of a provider in a project's lock.
fn locked<'l>(lock: &'l Lock, address: &Address) -> Option<(&'l str, &'l LockedPlugin, Version)> {
    lock.entries().find_map(|(name, entry)| {
        let source: Address = entry.provider.as_ref()?.source.parse().ok()?;
        source.is_same_provider(address).then_some((name, entry, entry.version.parse().ok()?))
    })
}
