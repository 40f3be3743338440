//! Installs one Terraform provider: chooses its version, fetches it, reads its schema and generates its plugin.

use super::required::VersionLimit;
use super::{InstalledProvider, all_installed, environment, sources};
use crate::args::ProviderSources;
use crate::built_in;
use crate::commands::plugin::{user_directory, writable_directory};
use crate::error::{CommandError, PluginError, ProviderError};
use crate::ui::say;
use formwork_client::project::definition::is_project;
use formwork_client::project::lock::{
    FILE as LOCK_FILE, LockedPlugin, LockedProvider, Provenance, ProviderOrigin,
};
use formwork_config::Environment;
use formwork_plugin_host::{GeneratedPlugin, PluginIndex, PreparedPlugin, installed_versions};
use formwork_plugin_terraform::installed::{Installed, Settings};
use formwork_plugin_terraform::{Launch, fetch_schema, generate, naming};
use formwork_provider_install::{
    Address, Constraint, HASHICORP_HOST, InstallError, Origin, Package, ProviderRelease, Sources,
    TERRAFORM_LOCK, TerraformLock, Trust, Version, Web,
};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

/// The subdirectory of a plugin that holds the provider's own files.
const PACKAGE: &str = "package";
/// Names whose packages or namespaces are Formwork's own.
const RESERVED: [&str; 3] = ["formae", "formwork", built_in::BRIDGE];
/// The maximum length of a plugin's name.
const MAX_NAME_LENGTH: usize = 64;

/// A provider to install.
#[derive(Clone, Debug)]
pub(crate) struct ProviderRequest {
    pub(crate) address: Address,
    /// The acceptable versions. Without one: the locked version, the installed one, or else the newest.
    pub(crate) constraint: Option<Constraint>,
    pub(crate) sources: ProviderSources,
    /// The directory with `formwork.lock`, or with Terraform's lock file and providers.
    pub(crate) directory: PathBuf,
    /// The program, if the user names it.
    pub(crate) path: Option<PathBuf>,
    /// The plugin's name, if it is not the default.
    pub(crate) plugin: Option<String>,
    /// More variables to pass to the provider.
    pub(crate) environment: Vec<String>,
    /// The provider's entry in `formwork.lock`.
    pub(crate) locked: Option<LockedPlugin>,
    /// Whether to install the newest acceptable version, regardless of the locked or installed one.
    pub(crate) is_upgrade: bool,
    /// Whether the user wrote the address's host. HashiCorp's registry is contacted only then.
    pub(crate) is_host_chosen: bool,
    /// The versions that the project's modules accept.
    pub(crate) limits: Vec<VersionLimit>,
}

/// The result of a [`ProviderRequest`].
#[derive(Clone, Debug)]
pub(crate) struct InstallOutcome {
    pub(crate) provider: InstalledProvider,
    /// Its entry for the project's lock file.
    pub(crate) entry: LockedPlugin,
    /// The path or the server that it came from; `None` if it was installed already.
    pub(crate) place: Option<String>,
    /// The other version that the project has used so far. Outside a project, the older one that was the newest.
    pub(crate) replaced: Option<Version>,
}

/// A version and its checksums, from either kind of lock file.
struct Pin {
    file: PathBuf,
    address: Address,
    version: Version,
    constraint: Constraint,
    hashes: BTreeSet<String>,
    origin: ProviderOrigin,
}

/// Whether Terraform's directories of downloaded providers count as sources.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Caches {
    Search,
    Skip,
}

impl ProviderRequest {
    /// A request for any version of a provider, from the working directory.
    pub(crate) fn new(address: Address, sources: ProviderSources) -> Self {
        Self {
            is_host_chosen: address.has_host(),
            address,
            constraint: None,
            sources,
            directory: ".".into(),
            path: None,
            plugin: None,
            environment: Vec::new(),
            locked: None,
            is_upgrade: false,
            limits: Vec::new(),
        }
    }

    fn locked_provider(&self) -> Option<&LockedProvider> {
        self.locked.as_ref()?.provider.as_ref()
    }

    /// The entry of `formwork.lock`, or else that of Terraform's lock file, unless the user names another host.
    fn pin(&self) -> Result<Option<Pin>, InstallError> {
        if let Some(LockedPlugin { version, provider: Some(provider), .. }) = &self.locked {
            let address: Address = provider.source.parse()?;
            let pin = Pin {
                file: self.directory.join(LOCK_FILE),
                version: version.parse().map_err(|_| InstallError::Constraint { text: version.clone() })?,
                constraint: provider.constraint.as_deref().map(str::parse).transpose()?.unwrap_or_default(),
                hashes: provider.hashes.clone(),
                origin: provider.origin,
                address,
            };
            return Ok(Some(pin).filter(|pin| self.address.spellings().contains(&pin.address)));
        }
        let file = self.directory.join(TERRAFORM_LOCK);
        Ok(TerraformLock::read(&file)?.find(&self.address).cloned().map(|pin| Pin {
            file,
            address: pin.address,
            version: pin.version,
            constraint: pin.constraint,
            hashes: pin.hashes.into_iter().collect(),
            origin: ProviderOrigin::Mirror,
        }))
    }

    /// The pin, if a package of its version must have one of its checksums.
    fn pin_with_checksums<'p>(&self, pin: Option<&'p Pin>) -> Option<&'p Pin> {
        pin.filter(|pin| !self.sources.add_checksum && !pin.hashes.is_empty())
    }

    /// Installs a package, and also returns its origin. If a cached package is damaged or matches no locked checksum, the
    /// registry is tried: the cause may only be that the package is unpacked and the lock is from another platform.
    async fn install(
        &self,
        found: &ProviderRelease,
        web: &Web,
        pin: Option<&Pin>,
        plugin: &str,
    ) -> Result<(InstalledProvider, String), CommandError> {
        let locked = self.pin_with_checksums(pin).filter(|pin| pin.is_of(&found.address, &found.version));
        let trust = Trust {
            locked: locked.map(|pin| (pin.file.clone(), pin.hashes.iter().cloned().collect())),
            allow_unsigned: self.sources.allow_unsigned,
        };
        let is_cached = found.origin() == Origin::Mirror && self.sources.mirror.is_empty();
        match install(found, web, &trust, plugin).await {
            Err(
                error @ CommandError::Provider(ProviderError::Install(
                    InstallError::NotLocked { .. } | InstallError::Package { .. },
                )),
            ) if is_cached => {
                let wanted = Constraint::exactly(&found.version);
                let (found, web) = self.find(&wanted, pin, Caches::Skip).await.map_err(|_| error)?;
                Ok((install(&found, &web, &trust, plugin).await?, found.place()))
            }
            installed => Ok((installed?, found.place())),
        }
    }

    /// Finds a release that satisfies `wanted`: the program that the user names, or one in the mirrors, Terraform's
    /// caches or the registry. Also returns the HTTP client for fetching it.
    async fn find(
        &self,
        wanted: &Constraint,
        pin: Option<&Pin>,
        caches: Caches,
    ) -> Result<(ProviderRelease, Web), ProviderError> {
        let address = pin.map_or(&self.address, |pin| &pin.address);
        if let Some(path) = &self.path {
            let version = self.constraint.as_ref().and_then(Constraint::exact);
            return Ok((ProviderRelease::program(path, address, version), Web::default()));
        }
        let environment = Environment::from_process();
        let mut places = sources::mirrors(&self.sources)?;
        let origin = pin.map(|pin| pin.origin);
        // Unless the user chose a source, skip the registry if the provider was locked from a path, or if it is
        // HashiCorp's and the lock does not record it as the origin.
        let is_off_limits = match origin {
            _ if !places.is_empty() || self.sources.registry.is_some() || self.is_host_chosen => false,
            Some(ProviderOrigin::Registry) => false,
            Some(ProviderOrigin::Path) => true,
            _ => address.host() == HASHICORP_HOST,
        };
        let mut no_method_error = None;
        if places.is_empty() {
            // A cache may lack the newest version, so an upgrade normally skips it.
            if caches == Caches::Search && (!self.is_upgrade || wanted.exact().is_some() || is_off_limits) {
                let is_locked =
                    self.pin_with_checksums(pin).is_some_and(|pin| wanted.exact() == Some(&pin.version));
                places = sources::caches(&self.directory, &environment, is_locked);
            }
            let (configured, error) =
                sources::configured(&self.sources, address, &environment, !is_off_limits)?;
            places.extend(configured);
            no_method_error = error;
        }
        let web = sources::web(&places, &environment);
        let found = Sources(places).find(&web, address, wanted).await;
        if matches!(found, Err(InstallError::NotFound { .. }))
            && let Some(error) = no_method_error
        {
            return Err(error);
        }
        match found {
            Err(InstallError::NotFound { .. }) if is_off_limits => Err(ProviderError::NoRegistry {
                provider: address.to_string(),
                version: wanted.exact().map_or_else(|| "VERSION".to_owned(), ToString::to_string),
                from_path: origin == Some(ProviderOrigin::Path),
            }),
            found => Ok((found?, web)),
        }
    }
}

impl Pin {
    fn is_of(&self, address: &Address, version: &Version) -> bool {
        (&self.address, &self.version) == (address, version)
    }

    /// Whether an installed provider is consistent with this pin. The pinned version must have the pinned address and
    /// checksum; any other version passes.
    fn admits(&self, provider: &InstalledProvider) -> bool {
        self.version != provider.version
            || self.address == provider.address
                && (self.hashes.is_empty() || provider.provenance.is_in(&self.hashes))
    }
}

/// Installs a provider beside its other versions, unless an acceptable one is installed and intact. It changes no project.
///
/// # Errors
/// [`ProviderError`], or a file cannot be written. The installed plugins are then unchanged.
pub(crate) async fn ensure(request: ProviderRequest) -> Result<InstallOutcome, CommandError> {
    let mut versions = all_installed()?;
    let plugin = plugin_name(&request, &versions, &user_directory()?.1)?;
    versions.retain(|installed| installed.plugin() == plugin);
    let added = added_variables(&request, &versions)?;
    let pin = request.pin().map_err(ProviderError::from)?;
    // An exact version applies only to this install; a range is stored and also limits later upgrades.
    let range = request.constraint.clone().filter(|constraint| constraint.exact().is_none());
    let kept =
        pin.as_ref().map(|pin| pin.constraint.clone()).filter(|constraint| constraint.exact().is_none());
    let mut wanted = request.constraint.clone().or_else(|| kept.clone()).unwrap_or_default();
    if let Some(pin) = &pin
        && !request.is_upgrade
        && request.constraint.as_ref().is_none_or(|constraint| constraint.accepts(&pin.version))
    {
        wanted = Constraint::exactly(&pin.version);
    }
    let wanted = request.within_limits(&wanted)?;
    // Look for an installed version that will do. Failing that, search the sources and install one.
    let has_right_source = |installed: &InstalledProvider| match &pin {
        // Another project may have installed the new version from the other public registry.
        Some(pin) if pin.version != installed.version && !request.is_host_chosen => {
            pin.address.is_same_provider(&installed.address)
        }
        Some(pin) => pin.address.spellings().contains(&installed.address),
        None => request.address.spellings().contains(&installed.address),
    };
    let is_usable = |candidate: &&InstalledProvider| {
        request.path.is_none()
            && has_right_source(candidate)
            && pin.as_ref().is_none_or(|pin| pin.admits(candidate))
            && candidate.fault().is_none()
    };
    let is_acceptable =
        |installed: &&InstalledProvider| wanted.is_any() || wanted.accepts(&installed.version);
    let acceptable = versions.iter().filter(is_acceptable).find(is_usable);
    let (provider, place) = match acceptable {
        // No source can have a newer version than an exact one.
        Some(installed) if !request.is_upgrade || wanted.exact().is_some() => (installed.clone(), None),
        _ => {
            let (found, web) = request.find(&wanted, pin.as_ref(), Caches::Search).await?;
            // An upgrade never downgrades, unless the user passed a constraint.
            let is_current = |candidate: &&InstalledProvider| {
                candidate.version == found.version
                    || candidate.version > found.version
                        && request.is_upgrade
                        && request.constraint.is_none()
                        && wanted.accepts(&candidate.version)
            };
            if let Some(current) = versions.iter().filter(is_current).find(is_usable) {
                (current.clone(), None)
            } else {
                let (provider, place) = request.install(&found, &web, pin.as_ref(), &plugin).await?;
                (provider, Some(place))
            }
        }
    };
    // Record the added variables, and build the lock entry. It keeps the old range only if that still fits.
    let provider = with_variables(provider, added)?;
    let constraint = range
        .or(kept.filter(|constraint| constraint.accepts(&provider.version)))
        .filter(|constraint| !constraint.is_any());
    let entry = entry(&request, &provider, pin, constraint.as_ref());
    let replaced = match &request.locked {
        Some(locked) => locked.version.parse::<Version>().ok().filter(|version| *version != provider.version),
        None if is_project(&request.directory) => None,
        None => versions
            .first()
            .map(|newest| newest.version.clone())
            .filter(|version| *version < provider.version),
    };
    Ok(InstallOutcome { provider, entry, place, replaced })
}

/// The provider's entry for the lock file. It keeps the locked checksums of other platforms.
fn entry(
    request: &ProviderRequest,
    provider: &InstalledProvider,
    pin: Option<Pin>,
    constraint: Option<&Constraint>,
) -> LockedPlugin {
    let mut locked = provider.provenance.provider.clone();
    locked.constraint = constraint.map(ToString::to_string);
    // Variables that were added for another project on this machine are not this project's.
    let of_project =
        request.locked_provider().map_or_default(|provider_entry| provider_entry.environment.as_slice());
    locked.environment.retain(|name| of_project.contains(name) || request.environment.contains(name));
    if let Some(pin) = pin.filter(|pin| pin.is_of(&provider.address, &provider.version)) {
        // If the lock already covers this package, keep its entry unchanged. Otherwise merge the checksums.
        if request.locked.is_some() && provider.provenance.is_in(&pin.hashes) {
            locked.origin = pin.origin;
            locked.hashes = pin.hashes;
        } else {
            locked.hashes.extend(pin.hashes);
        }
    }
    LockedPlugin { provider: Some(locked), ..LockedPlugin::of_version(provider.version.to_string()) }
}

/// Chooses the name of the provider's plugin. Fails if it is invalid or taken.
fn plugin_name(
    request: &ProviderRequest,
    installed: &[InstalledProvider],
    plugins: &Path,
) -> Result<String, ProviderError> {
    let name = request.plugin.clone().unwrap_or_else(|| naming::plugin_name(request.address.name()));
    let is_plain = name.chars().all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit());
    if !is_plain
        || !name.starts_with(|first: char| first.is_ascii_lowercase())
        || name.len() > MAX_NAME_LENGTH
    {
        return Err(ProviderError::Name { name });
    }
    // A plugin with a program of its own is not a provider's, so its name is taken.
    let has_program = |version: &String| plugins.join(&name).join(format!("v{version}")).join(&name).exists();
    let by = match installed.iter().find(|candidate| candidate.plugin() == name) {
        Some(other) if !other.address.is_same_provider(&request.address) => {
            format!("the provider {}", other.address)
        }
        _ if RESERVED.contains(&name.as_str()) || built_in::has_name_or_namespace(&name) => {
            "Formwork".to_owned()
        }
        _ if installed_versions(plugins, &name).iter().any(has_program) => "an installed plugin".to_owned(),
        _ => return Ok(name),
    };
    Err(ProviderError::Taken { name, by })
}

/// The extra variables from this request, the lock file and the installed versions.
fn added_variables(
    request: &ProviderRequest,
    versions: &[InstalledProvider],
) -> Result<Vec<String>, ProviderError> {
    let earlier =
        versions.iter().map(|installed| &installed.provenance.provider).chain(request.locked_provider());
    let added: BTreeSet<&String> =
        earlier.flat_map(|provider_entry| &provider_entry.environment).chain(&request.environment).collect();
    added.into_iter().map(|name| environment::check(name).map(|()| name.clone())).collect()
}

/// Records the variables that were added for an installed provider.
fn with_variables(
    mut provider: InstalledProvider,
    added: Vec<String>,
) -> Result<InstalledProvider, CommandError> {
    let all = environment::all(provider.address.name(), &added);
    if provider.index.environment != all {
        provider.provenance.provider.environment = added;
        provider.index.provenance = serde_json::json!(provider.provenance);
        provider.index.environment.clone_from(&all);
        let directory = &provider.directory;
        let saved = Settings::read(directory)
            .and_then(|settings| Settings { environment: all, ..settings }.write(directory));
        saved
            .map_err(io::Error::other)
            .and_then(|()| provider.index.save(directory))
            .map_err(CommandError::writing(directory))?;
    }
    Ok(provider)
}

/// Assembles the plugin in a hidden directory, and moves it into place. Its other versions stay, since other projects and
/// stacks may use them.
async fn install(
    found: &ProviderRelease,
    web: &Web,
    trust: &Trust,
    plugin: &str,
) -> Result<InstalledProvider, CommandError> {
    let (_, plugins) = &writable_directory()?;
    say(format_args!("Installing {found} from {}", formwork_diagnostics::clean(&found.place())));
    let version = found.version.to_string();
    let prepared = PreparedPlugin::empty(plugin, &version, plugins).map_err(PluginError::from)?;
    let directory = prepared.files();
    let package = found.fetch(web, trust, &directory.join(PACKAGE)).await.map_err(ProviderError::from)?;
    if package.is_key_expired {
        say(format_args!("warning: the key that signed {found} has expired"));
    } else if found.origin() == Origin::Registry && package.signed_by.is_none() {
        say(format_args!("warning: {found} is not signed, so only its checksum was verified"));
    }
    let index = generate_plugin(found, package, plugin, &directory).await?;
    let directory = prepared.install().map_err(PluginError::from)?;
    let unreadable = || CommandError::writing(&directory)(io::Error::other("its index is invalid"));
    InstalledProvider::from_index(directory.clone(), index).ok_or_else(unreadable)
}

/// Fetches the provider's schema, and writes the plugin files that are generated from it.
async fn generate_plugin(
    found: &ProviderRelease,
    package: Package,
    plugin: &str,
    directory: &Path,
) -> Result<PluginIndex, CommandError> {
    let binary = Path::new(PACKAGE).join(&package.program);
    let mut launch = Launch::new(directory.join(&binary), found.address.name());
    // A provider needs no credentials to report its schema.
    let variable = |name: &str| Some((name.into(), std::env::var_os(name)?));
    launch.environment = ["HOME", "PATH", "TMPDIR"].into_iter().filter_map(variable).collect();
    let failed = |reason: String| ProviderError::NotAProvider { place: found.place(), reason };
    let schema = fetch_schema(&launch).await.map_err(|error| failed(error.to_string()))?;
    let settings = Settings {
        address: found.address.to_string(),
        version: found.version.to_string(),
        hash: package.hash.clone(),
        binary: binary.clone(),
        plugin: plugin.to_owned(),
        namespace: naming::namespace(plugin),
        environment: environment::all(found.address.name(), &[]),
    };
    let origin = match found.origin() {
        Origin::Path => ProviderOrigin::Path,
        Origin::Mirror => ProviderOrigin::Mirror,
        Origin::Registry => ProviderOrigin::Registry,
    };
    let source = settings.address.clone();
    let provenance = Provenance {
        provider: LockedProvider {
            source,
            origin,
            constraint: None,
            environment: Vec::new(),
            hashes: package.hashes,
        },
        package: std::iter::once(package.hash).chain(package.archive_hash).collect(),
        signed_by: package.signed_by,
        is_side_by_side: true,
    };
    let generated = generate::generate(&settings, &schema);
    let plugin = GeneratedPlugin {
        server: built_in::BRIDGE.to_owned(),
        manifest: generated.manifest,
        files: generated.files,
        types: generated.types.into_iter().map(|(_, descriptor)| descriptor).collect(),
        config: generated.config,
        environment: settings.environment.clone(),
        program: (binary, package.sha256),
        provenance: serde_json::json!(provenance),
    };
    let written = Installed::write(directory, settings, &schema).map_err(io::Error::other);
    written.and_then(|_| plugin.write(directory)).map_err(CommandError::writing(directory))
}
