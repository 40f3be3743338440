//! Mirrors in OCI registries, in OpenTofu's layout: a tag for each version, whose index has a manifest for each platform.

use crate::credentials::Endpoint;
use crate::hash::OF_ARCHIVE;
use crate::package::{Download, Location, ProviderRelease};
use crate::web::{self, Response, Web, parsed};
use crate::{Address, InstallError, platform};
use formwork_http::header::{HeaderMap, HeaderName, LINK, WWW_AUTHENTICATE};
use formwork_http::{StatusCode, Url, parse_url};
use formwork_secret::{Secret, sha256_of_stream};
use semver::Version;
use serde::Deserialize;
use std::fmt;

const INDEX: &str = "application/vnd.oci.image.index.v1+json";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const PROVIDER: &str = "application/vnd.opentofu.provider";
const TARGET: &str = "application/vnd.opentofu.provider-target";
/// The most pages of tags that are read.
const MAX_PAGES: usize = 100;

/// The repositories of providers, as a template such as `example.com/providers/${namespace}/${type}`.
#[derive(Clone, Debug)]
pub struct OciMirror(String);

impl OciMirror {
    /// `None` if the text is not such a template.
    pub fn new(template: &str) -> Option<Self> {
        let mirror = Self(template.replace(' ', ""));
        mirror.repository(&"a/b".parse().ok()?).map(|_| mirror)
    }

    /// A provider's repository as `HOST/NAME`, and the URL of its API.
    fn repository(&self, address: &Address) -> Option<(String, Url)> {
        let text = self.0.replace("${hostname}", address.host());
        let text = text.replace("${namespace}", address.namespace()).replace("${type}", address.name());
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:".contains(&byte);
        if !text.bytes().all(is_plain) {
            return None;
        }
        let (host, name) = text.split_once('/')?;
        let has_names = !host.is_empty() && name.split('/').all(|part| !matches!(part, "" | "." | ".."));
        if !has_names {
            return None;
        }
        let url = parse_url(&format!("https://{host}/v2/{name}/"))?;
        Some((text, url))
    }
}

impl fmt::Display for OciMirror {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

#[derive(Deserialize)]
struct Tags {
    tags: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Grant {
    token: Option<String>,
    access_token: Option<String>,
}

/// An index, or a manifest.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Manifest {
    artifact_type: String,
    manifests: Vec<Descriptor>,
    layers: Vec<Descriptor>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Descriptor {
    media_type: String,
    artifact_type: String,
    digest: String,
    platform: Option<Platform>,
}

#[derive(Deserialize)]
struct Platform {
    os: String,
    architecture: String,
}

/// The versions that a mirror has. Their tags do not name their platforms.
pub(crate) async fn versions(
    web: &Web,
    mirror: &OciMirror,
    address: &Address,
) -> Result<Vec<ProviderRelease>, InstallError> {
    let Some((repository, base)) = mirror.repository(address) else { return Ok(Vec::new()) };
    // A missing repository has no versions, and a denied one needs a login.
    let refused = |error: InstallError| match error.status() {
        Some(StatusCode::NOT_FOUND) => Ok(Vec::new()),
        Some(StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => {
            Err(InstallError::OciLogin { repository: repository.clone() })
        }
        _ => Err(error),
    };
    listed(web, &repository, base, address).await.or_else(refused)
}

/// The versions among a repository's tags, from all pages.
async fn listed(
    web: &Web,
    repository: &str,
    base: Url,
    address: &Address,
) -> Result<Vec<ProviderRelease>, InstallError> {
    let mut page = web::join(&base, "tags/list")?;
    let api = logged_in(web, repository, &page).await?.at(base);
    let mut found = Vec::new();
    for _ in 0..MAX_PAGES {
        let Response { body, headers, .. } = web.document(&api.at(page.clone())).await?;
        let Tags { tags } = parsed(&body, &page)?;
        // A tag cannot have the `+` of build metadata.
        for version in tags.iter().flatten().filter_map(|tag| Version::parse(&tag.replace('_', "+")).ok()) {
            found.push(ProviderRelease {
                address: address.clone(),
                version,
                location: Location::Oci(api.clone()),
            });
        }
        let link = header(&headers, &LINK).split_once('<').and_then(|(_, rest)| rest.split_once('>'));
        let Some((next, _)) = link else { return Ok(found) };
        page = web::join(&page, next)?;
    }
    Err(web::invalid(&page, format!("it has more than {MAX_PAGES} pages of tags")))
}

/// A URL with the credentials that the registry asks for: none, the user's login, or a token from its token service.
async fn logged_in(web: &Web, repository: &str, url: &Url) -> Result<Endpoint, InstallError> {
    let headers = web.document(&Endpoint::public(url).probing()).await?.headers;
    let (scheme, parameters) = header(&headers, &WWW_AUTHENTICATE).split_once(' ').unwrap_or_default();
    // Of the keys that cover the repository, the last is the longest.
    let covers =
        |key: &str| repository.strip_prefix(key).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    let login = web.oci_logins.iter().rfind(|(key, _)| covers(key)).map(|(_, login)| login.clone());
    if !scheme.eq_ignore_ascii_case("bearer") {
        // A registry that asks for no login does not get one.
        let login = if scheme.is_empty() { None } else { login };
        return Ok(Endpoint::with(url.clone(), "Basic", login));
    }
    let parameter = |name: &str| {
        parameters
            .split(',')
            .find_map(|pair| Some(pair.trim().strip_prefix(name)?.strip_prefix('=')?.trim_matches('"')))
    };
    let realm = parameter("realm").and_then(parse_url).filter(|realm| web::may_lead(url, realm));
    let mut realm =
        realm.ok_or_else(|| web::invalid(url, "it names no token service with HTTPS".to_owned()))?;
    let scope = format!("repository:{}:pull", repository.split_once('/').unwrap_or_default().1);
    realm
        .query_pairs_mut()
        .extend_pairs(parameter("service").map(|service| ("service", service)))
        .append_pair("scope", &scope);
    let (Grant { token, access_token }, _) =
        web.required_json(&Endpoint::with(realm, "Basic", login)).await?;
    Ok(Endpoint::with(url.clone(), "Bearer", token.or(access_token).map(Secret::new)))
}

/// Downloads the archive of a version for this platform. Each step is checked against the digest in the one before.
pub(crate) async fn download(web: &Web, api: &Endpoint, version: &Version) -> Result<Download, InstallError> {
    let at = |path: String| web::join(&api.url, &path).map(|url| api.at(url));
    let tag = at(format!("manifests/{}", version.to_string().replace('+', "_")))?.accepting(INDEX);
    let index: Manifest = parsed(&web.document(&tag).await?.body, &tag.url)?;
    if index.artifact_type != PROVIDER {
        return Err(web::invalid(&tag.url, format!("it is not an index of the type `{PROVIDER}`")));
    }
    // The index leads to this platform's manifest, and the manifest to the zip archive.
    let is_this = |listed: &Platform| format!("{}_{}", listed.os, listed.architecture) == platform();
    let fits = |descriptor: &Descriptor| {
        descriptor.artifact_type == TARGET && descriptor.platform.as_ref().is_some_and(is_this)
    };
    let digest = only(&index.manifests, fits, &tag.url)?;
    let own = at(format!("manifests/sha256:{digest}"))?.accepting(MANIFEST);
    let body = web.document(&own).await?.body;
    if sha256_of_stream(body.as_slice()).ok().as_deref() != Some(digest) {
        return Err(web::invalid(&own.url, "it does not have its digest".to_owned()));
    }
    let Manifest { layers, .. } = parsed(&body, &own.url)?;
    let digest = only(&layers, |layer| layer.media_type == "archive/zip", &own.url)?;
    let blob = at(format!("blobs/sha256:{digest}"))?;
    Ok(Download {
        content: web.archive(&blob).await?.body,
        url: blob.url,
        published: vec![format!("{OF_ARCHIVE}{digest}")],
        platform_checksums: Vec::new(),
        signer: None,
    })
}

/// The SHA-256 digest of the one descriptor that `fits`. Fails if there is none, or more than one.
fn only<'d>(
    all: &'d [Descriptor],
    fits: impl Fn(&Descriptor) -> bool,
    url: &Url,
) -> Result<&'d str, InstallError> {
    let mut found = all.iter().filter(|descriptor| fits(descriptor));
    let digest = match (found.next(), found.next()) {
        (Some(descriptor), None) => descriptor.digest.strip_prefix("sha256:"),
        _ => None,
    };
    digest
        .filter(|hex| hex.len() == 64 && hex.bytes().all(|digit| digit.is_ascii_hexdigit()))
        .ok_or_else(|| web::invalid(url, format!("it does not have exactly one package for {}", platform())))
}

/// A header's value, or an empty string.
fn header<'h>(headers: &'h HeaderMap, name: &HeaderName) -> &'h str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
