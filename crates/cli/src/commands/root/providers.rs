//! Keeps a project's providers at the versions that its root modules ask for.

use super::Root;
use crate::args::{Command, ProviderSources, Static, all_flags};
use crate::commands::project;
use crate::commands::provider::{self, ProviderRequest};
use crate::context::context;
use crate::error::{CommandError, ProviderError};
use crate::ui::{notice, say};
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
        prepare_project(directory).await?;
    }
    if matches!(command, Command::Static(command) if all_flags(command).is_some()) {
        crate::context::use_providers(shared_versions(&projects)?);
    }
    Ok(())
}

/// Whether a forma's text names the class of roots. The lock lists a root only after its first evaluation.
fn names_root_class(file: &Path) -> bool {
    file.is_file() && std::fs::read_to_string(file).is_ok_and(|text| text.contains("RootDirectory"))
}

/// The locked versions of the providers of several projects. One plan has one version of each, and a newer one would write
/// states that the other project could not read alone.
fn shared_versions(projects: &BTreeSet<PathBuf>) -> Result<BTreeMap<String, String>, CommandError> {
    let mut versions: BTreeMap<String, (String, &Path)> = BTreeMap::new();
    for project in projects {
        let Ok(Some(lock)) = Lock::read(project) else { continue };
        for (name, version) in lock.provider_versions() {
            let (known, first) = versions.entry(name.clone()).or_insert_with(|| (version.clone(), project));
            if *known != version {
                return Err(CommandError::Unavailable(format!(
                    "`{}` locks {name} {known} and `{}` locks {version}, but one plan has one version of a provider. Upgrade \
                     the older one with `tofu init -upgrade -backend=false` in its root module, or else with `formwork \
                     provider upgrade`",
                    first.display(),
                    project.display()
                )));
            }
        }
    }
    Ok(versions.into_iter().map(|(name, (version, _))| (name, version)).collect())
}

/// The same for the project in one directory.
async fn prepare_project(directory: &Path) -> Result<(), CommandError> {
    // Evaluating the forma reports a lock or a root that cannot be read, if the command needs it.
    let Ok(Some(lock)) = Lock::read(directory) else { return Ok(()) };
    for source in lock.roots() {
        let Ok(root) = Root::read(directory, &directory.join(source)) else { continue };
        let Ok(bundle) = root.fetch(&[], None).await else { continue };
        let pins = missing_providers(&root, &bundle, &ProviderSources::default()).await?;
        if !pins.is_empty() {
            project::pin(directory, &pins).await?;
        }
        for (name, entry) in pins {
            say(format_args!("note: locked {name} {} in {}; commit that file", entry.version, lock::FILE));
        }
    }
    Ok(())
}

/// Installs the providers that the project has not locked in the root's versions, and returns their entries for the lock.
pub(crate) async fn missing_providers(
    root: &Root,
    bundle: &Bundle,
    sources: &ProviderSources,
) -> Result<Vec<(String, LockedPlugin)>, CommandError> {
    let mut pins = Vec::new();
    for request in requests(root, bundle)? {
        let outcome = provider::ensure(ProviderRequest { sources: sources.clone(), ..request }).await?;
        pins.push((outcome.provider.plugin().to_owned(), outcome.entry));
    }
    Ok(pins)
}

/// Whether the project has locked each provider of a root.
pub(super) fn are_locked(root: &Root, bundle: &Bundle) -> Result<bool, CommandError> {
    Ok(requests(root, bundle)?.is_empty())
}

/// A request for each provider whose locked version is not the one in Terraform's lock file, or else an acceptable one.
fn requests(root: &Root, bundle: &Bundle) -> Result<Vec<ProviderRequest>, CommandError> {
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
        if let Some((name, entry, version)) = locked(&ours, &address) {
            if wanted.is_any() || wanted.accepts(&version) {
                continue;
            } else if pinned.is_some_and(|pinned| *pinned < version)
                && is_pinned_by_a_root(root, &ours, &address, &version)
            {
                notice::warn(&format!(
                    "`{}` runs with {address} {version}, which another root module locks",
                    root.source
                ));
                continue;
            }
            request.plugin = Some(name.to_owned());
            request.environment =
                entry.provider.iter().flat_map(|provider| provider.environment.clone()).collect();
        }
        request.constraint = Some(wanted).filter(|wanted| !wanted.is_any());
        requests.push(request);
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

/// Whether any root of the same project pins this version. A project has one version of a provider, so the newest wins.
fn is_pinned_by_a_root(root: &Root, lock: &Lock, address: &Address, version: &Version) -> bool {
    lock.roots().iter().any(|source| {
        let theirs = TerraformLock::read(&root.project.join(source).join(TERRAFORM_LOCK)).unwrap_or_default();
        theirs.find(address).is_some_and(|pin| pin.version == *version)
    })
}
