//! `provider`: installs Terraform and OpenTofu providers as plugins, and pins them in `formwork.lock`.

mod environment;
mod install;
mod installed;
mod remove;
mod report;
mod required;
mod sources;
mod tokens;

pub(crate) use install::{ProviderRequest, ensure};
pub(crate) use installed::{InstalledProvider, all_installed, entries, installed};
pub(crate) use required::require;
pub(crate) use sources::web;

use super::project;
use crate::args::{Global, Provider as Command, ProviderAdd, ProviderSources, ProviderUpgrade};
use crate::error::{CommandError, ProviderError};
use crate::exit::Exit;
use crate::interrupt::StopRequest;
use formwork_client::project::definition::is_project;
use formwork_client::project::lock::{Lock, LockedPlugin};
use formwork_provider_install::{Address, Constraint};
use install::InstallOutcome;
use std::path::{Path, PathBuf};

/// Runs a `provider` command. `add`, `install` and `upgrade` each become a list of requests, which are installed in
/// order and then recorded in the project's lock file.
pub(crate) async fn run(global: &Global, command: Command) -> Result<Exit, CommandError> {
    let project = CurrentProject::find()?;
    let (requests, json) = match command {
        Command::List(arguments) => return report::list(&all_installed()?, &project.lock, arguments.json),
        Command::Remove(arguments) => return remove::run(global, &project, &arguments).await,
        Command::Add(arguments) => (vec![add(&project, &arguments)?], arguments.json),
        Command::Install(arguments) => (restore(&project, &arguments.sources)?, arguments.json),
        Command::Upgrade(arguments) => (upgrade(&project, &arguments)?, arguments.json),
    };
    // An interruption must not leave a half-installed provider behind.
    let mut stop = StopRequest::listen();
    let mut outcomes = Vec::new();
    let mut failure = None;
    for request in requests {
        let request = project.with_module_limits(request)?;
        tokio::select! {
            outcome = ensure(request) => match outcome {
                Ok(outcome) => outcomes.push(outcome),
                Err(error) => {
                    failure = Some(error);
                    break;
                }
            },
            () = stop.wait() => return Ok(Exit::Interrupted),
        }
    }
    // The providers before a failed one are installed, so the lock must name them.
    let advice = if outcomes.is_empty() { Ok(String::new()) } else { project.record(&outcomes).await };
    if let Some(error) = failure {
        return Err(error);
    }
    report::outcomes(&outcomes, &advice?, json)
}

/// The project that the working directory is in, if there is one.
pub(super) struct CurrentProject {
    pub(super) root: Option<PathBuf>,
    pub(super) lock: Lock,
}

impl CurrentProject {
    /// Finds the nearest project at or above the working directory, and reads its lock file.
    pub(super) fn find() -> Result<Self, CommandError> {
        let here = std::env::current_dir().map_err(CommandError::reading("."))?;
        let root = here.ancestors().find(|at| is_project(at));
        let root = root.map(|root| if root == here { PathBuf::from(".") } else { root.to_owned() });
        let lock = root.as_deref().map(Lock::read).transpose()?.flatten().unwrap_or_default();
        Ok(Self { root, lock })
    }

    pub(super) fn directory(&self) -> &Path {
        self.root.as_deref().unwrap_or(Path::new("."))
    }

    /// The locked providers: each one's plugin, address and entry.
    fn providers(&self) -> Result<Vec<(&str, Address, &LockedPlugin)>, ProviderError> {
        let providers =
            self.lock.entries().filter_map(|(name, entry)| Some((name, entry.provider.as_ref()?, entry)));
        providers.map(|(name, provider, entry)| Ok((name, provider.source.parse()?, entry))).collect()
    }

    fn request(&self, address: Address, sources: &ProviderSources) -> ProviderRequest {
        ProviderRequest {
            directory: self.directory().to_owned(),
            ..ProviderRequest::new(address, sources.clone())
        }
    }

    /// Adds the providers to the project and its lock file, and returns the user's next steps.
    async fn record(&self, outcomes: &[InstallOutcome]) -> Result<String, CommandError> {
        let entries: Vec<_> = outcomes
            .iter()
            .map(|outcome| (outcome.provider.plugin().to_owned(), outcome.entry.clone()))
            .collect();
        let Some(root) = &self.root else {
            let flags: Vec<_> = entries.iter().map(|(name, _)| format!("--include {name}")).collect();
            return Ok(format!("\nTo use it in a new project, run `formwork init {}`.\n", flags.join(" ")));
        };
        project::pin(root, &entries).await
    }
}

/// Splits `PROVIDER[@VERSION]`.
fn split(text: &str) -> Result<(&str, Option<Constraint>), ProviderError> {
    let Some((provider, constraint)) = text.split_once('@') else { return Ok((text, None)) };
    Ok((provider, Some(constraint.parse()?)))
}

/// Whether a command-line argument names a plugin or its provider.
fn is_named(word: &str, plugin: &str, address: &Address) -> bool {
    word == plugin
        || word == address.name()
        || word.parse().is_ok_and(|named| address.is_same_provider(&named))
}

/// The request for `provider add`. If the provider is already locked, it has that entry and its plugin's name.
fn add(project: &CurrentProject, arguments: &ProviderAdd) -> Result<ProviderRequest, CommandError> {
    let (address, constraint) = split(&arguments.provider)?;
    let address: Address = address.parse().map_err(ProviderError::from)?;
    let is_meant = |(name, source, _): &(&str, Address, &LockedPlugin)| {
        source.is_same_provider(&address) && arguments.plugin.as_deref().is_none_or(|plugin| plugin == *name)
    };
    let locked = project.providers()?.into_iter().find(is_meant);
    Ok(ProviderRequest {
        constraint,
        path: arguments.path.clone(),
        plugin: arguments.plugin.clone().or_else(|| locked.as_ref().map(|(name, ..)| (*name).to_owned())),
        environment: arguments.environment.clone(),
        locked: locked.map(|(.., entry)| entry.clone()),
        ..project.request(address, &arguments.sources)
    })
}

/// The requests for `provider install`: one for each locked provider. Fails outside a project.
fn restore(
    project: &CurrentProject,
    sources: &ProviderSources,
) -> Result<Vec<ProviderRequest>, CommandError> {
    if project.root.is_none() {
        return Err(ProviderError::NoProject.into());
    }
    let request = |(name, address, entry): (&str, Address, &LockedPlugin)| ProviderRequest {
        plugin: Some(name.to_owned()),
        locked: Some(entry.clone()),
        is_host_chosen: false,
        ..project.request(address, sources)
    };
    Ok(project.providers()?.into_iter().map(request).collect())
}

/// The requests for `provider upgrade`: for the named provider, or for all. The candidates are the project's locked
/// providers, or outside a project the installed ones.
fn upgrade(
    project: &CurrentProject,
    arguments: &ProviderUpgrade,
) -> Result<Vec<ProviderRequest>, CommandError> {
    let (word, constraint) = arguments.provider.as_deref().map(split).transpose()?.unzip();
    let mut known: Vec<(String, Address, LockedPlugin)> = if project.root.is_some() {
        project
            .providers()?
            .into_iter()
            .map(|(name, address, entry)| (name.to_owned(), address, entry.clone()))
            .collect()
    } else {
        installed()?
            .into_iter()
            .map(|provider| (provider.plugin().to_owned(), provider.address.clone(), provider.entry()))
            .collect()
    };
    if let Some(word) = word {
        let plugins = known.iter().map(|(name, ..)| name.clone()).collect();
        known.retain(|(name, address, _)| is_named(word, name, address));
        match known.as_slice() {
            [] => return Err(ProviderError::Unknown { name: word.to_owned(), plugins }.into()),
            [_] => {}
            _ => {
                return Err(ProviderError::Ambiguous {
                    plugins: known.into_iter().map(|(name, ..)| name).collect(),
                }
                .into());
            }
        }
    }
    let request = |(name, address, entry)| ProviderRequest {
        constraint: constraint.clone().flatten(),
        plugin: Some(name),
        locked: Some(entry),
        is_upgrade: true,
        is_host_chosen: false,
        ..project.request(address, &arguments.sources)
    };
    Ok(known.into_iter().map(request).collect())
}
