//! `provider remove`: uninstalls a Terraform provider, or one version of it, unless a stack or a module still uses it.

use super::{CurrentProject, InstalledProvider, all_installed, is_named};
use crate::args::{Global, ProviderRemove};
use crate::commands::answer::{read_all, read_as};
use crate::commands::plugin::{note_server_needs_restart, user_directory};
use crate::commands::project;
use crate::error::{CommandError, PluginError, ProviderError};
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::json;
use formwork_api::{Formation, ProviderUse, ResourceStatus, Stats};
use formwork_client::session::Need;
use formwork_plugin_terraform::naming;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

pub(super) async fn run(
    global: &Global,
    project: &CurrentProject,
    arguments: &ProviderRemove,
) -> Result<Exit, CommandError> {
    let (word, version) = match arguments.provider.split_once('@') {
        Some((word, version)) => (word, Some(version)),
        None => (arguments.provider.as_str(), None),
    };
    let all = all_installed()?;
    let locked = project.providers()?;
    let known = all
        .iter()
        .map(|installed| (installed.plugin(), &installed.address))
        .chain(locked.iter().map(|(name, address, _)| (*name, address)));
    // The argument must name exactly one plugin, installed or locked.
    let named: BTreeSet<&str> =
        known.clone().filter(|(name, address)| is_named(word, name, address)).map(|(name, _)| name).collect();
    let plugin = match Vec::from_iter(&named)[..] {
        [plugin] => *plugin,
        [] => {
            let plugins: BTreeSet<String> = known.map(|(name, _)| name.to_owned()).collect();
            let plugins = plugins.into_iter().collect();
            return Err(ProviderError::Unknown { name: word.to_owned(), plugins }.into());
        }
        _ => {
            return Err(
                ProviderError::Ambiguous { plugins: named.into_iter().map(str::to_owned).collect() }.into()
            );
        }
    };
    let versions: Vec<&InstalledProvider> =
        all.iter().filter(|installed| installed.plugin() == plugin).collect();
    let removal = Removal { global, project, plugin, versions, is_forced: arguments.force };
    match version {
        Some(version) => removal.remove_version(version).await?,
        None => removal.remove_provider().await?,
    }
    Ok(Exit::Done)
}

/// The removal of a provider, or of one of its versions.
struct Removal<'a> {
    global: &'a Global,
    project: &'a CurrentProject,
    plugin: &'a str,
    /// Its installed versions.
    versions: Vec<&'a InstalledProvider>,
    is_forced: bool,
}

/// The use that the state makes of a provider.
struct Usage {
    /// Its types that have resources, each with their number.
    types: Vec<String>,
    /// The number of stacks that use each version.
    stacks: BTreeMap<String, u64>,
}

impl Removal<'_> {
    fn installed(&self, version: &str) -> Option<&InstalledProvider> {
        self.versions.iter().copied().find(|installed| installed.index.manifest.version == version)
    }

    /// Uninstalls one version, and changes no project.
    async fn remove_version(&self, version: &str) -> Result<(), CommandError> {
        let plugin = self.plugin.to_owned();
        let Some(provider) = self.installed(version) else {
            return Err(ProviderError::NoSuchVersion { plugin, version: version.to_owned() }.into());
        };
        if !self.is_forced {
            if self.project.lock.version(self.plugin) == Some(version) {
                return Err(ProviderError::VersionLocked { plugin, version: version.to_owned() }.into());
            }
            self.check_unused(&self.usage().await?, version)?;
        }
        self.uninstall(&[provider])
    }

    /// Removes the provider from the project, and uninstalls it. Only the project's version is uninstalled if stacks
    /// use other versions, or if the removal is forced, since their use is then not checked.
    async fn remove_provider(&self) -> Result<(), CommandError> {
        let plugin = self.plugin.to_owned();
        let mut to_uninstall = self.versions.clone();
        let own_version = self.project.lock.version(self.plugin);
        let own = own_version.and_then(|version| self.installed(version));
        if !self.is_forced {
            // Refuse if a module of the project needs the provider.
            let locked = self.project.providers()?;
            if let Some((_, address, _)) = locked.iter().find(|(name, ..)| *name == self.plugin)
                && let Some((module, _)) = self.project.limits(address)?.pop()
            {
                return Err(ProviderError::Needed { plugin, module }.into());
            }
            let usage = self.usage().await?;
            // Whether stacks use the provider, but none of them the project's version.
            let is_unused = |own: &&InstalledProvider| {
                !usage.stacks.is_empty() && !usage.stacks.contains_key(&own.index.manifest.version)
            };
            if let Some(own) = own.filter(is_unused) {
                to_uninstall = vec![own];
            } else if !usage.types.is_empty() {
                return Err(ProviderError::InUse { plugin, types: usage.types }.into());
            } else {
                // The objects inside module calls have no types of their own.
                for installed in &to_uninstall {
                    self.check_unused(&usage, &installed.index.manifest.version)?;
                }
            }
        } else if own_version.is_some() {
            to_uninstall = Vec::from_iter(own);
        }
        self.uninstall(&to_uninstall)?;
        if let Some(root) = &self.project.root {
            json::print_text(&project::unpin(root, self.plugin)?)?;
        }
        Ok(())
    }

    /// Fails if a stack uses this version.
    fn check_unused(&self, usage: &Usage, version: &str) -> Result<(), ProviderError> {
        let Some(&stacks) = usage.stacks.get(version) else { return Ok(()) };
        Err(ProviderError::VersionInUse {
            plugin: self.plugin.to_owned(),
            version: version.to_owned(),
            stacks,
        })
    }

    /// Asks the server which resources and stacks use the provider.
    async fn usage(&self) -> Result<Usage, CommandError> {
        let session = Session::connect(self.global, Need::Read).await?;
        let counts = managed_types(&session).await;
        let stacks = stacks_by_version(&session, self.plugin).await;
        session.leave().await;
        let prefix = format!("{}::", naming::namespace(self.plugin));
        let used = counts?.into_iter().filter(|(name, _)| name.starts_with(&prefix));
        Ok(Usage { types: used.map(|(name, count)| format!("{count} {name}")).collect(), stacks: stacks? })
    }

    /// Uninstalls those of these versions that are in the user's directory, and fails if none is.
    fn uninstall(&self, versions: &[&InstalledProvider]) -> Result<(), CommandError> {
        let Some(first) = versions.first() else { return Ok(()) };
        let (data_dir, plugins) = user_directory()?;
        // Removing every version also removes the damaged ones, which are not listed.
        let only = (versions.len() < self.versions.len()).then_some(first.index.manifest.version.as_str());
        let removed =
            formwork_plugin_host::uninstall(&plugins, self.plugin, only).map_err(PluginError::from)?;
        if removed.is_empty() {
            let directory = first.directory.ancestors().nth(2).unwrap_or(&first.directory).to_owned();
            return Err(PluginError::SystemPlugin { name: self.plugin.to_owned(), directory }.into());
        }
        note_server_needs_restart(&data_dir);
        let has_one_host = versions.iter().all(|other| other.address == first.address);
        let address = if has_one_host { first.address.clone() } else { first.address.short() };
        json::print_text(&format!("Uninstalled {address} {} (`{}`).\n", removed.join(", "), self.plugin))?;
        Ok(())
    }
}

/// The number of stacks and formations of all projects that use each version of a plugin.
async fn stacks_by_version(session: &Session, plugin: &str) -> Result<BTreeMap<String, u64>, CommandError> {
    let mut stacks = BTreeMap::new();
    for project in ids(session, "/projects", &[]).await? {
        let query = [("project_id", project.as_str())];
        let uses: Vec<ProviderUse> = read_as(session.client(), "/stats/providers", &query).await?;
        for used in uses.into_iter().filter(|used| used.plugin == plugin) {
            *stacks.entry(used.version).or_default() += used.stacks;
        }
    }
    Ok(stacks)
}

/// The number of resources of each type, in the stacks and formations of all projects.
async fn managed_types(session: &Session) -> Result<BTreeMap<String, u64>, CommandError> {
    let mut counts = BTreeMap::new();
    for project in ids(session, "/projects", &[]).await? {
        let query = [("project_id", project.as_str())];
        for (name, count) in read_as::<Stats>(session.client(), "/stats", &query).await?.managed_resources {
            *counts.entry(name).or_default() += count;
        }
        for id in ids(session, "/formations", &query).await? {
            let formation: Formation = read_as(session.client(), &format!("/formations/{id}"), &[]).await?;
            for resource in formation.resources.into_iter().flatten() {
                if resource.status != ResourceStatus::Deleted {
                    *counts.entry(resource.resource_type).or_default() += 1;
                }
            }
        }
    }
    Ok(counts)
}

/// The ids on all pages of a list.
async fn ids(session: &Session, path: &str, query: &[(&str, &str)]) -> Result<Vec<String>, CommandError> {
    let items: Vec<Value> = read_all(session.client(), path, query).await?;
    Ok(items.iter().map(|item| item["id"].as_str().unwrap_or_default().to_owned()).collect())
}
