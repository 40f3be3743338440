//! Fetches one module package from a registry, a repository or a web server.
//!
//! A pointer is a response that names another source.

use crate::source::join;
use crate::{ModuleError, Origin, Source, git};
use formwork_hcl::{Links, Package};
use formwork_http::{Url, parse_url};
use formwork_provider_install::modules::{self, Download, Downloaded, Location};
use formwork_provider_install::{Constraint, InstallError, Version, Web};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The most times that a server may name another source for a module.
const MAX_POINTERS: usize = 10;

/// The version or commit that each source resolved to, by `SOURCE` or `SOURCE@VERSION`.
pub type Pins = BTreeMap<String, String>;

/// Fetches modules.
#[derive(Clone, Debug, Default)]
pub struct Fetcher {
    /// The HTTP client.
    pub web: Web,
    /// The server that stands in for every registry.
    pub registry: Option<Url>,
    /// The versions and commits to take again.
    pub pins: Pins,
    /// The checksums that packages must have, by the same keys. An archive has no version, and a release can be replaced.
    pub checksums: Pins,
    /// The [checksum](crate::Bundle::checksum) of the whole module, if it is locked.
    pub locked: Option<String>,
    /// If set, nothing is downloaded: remote packages come from this bundle.
    pub offline: Option<crate::Bundle>,
    /// Set if the module is a root, which configures its own providers.
    pub root: Option<crate::RootOptions>,
}

/// A package that was fetched.
pub(crate) struct Fetched {
    pub(crate) package: Package,
    /// The module's directory in it.
    pub(crate) directory: String,
    /// Its version in a registry.
    pub(crate) version: Option<String>,
    /// That version, or its commit.
    pub(crate) pin: Option<String>,
    /// The checksum of a remote package.
    pub(crate) checksum: Option<String>,
    /// Whether it came from this machine's own files, and so may call others of them.
    pub(crate) is_on_this_machine: bool,
}

/// The next place to ask for a package.
enum NextLocation {
    Source(Source),
    /// An archive that a registry hosts.
    Hosted(Download),
}

impl Fetcher {
    /// Fetches the package of a source, which is written `text` and pinned under `key`. `constraint` applies to a registry.
    pub(crate) async fn fetch(
        &self,
        text: &str,
        source: &Source,
        constraint: &Constraint,
        key: &str,
    ) -> Result<Fetched, ModuleError> {
        let fetched = self.resolve(text, source, constraint, self.pins.get(key).map(String::as_str)).await?;
        let found = fetched.package.checksum();
        match self.checksums.get(key) {
            Some(locked) if *locked != found => {
                Err(ModuleError::Changed { address: text.to_owned(), found, locked: locked.clone() })
            }
            _ => Ok(Fetched { checksum: Some(found), ..fetched }),
        }
    }

    /// Fetches a source. For a registry it first chooses the version: the pinned one, or else the highest acceptable
    /// one.
    async fn resolve(
        &self,
        text: &str,
        source: &Source,
        constraint: &Constraint,
        pin: Option<&str>,
    ) -> Result<Fetched, ModuleError> {
        let Origin::Registry { host, module } = &source.origin else {
            return self.download(text, NextLocation::Source(source.clone()), pin).await;
        };
        let registry = self.registry.clone().or_else(|| parse_url(&format!("https://{host}")));
        let registry = registry.ok_or_else(|| ModuleError::unusable(text, "its host is not valid"))?;
        let pinned = pin.map(|pinned_version| {
            Version::parse(pinned_version)
                .map_err(|_| InstallError::Constraint { text: pinned_version.to_owned() })
        });
        let wanted = pinned.transpose()?.as_ref().map_or_else(|| constraint.clone(), Constraint::exactly);
        let releases = modules::releases(&self.web, &registry, module).await?;
        let Some(release) = releases.iter().rfind(|release| wanted.accepts(&release.version)) else {
            return Err(ModuleError::NotFound {
                wanted: format!("{module} {wanted}").trim_end().to_owned(),
                registry: registry.origin().ascii_serialization(),
                available: releases.iter().map(|release| release.version.to_string()).collect(),
            });
        };
        let located = match release.location(&self.web).await? {
            Location::Source(address) => NextLocation::Source(Source::of_pointer(text, &address)?),
            Location::Hosted(download) => NextLocation::Hosted(download),
        };
        let fetched = self.download(text, located, None).await?;
        let version = Some(release.version.to_string());
        let directory = format!("{}/{}", fetched.directory, source.subdirectory);
        Ok(Fetched { directory, pin: version.clone(), version, ..fetched })
    }

    /// Fetches a package, and follows the pages that name another source for it.
    async fn download(
        &self,
        text: &str,
        mut next: NextLocation,
        pin: Option<&str>,
    ) -> Result<Fetched, ModuleError> {
        let scratch = tempfile::tempdir().map_err(ModuleError::io("write to", &std::env::temp_dir()))?;
        let is_on_this_machine = matches!(&next, NextLocation::Source(source) if source.is_on_this_machine());
        // The subdirectory of a source is below that of the source that its page names.
        let mut subdirectory = String::new();
        let mut commit = None;
        for pointers in 0.. {
            if pointers > MAX_POINTERS {
                return Err(ModuleError::unusable(text, "its server names another source too many times"));
            }
            let download = match next {
                NextLocation::Hosted(download) => download,
                NextLocation::Source(source) => {
                    let joined = format!("{}/{subdirectory}", source.subdirectory);
                    joined.trim_matches('/').clone_into(&mut subdirectory);
                    match &source.origin {
                        Origin::Git { url, reference } => {
                            let reference = pin.or(reference.as_deref());
                            commit = Some(git::check_out(url, reference, scratch.path()).await?);
                            break;
                        }
                        Origin::Archive(url) => Download::new(&self.web, url),
                        Origin::Local(_) | Origin::Registry { .. } => {
                            let reason = "its location must be a git repository or an archive";
                            return Err(ModuleError::unusable(text, reason));
                        }
                    }
                }
            };
            match self.unpack(&download, scratch.path()).await? {
                Downloaded::Files => break,
                Downloaded::Pointer(address) => {
                    next = NextLocation::Source(Source::of_pointer(text, &address)?);
                }
            }
        }
        let package = Package::read(scratch.path(), Links::Inside).map_err(ModuleError::invalid(text))?;
        let directory = expanded(&package, &subdirectory);
        Ok(Fetched { package, directory, version: None, pin: commit, checksum: None, is_on_this_machine })
    }

    /// Downloads and unpacks an archive, or returns the pointer that its server sends. Status 401 or 403 becomes
    /// [`ModuleError::Denied`].
    async fn unpack(&self, download: &Download, directory: &Path) -> Result<Downloaded, ModuleError> {
        download.unpack(&self.web, directory).await.map_err(|error| {
            let is_denied = error.status().is_some_and(|status| matches!(status.as_u16(), 401 | 403));
            if is_denied { ModuleError::Denied(error) } else { error.into() }
        })
    }
}

impl Fetched {
    /// A package that is on this machine already, and so has neither a pin nor a checksum.
    pub(crate) fn at_hand(package: Package, directory: String, version: Option<&str>) -> Self {
        let version = version.map(str::to_owned);
        Self { package, directory, version, pin: None, checksum: None, is_on_this_machine: true }
    }

    /// The module's directory, once the package is below `top`.
    pub(crate) fn directory_below(&self, top: &str) -> String {
        join(top, &self.directory).unwrap_or_else(|| top.to_owned())
    }
}

/// Replaces a leading `*` in a subdirectory by the package's only top-level directory, if it has exactly one.
pub(crate) fn expanded(package: &Package, subdirectory: &str) -> String {
    let tops: BTreeSet<&str> =
        package.files.keys().filter_map(|path| Some(path.split_once('/')?.0)).collect();
    match (subdirectory.strip_prefix('*'), tops.first()) {
        (Some(rest), Some(top)) if tops.len() == 1 => format!("{top}{rest}"),
        _ => subdirectory.to_owned(),
    }
}
