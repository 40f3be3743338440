//! The module registry protocol, and the downloads of modules.

use crate::credentials::Endpoint;
use crate::module_archive::Format;
use crate::web::{self, Web};
use crate::{InstallError, page};
use formwork_http::{StatusCode, Url};
use futures_util::future::BoxFuture;
use semver::Version;
use serde::Deserialize;
use std::path::Path;

/// The endings of the addresses that are never asked for a page.
const ARCHIVE_ENDINGS: [&str; 7] = [".zip", ".gz", ".tgz", ".xz", ".txz", ".bz2", ".tbz2"];

#[derive(Deserialize)]
struct Services {
    #[serde(rename = "modules.v1")]
    modules: Option<String>,
}

#[derive(Default, Deserialize)]
struct Listing {
    modules: Option<Vec<ModuleVersions>>,
}

#[derive(Deserialize)]
struct ModuleVersions {
    versions: Option<Vec<VersionEntry>>,
}

#[derive(Deserialize)]
struct VersionEntry {
    version: String,
}

#[derive(Default, Deserialize)]
struct LocationResponse {
    location: Option<String>,
    use_registry_credentials: Option<bool>,
}

/// The location of a release, according to its registry.
pub enum Location {
    /// An address in the notation of sources. It may have a login or a signature.
    Source(String),
    /// An archive that the registry hosts itself.
    Hosted(Download),
}

/// A web address of a module, with its credentials.
pub struct Download(Endpoint);

/// The result of a [`Download`].
pub enum Downloaded {
    /// An archive was unpacked.
    Files,
    /// A page named another source. It may have a login or a signature.
    Pointer(String),
}

/// A version of a module in a registry.
#[derive(Clone, Debug)]
pub struct Release {
    /// Its version.
    pub version: Version,
    download: Endpoint,
}

/// The versions of the module `NAMESPACE/NAME/SYSTEM`, lowest first. There are none if the registry does not know it.
///
/// # Errors
/// A request fails, or the host has no module registry.
pub fn releases<'a>(
    web: &'a Web,
    origin: &'a Url,
    module: &'a str,
) -> BoxFuture<'a, Result<Vec<Release>, InstallError>> {
    Box::pin(async move {
        let discovery = Endpoint::from_url(web, web::join(origin, "/.well-known/terraform.json")?);
        let (Services { modules }, document) = web.required_json(&discovery).await?;
        let modules =
            modules.ok_or_else(|| web::invalid(&document, "the host has no module registry".to_owned()))?;
        let base = web::as_directory(web::join(&document, &modules)?);
        let listing = discovery.service(web, &document, web::join(&base, &format!("{module}/versions"))?);
        let Listing { modules } = web.json(&listing).await?.map_or_default(|(body, _)| body);
        let release = |VersionEntry { version: text }: VersionEntry| {
            let version = Version::parse(text.trim_start_matches('v')).ok()?;
            Some(Release {
                version,
                download: listing.at(listing.url.join(&format!("{text}/download")).ok()?),
            })
        };
        // Further entries are the module's dependencies.
        let versions = modules.and_then(|all| all.into_iter().next()?.versions).unwrap_or_default();
        let mut releases: Vec<Release> = versions.into_iter().filter_map(release).collect();
        releases.sort_by(|left, right| left.version.cmp(&right.version));
        Ok(releases)
    })
}

impl Release {
    /// The source of its files. Terraform's registry sends it in a header, and OpenTofu's in the body.
    ///
    /// # Errors
    /// The request fails, or the response names no source.
    pub fn location<'a>(&'a self, web: &'a Web) -> BoxFuture<'a, Result<Location, InstallError>> {
        Box::pin(async move {
            let response = web.document(&self.download).await?;
            let located: LocationResponse = serde_json::from_slice(&response.body).unwrap_or_default();
            let location =
                located.location.filter(|location| !location.is_empty()).or_else(|| response.pointer());
            let url = response.url;
            let location = location.ok_or_else(|| web::invalid(&url, "it names no location".to_owned()))?;
            // With this member, the location is a plain reference to an archive.
            if let Some(wants_token) = located.use_registry_credentials
                && let Ok(archive) = url.join(&location)
                && matches!(archive.scheme(), "http" | "https")
            {
                check_as_secure(&url, archive.as_str())?;
                let endpoint = if wants_token {
                    self.download.service(web, &url, archive)
                } else {
                    Endpoint::public(&archive)
                };
                return Ok(Location::Hosted(Download(endpoint.or_login(web))));
            }
            resolved(&url, location).map(Location::Source)
        })
    }
}

/// Resolves the source that a response names. A path is relative to the response's URL, and never a local file.
fn resolved(response: &Url, source: String) -> Result<String, InstallError> {
    if ["/", "./", "../"].iter().any(|start| source.starts_with(start)) {
        return Ok(web::join(response, &source)?.to_string());
    }
    check_as_secure(response, &source)?;
    Ok(source)
}

/// Fails if a response over HTTPS names a source over HTTP, which could only be a service on this machine.
fn check_as_secure(response: &Url, source: &str) -> Result<(), InstallError> {
    let scheme = source.split_once("://").and_then(|(start, _)| start.rsplit(':').next());
    if response.scheme() == "https" && scheme.is_some_and(|scheme| scheme.eq_ignore_ascii_case("http")) {
        return Err(web::invalid(response, "it names a source that does not use HTTPS".to_owned()));
    }
    Ok(())
}

/// Whether the server answered with a 4xx status.
fn is_refusal(error: &InstallError) -> bool {
    error.status().is_some_and(|status| status.is_client_error())
}

impl Download {
    /// The download of a URL, with the user's login for its host.
    pub fn new(web: &Web, url: &Url) -> Self {
        Self(Endpoint::public(url).or_login(web))
    }

    /// Unpacks the archive into an empty directory, or else returns the source that the server names.
    ///
    /// # Errors
    /// The request fails, or the archive is damaged, too large or has a path or a link that leads out of it.
    pub fn unpack<'a>(
        &'a self,
        web: &'a Web,
        directory: &'a Path,
    ) -> BoxFuture<'a, Result<Downloaded, InstallError>> {
        Box::pin(async move {
            let url = &self.0.url;
            // The address is first asked as it is, since another parameter would break a signature.
            let failure = match self.request_once(web, url.clone(), directory).await {
                Ok(Some(downloaded)) => return Ok(downloaded),
                Ok(None) => self.unusable(
                    "it is not a zip, tar.gz, tar.xz or tar.bz2 archive, and names no other source",
                ),
                Err(error) if is_refusal(&error) => error,
                Err(error) => return Err(error),
            };
            if ARCHIVE_ENDINGS.iter().any(|ending| url.path().ends_with(*ending)) {
                return Err(failure);
            }
            // As Terraform does, ask for a page that names the real source.
            let mut page = url.clone();
            page.query_pairs_mut().append_pair("terraform-get", "1");
            match self.request_once(web, page, directory).await {
                Ok(downloaded) => downloaded.ok_or(failure),
                // The first failure says more, unless only the page exists.
                Err(error) if is_refusal(&error) && failure.status() != Some(StatusCode::NOT_FOUND) => {
                    Err(failure)
                }
                Err(error) => Err(error),
            }
        })
    }

    /// Makes one request; `None` if the response is neither an archive nor a pointer.
    async fn request_once(
        &self,
        web: &Web,
        url: Url,
        directory: &Path,
    ) -> Result<Option<Downloaded>, InstallError> {
        let response = web.archive(&self.0.at(url)).await?;
        if let Some(format) = Format::detect(&response.body) {
            format.unpack(&response.body, directory).map_err(|error| self.unusable(&error.to_string()))?;
            return Ok(Some(Downloaded::Files));
        }
        let source = response.pointer().or_else(|| page::source(&response.body));
        source.map(|source| resolved(&response.url, source).map(Downloaded::Pointer)).transpose()
    }

    /// The error for a download that cannot be unpacked.
    fn unusable(&self, reason: &str) -> InstallError {
        InstallError::Package { package: web::shown(&self.0.url), reason: reason.to_owned() }
    }
}
