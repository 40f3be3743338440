//! Finds the installed providers for a module's run, and reads their configurations from the call's target.

use super::proxy::Schemas;
use super::sent::SentCode;
use crate::Bridge;
use crate::bridge::private_files;
use crate::calls::Target;
use crate::failure::Failure;
use crate::installed::{Installed, Settings};
use crate::naming::TypeKind;
use crate::options::{Limits, ModuleLimits, Options};
use crate::schema::Block;
use crate::secrets::Secrets;
use crate::state_file::ProviderConfig;
use formwork_core_model::reserved::{CODE, CONFINED, PROVIDERS};
use formwork_model::{Json, Secret};
use formwork_plugin::{HostPaths, ResourcePlugin as _, Scope};
use formwork_secret::sha256_of_stream;
use parking_lot::Mutex;
use serde::Deserialize;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::num::NonZeroU16;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use tokio::sync::OnceCell;

/// The registries that serve the same providers: OpenTofu's default, then Terraform's.
pub(crate) const HOSTS: [&str; 2] = ["registry.opentofu.org", "registry.terraform.io"];

/// A provider's address without a default host: `hashicorp/aws`.
pub(crate) fn short(address: &str) -> String {
    let address = address.to_ascii_lowercase();
    let rest =
        HOSTS.iter().find_map(|host| address.strip_prefix(host)?.strip_prefix('/')).unwrap_or(&address);
    if rest.contains('/') { rest.to_owned() } else { format!("hashicorp/{rest}") }
}

/// A provider as the host describes it.
#[derive(Deserialize)]
pub(super) struct OfferedProvider {
    directory: PathBuf,
    environment: BTreeMap<String, String>,
    program: Installation,
    /// `None` if they cannot be read.
    #[serde(skip)]
    settings: OnceLock<Option<Settings>>,
}

impl OfferedProvider {
    /// Its settings, which are read once; `None` if they cannot be read.
    fn settings(&self) -> Option<&Settings> {
        self.settings.get_or_init(|| Settings::read(&self.directory).ok()).as_ref()
    }
}

/// A provider's program as it was installed.
#[derive(Clone, Deserialize)]
struct Installation {
    sha256: String,
    /// Its size and modification time when it last had that checksum.
    stamp: String,
}

impl Installation {
    /// Whether a file is still that program. It is hashed only if its size or modification time has changed.
    fn is_at(&mut self, path: &Path) -> io::Result<bool> {
        let file = File::open(path)?;
        let found = file.metadata()?;
        let stamp = format!("{}:{}.{}", found.len(), found.mtime(), found.mtime_nsec());
        if stamp != self.stamp {
            if sha256_of_stream(file)? != self.sha256 {
                return Ok(false);
            }
            self.stamp = stamp;
        }
        Ok(true)
    }
}

/// An installed provider.
pub(super) struct Provider {
    pub(super) installed: Installed,
    pub(super) environment: Vec<(OsString, OsString)>,
    /// Its configuration.
    pub(super) block: Arc<Block>,
    /// Its schema as the program reads it, once a run has needed that.
    pub(super) schemas: OnceCell<Schemas>,
    installation: Mutex<Installation>,
    types: Mutex<HashMap<String, Option<Arc<Block>>>>,
    /// Opened when a target's scope is first needed. Sent code has one for each target, by its own directory.
    bridges: Mutex<HashMap<Option<PathBuf>, Bridge>>,
    bridge_limits: Limits,
}

impl Provider {
    /// Its address without a default host, such as `hashicorp/aws`.
    pub(super) fn short(&self) -> String {
        short(&self.installed.settings.address)
    }

    /// Whether it has no settings that say where its objects are, so that it needs no target.
    pub(super) fn is_bare(&self) -> bool {
        self.block.attributes.is_empty()
    }

    /// Checks that its program is the one that was installed. That comes before each start of it.
    pub(super) async fn check(self: &Arc<Self>) -> Result<(), Failure> {
        let provider = Arc::clone(self);
        let path = self.installed.binary();
        let checked = move || provider.installation.lock().is_at(&provider.installed.binary());
        let why = match tokio::task::spawn_blocking(checked).await.unwrap_or_else(|error| Err(error.into())) {
            Ok(true) => return Ok(()),
            Ok(false) => "its checksum has changed since it was installed".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(Failure::rejected(format!(
            "the provider's program `{}` is damaged: {why}. Run `formwork provider install`, and restart the agent if one \
             is running",
            path.display()
        )))
    }

    /// The schema of one of its resource types, which is read once.
    fn block_of(&self, provider_type: &str) -> Option<Arc<Block>> {
        let read = || {
            let entry = self.installed.provider_entry(TypeKind::Resource, provider_type)?;
            Some(Arc::new(self.installed.type_schema(entry).ok()?.block))
        };
        self.types.lock().entry(provider_type.to_owned()).or_insert_with(read).clone()
    }
}

/// One configuration of a provider.
pub(super) struct ConfiguredProvider {
    pub(super) provider: Arc<Provider>,
    pub(super) alias: Option<String>,
    pub(super) target: Target,
    /// Whether it is the provider's own target, and not an entry of one with several providers.
    pub(super) is_borrowed: bool,
    /// Its settings, with the mark and the delivery of a confined request.
    pub(super) declared: Secret<Json>,
}

impl ConfiguredProvider {
    /// Its name in a call's stored places.
    pub(super) fn key(&self) -> String {
        key(&self.provider.short(), self.alias.as_deref())
    }

    /// The place that it leads to. `directory` is where relative paths start.
    pub(super) async fn scope(&self, directory: &Path) -> Result<Scope, Failure> {
        self.scope_for(directory, None).await
    }

    /// Fails if sent code, which has only its target's grant, would reach another place than the one that the guards check.
    pub(super) async fn check_place_of(&self, sent: &SentCode, directory: &Path) -> Result<(), Failure> {
        let usual = self.scope(directory).await?;
        if usual.is_empty() {
            return Ok(());
        }
        let problem = match self.scope_for(directory, Some(sent)).await {
            Ok(own) if own.as_str() == usual.as_str() => return Ok(()),
            Ok(own) if own.is_empty() => "cannot identify it".to_owned(),
            Ok(own) => format!("would reach `{own}`"),
            Err(failure @ Failure::Rejected(_)) => format!("cannot reach it: {failure}"),
            Err(failure) => return Err(failure),
        };
        Err(Failure::rejected(format!(
            "its target leads to `{usual}`, but code that was sent {problem}. Ask the server's operator to grant the \
             target its credentials in `plugins.json`"
        )))
    }

    /// The place that it leads to with the server's variables and files, or with those of `sent` code.
    async fn scope_for(&self, directory: &Path, sent: Option<&SentCode>) -> Result<Scope, Failure> {
        self.provider.check().await?;
        let owner = sent.map(|sent| sent.own_directory().to_owned());
        let bridge = match self.provider.bridges.lock().entry(owner) {
            Entry::Occupied(opened) => opened.get().clone(),
            Entry::Vacant(free) => free.insert(self.open_bridge(directory, sent)?).clone(),
        };
        bridge.scope_of(&self.declared).await
    }

    /// Like [`Self::scope`], from a process that ends with the answer.
    ///
    /// A plan asks once, before its runs need the memory.
    pub(super) async fn scope_once(&self, directory: &Path) -> Result<Scope, Failure> {
        self.provider.check().await?;
        let bridge = self.open_bridge(directory, None)?;
        let scope = bridge.scope_of(&self.declared).await;
        bridge.shut_down().await;
        scope
    }

    /// Opens the provider as a plugin of its own, which can ask for a scope.
    fn open_bridge(&self, directory: &Path, sent: Option<&SentCode>) -> Result<Bridge, Failure> {
        let environment = sent.map_or(&self.provider.environment, |sent| &sent.environment).clone();
        let sandbox = sent.map(|sent| sent.sandbox.clone());
        let directory = Some(directory.to_owned());
        let limits = self.provider.bridge_limits;
        let options = Options { environment, directory, sandbox, limits, ..Options::default() };
        Ok(Bridge::open(&self.provider.installed.directory, options)?)
    }
}

/// The name of a provider's configuration: `hashicorp/aws` or `hashicorp/aws.replica`.
pub(super) fn key(short: &str, alias: Option<&str>) -> String {
    alias.map_or_else(|| short.to_owned(), |alias| format!("{short}.{alias}"))
}

/// The [`key`] of the configuration that an object of a state has.
pub(super) fn key_of(config: &ProviderConfig) -> String {
    key(&short(&config.source), config.alias.as_deref())
}

/// The installed providers, each opened when it is first needed, with a choice among their versions.
pub(super) struct Providers {
    /// Every version. The first of each plugin is used unless another is chosen.
    offered: Arc<[OfferedProvider]>,
    opened: Arc<Mutex<Vec<Arc<Provider>>>>,
    /// The chosen versions, by the names of their plugins.
    chosen: BTreeMap<String, String>,
    bridge_limits: Limits,
}

impl Providers {
    pub(super) fn new(offered: Vec<OfferedProvider>) -> Self {
        Self {
            offered: offered.into(),
            opened: Arc::default(),
            chosen: BTreeMap::new(),
            bridge_limits: Limits::default(),
        }
    }

    /// Applies the plugin's cap to the processes that are asked for scopes.
    pub(super) fn with_limits(mut self, limits: ModuleLimits) -> Self {
        self.bridge_limits.max_processes = u16::try_from(limits.process_cap()).ok().and_then(NonZeroU16::new);
        self
    }

    /// The same providers in the versions that the host has chosen for a call, which its target names.
    pub(super) fn for_target(&self, config: &Json) -> Self {
        self.choosing(BTreeMap::deserialize(&config[PROVIDERS]).unwrap_or_default())
    }

    /// Names the version of every plugin in a call's target, so that equal choices give equal targets.
    pub(super) fn name_all_in(&self, config: &mut serde_json::Map<String, Json>) {
        let mut all = BTreeMap::new();
        for Settings { plugin, version, .. } in self.all() {
            all.entry(plugin).or_insert_with(|| self.chosen.get(plugin).unwrap_or(version));
        }
        config.shift_remove(PROVIDERS);
        config.insert(PROVIDERS.to_owned(), serde_json::json!(all));
    }

    /// The same providers in these versions, by their addresses, as far as those are installed.
    pub(super) fn in_versions(&self, versions: &BTreeMap<String, String>) -> Self {
        let is_named =
            |settings: &&Settings| versions.get(&short(&settings.address)) == Some(&settings.version);
        let named = self.all().filter(is_named);
        self.choosing(named.map(|settings| (settings.plugin.clone(), settings.version.clone())).collect())
    }

    /// The same providers with another choice of versions. Those that are open already are shared.
    fn choosing(&self, chosen: BTreeMap<String, String>) -> Self {
        Self { offered: Arc::clone(&self.offered), opened: Arc::clone(&self.opened), chosen, ..*self }
    }

    /// The settings of every installed version.
    fn all(&self) -> impl Iterator<Item = &Settings> {
        self.offered.iter().filter_map(OfferedProvider::settings)
    }

    /// Whether this is the version of its plugin that is used.
    fn is_chosen(&self, settings: &Settings) -> bool {
        let default = || self.all().find(|first| first.plugin == settings.plugin).map(|first| &first.version);
        self.chosen.get(&settings.plugin).or_else(default) == Some(&settings.version)
    }

    /// The chosen version of each provider, by its short address.
    pub(super) fn chosen_by_address(&self) -> BTreeMap<String, Settings> {
        let mut all = BTreeMap::new();
        for settings in self.all().filter(|settings| self.is_chosen(settings)) {
            all.entry(short(&settings.address)).or_insert_with(|| settings.clone());
        }
        all
    }

    /// Opens the chosen version of the provider that matches; `None` if no version matches. Fails if only versions
    /// other than the chosen one are installed.
    fn find(&self, is_match: impl Fn(&Settings) -> bool) -> Result<Option<Arc<Provider>>, Failure> {
        let is_wanted = |settings: &Settings| is_match(settings) && self.is_chosen(settings);
        let mut opened = self.opened.lock();
        if let Some(found) = opened.iter().find(|provider| is_wanted(&provider.installed.settings)) {
            return Ok(Some(Arc::clone(found)));
        }
        let Some(offered) = self.offered.iter().find(|offered| offered.settings().is_some_and(is_wanted))
        else {
            return match self.all().find(|settings| is_match(settings)) {
                Some(other) => Err(self.not_installed(other)),
                None => Ok(None),
            };
        };
        let installed = Installed::open(&offered.directory)?;
        let provider = Arc::new(Provider {
            block: Arc::new(installed.provider_block()?),
            installed,
            environment: offered
                .environment
                .iter()
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
            installation: Mutex::new(offered.program.clone()),
            schemas: OnceCell::new(),
            types: Mutex::default(),
            bridges: Mutex::default(),
            bridge_limits: self.bridge_limits,
        });
        opened.push(Arc::clone(&provider));
        Ok(Some(provider))
    }

    /// The failure for a provider whose chosen version is missing, given another version of it.
    fn not_installed(&self, other: &Settings) -> Failure {
        let address = short(&other.address);
        let version = self.chosen.get(&other.plugin).map_or("", String::as_str);
        Failure::rejected(format!(
            "version {version} of the provider `{address}` is not installed. Run `formwork provider add \
             {address}@{version} --as {}` outside a project. With a server, run it there and restart the server",
            other.plugin
        ))
    }

    /// The provider with an address.
    pub(super) fn by_address(&self, address: &str) -> Result<Arc<Provider>, Failure> {
        let wanted = short(address);
        self.find(|settings| short(&settings.address) == wanted)?.ok_or_else(|| {
            Failure::rejected(format!(
                "the module needs the provider `{wanted}`, which is not installed. Run `formwork provider add {wanted}`. \
                 With a server, its operator must run that there, and restart it"
            ))
        })
    }

    /// The schema of a resource type, if its provider is installed.
    pub(super) fn block_of(&self, address: &str, provider_type: &str) -> Option<Arc<Block>> {
        let is_built_in = address.starts_with("terraform.io/builtin/");
        (!is_built_in).then(|| self.by_address(address).ok()?.block_of(provider_type)).flatten()
    }

    /// The schema of a data source, if its provider is installed.
    pub(super) fn data_block_of(&self, address: &str, provider_type: &str) -> Option<Block> {
        let provider = self.by_address(address).ok()?;
        let entry = provider.installed.provider_entry(TypeKind::DataSource, provider_type)?;
        Some(provider.installed.type_schema(entry).ok()?.block)
    }

    /// The configurations in a call's target. Relative paths in them start at `directory`.
    pub(super) fn configured(
        &self,
        config: &Json,
        directory: &Path,
    ) -> Result<Vec<ConfiguredProvider>, Failure> {
        let chosen = self.for_target(config);
        let mut all: Vec<ConfiguredProvider> = Vec::new();
        for (name, entry) in config["Targets"].as_object().into_iter().flatten() {
            let namespace = entry["Namespace"].as_str().unwrap_or_default();
            let provider = chosen.find(|settings| settings.namespace.eq_ignore_ascii_case(namespace))?;
            let provider = provider.ok_or_else(|| {
                Failure::rejected(format!(
                    "its target is one of `{namespace}`, which is not an installed Terraform provider. Set its `target` \
                     to a target of the module's provider; the default is the forma's first target"
                ))
            })?;
            let mut declared =
                if entry["Config"].is_null() { serde_json::json!({}) } else { entry["Config"].clone() };
            let secrets = Secrets::of_environment(&provider.environment);
            let target = Target::new(Arc::clone(&provider.block), &declared, secrets)?;
            let own: PathBuf = std::iter::once(directory).chain(target.directory.as_deref()).collect();
            private_files::check(&HostPaths::of_this_process(), &own, &declared)?;
            // The settings may be the caller's, so even the question where they lead is confined.
            if let Some(members) = declared.as_object_mut().filter(|_| config.get(CONFINED).is_some()) {
                members.extend([CONFINED, CODE].map(|key| (key.to_owned(), config[key].clone())));
            }
            let alias = name.split_once('.').map(|(_, alias)| alias.to_owned());
            let configured = ConfiguredProvider {
                provider,
                alias,
                target,
                is_borrowed: name.is_empty(),
                declared: Secret::new(declared),
            };
            if all.iter().any(|other| other.key() == configured.key()) {
                return Err(Failure::rejected(format!("its target configures `{}` twice", configured.key())));
            }
            all.push(configured);
        }
        // The first determines the call's scope, so a provider with settings and without an alias comes first.
        all.sort_by_cached_key(|configured| {
            (configured.provider.is_bare(), configured.alias.is_some(), configured.key())
        });
        Ok(all)
    }

    /// Stops the providers that were started to ask for scopes.
    pub(super) async fn shut_down(&self) {
        let bridges: Vec<Bridge> = self
            .opened
            .lock()
            .iter()
            .flat_map(|provider| std::mem::take(&mut *provider.bridges.lock()).into_values())
            .collect();
        for bridge in bridges {
            bridge.shut_down().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_that_was_changed_after_its_last_check_is_noticed() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let mut installation = Installation { sha256: formwork_model::sha256_hex(b""), stamp: String::new() };
        assert!(installation.is_at(file.path()).expect("it is read"));
        std::fs::write(file.path(), "another").expect("it is written");
        assert!(!installation.is_at(file.path()).expect("it is read"));
    }
}
