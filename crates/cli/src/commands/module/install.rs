//! Installs one Terraform module, and works out its entry for the lock file.

use crate::args::ProviderSources;
use crate::commands::netrc;
use crate::commands::provider;
use crate::error::{CommandError, ModuleError, ProviderError};
use crate::ui::say;
use formwork_client::error::SchemaError;
use formwork_client::project::modules::{self, LockedFiles, LockedModule};
use formwork_config::{DataDir, Environment};
use formwork_diagnostics::clean;
use formwork_hcl::{Output, Variable};
use formwork_http::parse_url;
use formwork_module_install::{
    Bundle, Fetcher, ModuleError as Cause, Origin, Source, Store, relative_source,
};
use formwork_plugin_terraform::module::manifest::RequiredProvider;
use formwork_provider_install::{DEFAULT_HOST, Source as ProviderSource};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// A module to install.
#[derive(Clone, Debug)]
pub(crate) struct ModuleRequest {
    pub(crate) source: String,
    /// A version constraint for a registry, or a reference for git.
    pub(crate) version: Option<String>,
    /// The directory that a local source is relative to.
    pub(crate) base: PathBuf,
    /// The project's directory, which must exist.
    pub(crate) project: PathBuf,
    /// The server that stands in for the registries.
    pub(crate) registry: Option<String>,
    /// Its entry in the lock, whose versions and commits are kept.
    pub(crate) locked: Option<LockedModule>,
}

/// The result of a [`ModuleRequest`].
#[derive(Clone, Debug)]
pub(crate) struct AddedModule {
    /// Its name in the project.
    pub(crate) name: String,
    /// Its entry for the lock file.
    pub(crate) entry: LockedModule,
    pub(crate) variables: Vec<Variable>,
    pub(crate) outputs: Vec<Output>,
    /// The providers that it needs.
    pub(crate) providers: Vec<RequiredProvider>,
    /// Whether this machine did not have it.
    pub(crate) is_new: bool,
}

impl ModuleRequest {
    /// A request for a module as it is locked.
    pub(super) fn new(project: &Path, entry: &LockedModule, registry: Option<&String>) -> Self {
        Self {
            source: entry.source.clone(),
            version: entry.constraint.clone(),
            base: project.to_owned(),
            project: project.to_owned(),
            registry: registry.cloned(),
            locked: Some(entry.clone()),
        }
    }

    /// The source as the lock file records it, as text and parsed. A local path becomes relative to the project.
    pub(super) fn address(&self) -> Result<(String, Source), ModuleError> {
        let source: Source = self.source.parse()?;
        let Origin::Local(path) = &source.origin else { return Ok((self.source.clone(), source)) };
        let mut text = relative_source(&self.project, &self.base.join(path))?;
        if !source.subdirectory.is_empty() {
            text = format!("{text}//{}", source.subdirectory);
        }
        let source = text.parse()?;
        Ok((text, source))
    }

    /// Fetches the module at the source `text`, with the versions and checksums of its lock entry, if any.
    async fn fetch(&self, text: &str) -> Result<Bundle, CommandError> {
        let url = |text: &String| {
            parse_url(text).ok_or_else(|| ProviderError::Source {
                flag: "--registry",
                value: text.clone(),
                expected: "a URL",
            })
        };
        let registry = self.registry.as_ref().map(url).transpose()?;
        let origin = text.parse::<Source>().map_err(ModuleError::from)?.origin;
        if !matches!(origin, Origin::Local(_)) {
            say(format_args!("Fetching {}", clean(without_query(text))));
        }
        let host = if let Origin::Registry { host, .. } = &origin { host.as_str() } else { DEFAULT_HOST };
        let first = registry.clone().or_else(|| parse_url(&format!("https://{host}")));
        let environment = Environment::from_process();
        let mut web = provider::web(first.map(ProviderSource::Registry).as_slice(), &environment);
        web.netrc = netrc::read(&environment);
        let LockedModule { resolved: pins, packages: checksums, .. } =
            self.locked.clone().unwrap_or_default();
        let locked = self.locked.as_ref().map(|entry| entry.checksum.clone());
        let fetcher = Fetcher { web, registry, pins, checksums, locked, ..Fetcher::default() };
        Ok(fetcher.bundle(&self.project, text, self.version.as_deref()).await.map_err(ModuleError::from)?)
    }
}

pub(super) fn without_query(source: &str) -> &str {
    source.split_once('?').map_or(source, |(address, _)| address)
}

/// This machine's installed modules.
pub(super) fn store() -> Result<Store, CommandError> {
    Ok(Store::new(modules::store()?, modules::CLASS_FILE))
}

/// Fetches and installs a module. It changes no project, and installs no provider.
///
/// # Errors
/// [`ModuleError`]. The installed modules are then unchanged.
pub(crate) async fn ensure(request: ModuleRequest) -> Result<AddedModule, CommandError> {
    let (name, entry, bundle) = prepare(&request).await?;
    install_bundle(name, entry, bundle)
}

/// Fetches a module, and returns it with its default name and its entry for the lock file.
async fn prepare(request: &ModuleRequest) -> Result<(String, LockedModule, Bundle), CommandError> {
    let (text, source) = request.address()?;
    let bundle = request.fetch(&text).await?;
    let joined = |all: &BTreeSet<String>| all.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
    let entry = LockedModule {
        source: text,
        constraint: request.version.clone(),
        version: bundle.manifest.version.clone(),
        checksum: bundle.checksum(),
        resolved: bundle.pins.clone(),
        packages: bundle.checksums.clone(),
        providers: bundle.constraints.iter().map(|(address, all)| (address.clone(), joined(all))).collect(),
        local: bundle.local.clone().map(|files| LockedFiles {
            directories: files.directories,
            checksum: files.checksum,
            filtered: true,
        }),
    };
    // If the request has not changed since it was locked, the files must not have either.
    let is_same = |locked: &&LockedModule| {
        (&locked.source, &locked.constraint, &locked.local)
            == (&entry.source, &entry.constraint, &entry.local)
    };
    if let Some(locked) = request.locked.as_ref().filter(is_same) {
        verify(&bundle, locked)?;
    }
    Ok((source.default_name(), entry, bundle))
}

/// Installs exactly the locked files of a module, or an edited one with its locked remote packages. An intact copy needs
/// no download.
pub(super) async fn restore(
    project: &Path,
    name: &str,
    entry: &LockedModule,
    registry: Option<&String>,
) -> Result<AddedModule, CommandError> {
    if entry.is_edited(project) {
        let (_, edited, bundle) = prepare(&ModuleRequest::new(project, entry, registry)).await?;
        if let Some(address) = edited.packages.keys().find(|address| !entry.packages.contains_key(*address)) {
            let source = Box::new(Cause::NotAtHand { address: address.clone() });
            return Err(SchemaError::ModuleUnusable { name: name.to_owned(), source }.into());
        }
        if let Some(link) = bundle.local.as_ref().and_then(|files| files.outside_links.first()) {
            return Err(ModuleError::from(Cause::OutsideLink(link.clone())).into());
        }
        return install_bundle(name.to_owned(), edited, bundle);
    }
    let bundle = match store()?.intact(&entry.checksum) {
        Some(bundle) => bundle,
        None => ModuleRequest::new(project, entry, registry).fetch(&entry.source).await?,
    };
    verify(&bundle, entry)?;
    install_bundle(name.to_owned(), entry.clone(), bundle)
}

/// Fails unless the module's files have the locked checksum.
fn verify(bundle: &Bundle, entry: &LockedModule) -> Result<(), ModuleError> {
    let found = bundle.checksum();
    if found == entry.checksum {
        return Ok(());
    }
    Err(Cause::Changed { address: entry.source.clone(), found, locked: entry.checksum.clone() }.into())
}

/// Stores a fetched module among this machine's installed ones.
fn install_bundle(name: String, entry: LockedModule, bundle: Bundle) -> Result<AddedModule, CommandError> {
    DataDir::locate(&Environment::from_process())?.prepare()?;
    for link in bundle.local.iter().flat_map(|files| &files.outside_links) {
        let link = clean(&link.to_string());
        say(format_args!(
            "warning: {link}, which is not among the project's files. The module has a copy of it, which a plan may send to a server"
        ));
    }
    if let Some(files) = bundle.local.as_ref().filter(|files| !files.left_out.is_empty()) {
        let names = clean(&files.left_out.join("`, `"));
        say(format_args!("The module leaves out files that are private or ignored by git: `{names}`"));
    }
    let is_new = store()?.install(&bundle).map_err(ModuleError::from)?;
    Ok(AddedModule {
        name,
        entry,
        variables: bundle.variables,
        outputs: bundle.outputs,
        providers: bundle.manifest.providers,
        is_new,
    })
}

/// Where the providers of a module come from. A mirror wins over a registry.
pub(super) fn provider_sources(registry: Option<&String>, mirror: &[String]) -> ProviderSources {
    let registry = if mirror.is_empty() { registry.cloned() } else { None };
    ProviderSources { mirror: mirror.to_vec(), registry, ..ProviderSources::default() }
}
