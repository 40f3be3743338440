//! The provider network mirror protocol.

use crate::credentials::Endpoint;
use crate::package::{Download, Location, ProviderRelease};
use crate::web::{self, Web};
use crate::{Address, InstallError, platform};
use formwork_http::Url;
use semver::Version;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct Index {
    versions: serde_json::Map<String, serde_json::Value>,
}

#[derive(Deserialize)]
struct Release {
    archives: BTreeMap<String, Archive>,
}

#[derive(Deserialize)]
struct Archive {
    url: String,
    #[serde(default)]
    hashes: Vec<String>,
}

/// The versions that a mirror has. Its index does not name their platforms.
pub(crate) async fn versions(
    web: &Web,
    base: &Url,
    address: &Address,
) -> Result<Vec<ProviderRelease>, InstallError> {
    // Without `./`, a host with a port would be read as a scheme.
    let index = web::join(&web::as_directory(base.clone()), &format!("./{address}/index.json"))?;
    let index = Endpoint::from_url(web, index);
    let Some((Index { versions }, _)) = web.json(&index).await? else { return Ok(Vec::new()) };
    let found = |version: &String| {
        let version = Version::parse(version).ok()?;
        let location = Location::Mirror(index.at(index.url.join(&format!("{version}.json")).ok()?));
        Some(ProviderRelease { address: address.clone(), version, location })
    };
    Ok(versions.keys().filter_map(found).collect())
}

/// Downloads the archive that a version's document names for this platform.
pub(crate) async fn download(web: &Web, at: &Endpoint) -> Result<Download, InstallError> {
    let (Release { mut archives }, base) = web.required_json(at).await?;
    let missing = || web::invalid(&base, format!("it has no archive for {}", platform()));
    let Archive { url, hashes } = archives.remove(&platform()).ok_or_else(missing)?;
    let url = web::join(&base, &url)?;
    let content = web.archive(&Endpoint::public(&url)).await?.body;
    Ok(Download { content, url, published: hashes, platform_checksums: Vec::new(), signer: None })
}
