//! The provider registry protocol.

use crate::credentials::Endpoint;
use crate::hash::OF_ARCHIVE;
use crate::package::{Download, Location, ProviderRelease, Trust};
use crate::signature::Unverified;
use crate::web::{self, Notice, Web};
use crate::{Address, InstallError, platform, signature};
use formwork_http::Url;
use semver::Version;
use serde::Deserialize;

/// The most warnings that are passed on.
const MAX_WARNINGS: usize = 10;
/// The most characters of each warning.
const MAX_WARNING_CHARS: usize = 1_000;

#[derive(Deserialize)]
struct Services {
    #[serde(rename = "providers.v1")]
    providers: Option<String>,
}

#[derive(Default, Deserialize)]
struct Versions {
    warnings: Option<Vec<String>>,
    versions: Option<Vec<VersionEntry>>,
}

#[derive(Deserialize)]
struct VersionEntry {
    version: String,
    protocols: Option<Vec<String>>,
    platforms: Option<Vec<Platform>>,
}

#[derive(Deserialize)]
struct Platform {
    os: String,
    arch: String,
}

#[derive(Deserialize)]
struct Release {
    filename: String,
    download_url: String,
    shasum: String,
    shasums_url: String,
    shasums_signature_url: Option<String>,
    signing_keys: Option<SigningKeys>,
}

#[derive(Deserialize)]
struct SigningKeys {
    gpg_public_keys: Option<Vec<Key>>,
}

#[derive(Deserialize)]
struct Key {
    ascii_armor: String,
}

impl VersionEntry {
    /// Whether it runs here. A registry need not list protocols or platforms.
    fn is_usable(&self) -> bool {
        let is_known = |protocol: &String| matches!(protocol.split('.').next(), Some("5" | "6"));
        let is_this_platform = |listed: &Platform| format!("{}_{}", listed.os, listed.arch) == platform();
        self.protocols.as_ref().is_none_or(|all| all.is_empty() || all.iter().any(is_known))
            && self.platforms.as_ref().is_none_or(|all| all.is_empty() || all.iter().any(is_this_platform))
    }
}

/// The versions that a registry has for this platform.
pub(crate) async fn versions(
    web: &Web,
    origin: &Url,
    address: &Address,
) -> Result<Vec<ProviderRelease>, InstallError> {
    let discovery = Endpoint::from_url(web, web::join(origin, "/.well-known/terraform.json")?);
    let (Services { providers }, document) = web.required_json(&discovery).await?;
    let providers =
        providers.ok_or_else(|| web::invalid(&document, "the host has no provider registry".to_owned()))?;
    let base = web::as_directory(web::join(&document, &providers)?);
    let listing = web::join(&base, &format!("{}/{}/versions", address.namespace(), address.name()))?;
    let listing = discovery.service(web, &document, listing);
    let Versions { versions, warnings } = web.json(&listing).await?.map_or_default(|(body, _)| body);
    for warning in warnings.iter().flatten().take(MAX_WARNINGS) {
        let text: String = warning.chars().take(MAX_WARNING_CHARS).collect();
        web.notify(Notice::Warning { provider: address, text: &text });
    }
    let found = |listed: &VersionEntry| {
        let version = Version::parse(listed.version.trim_start_matches('v')).ok()?;
        let release =
            listing.url.join(&format!("{version}/download/{}", platform().replace('_', "/"))).ok()?;
        Some(ProviderRelease {
            address: address.clone(),
            version,
            location: Location::Registry(listing.at(release)),
        })
    };
    Ok(versions.iter().flatten().filter(|listed| listed.is_usable()).filter_map(found).collect())
}

/// Checks the signature of a release's checksums and the archive's line in them, then downloads the archive.
pub(crate) async fn download(
    web: &Web,
    found: &ProviderRelease,
    at: &Endpoint,
    trust: &Trust,
) -> Result<Download, InstallError> {
    let (release, base) = web.required_json::<Release>(at).await?;
    let keys = release.signing_keys.and_then(|keys| keys.gpg_public_keys).unwrap_or_default();
    // A locked checksum proves more than a signature does, and the caller compares the package with it.
    if keys.is_empty() && !trust.allow_unsigned && trust.locked.is_none() {
        return Err(InstallError::Unsigned { provider: found.to_string() });
    }
    let sums_url = web::join(&base, &release.shasums_url)?;
    let sums = web.document(&Endpoint::public(&sums_url)).await?.body;
    // A wrong signature always fails. One that cannot be checked is treated like a missing key.
    let signer = if keys.is_empty() {
        None
    } else {
        let failed = |reason| InstallError::Signature { provider: found.to_string(), reason };
        let signature = release.shasums_signature_url.filter(|url| !url.is_empty());
        let signature =
            signature.ok_or_else(|| failed("the registry has a key but no signature".to_owned()))?;
        let signature = web.document(&Endpoint::public(&web::join(&base, &signature)?)).await?.body;
        let keys = keys.iter().map(|key| key.ascii_armor.as_str());
        match signature::verify(keys, &signature, &sums) {
            Ok(signer) => Some(signer),
            Err(Unverified::Wrong(reason)) => return Err(failed(reason)),
            Err(Unverified::Curve(_)) if trust.allow_unsigned || trust.locked.is_some() => None,
            Err(Unverified::Curve(curve)) => {
                return Err(InstallError::Curve { provider: found.to_string(), curve });
            }
        }
    };
    let sums = String::from_utf8_lossy(&sums);
    let archives: Vec<(String, &str)> = sums.lines().filter_map(archive_line).collect();
    // The name ties the signed checksum to a version and a platform, so that no other release passes for this one.
    let suffix = format!("{}_{}.zip", found.version, platform());
    let has_expected_name =
        release.filename.strip_suffix(&suffix).is_some_and(|start| start.ends_with(['_', 'v']));
    let entry = archives.iter().find(|(_, name)| has_expected_name && *name == release.filename);
    let missing = || web::invalid(&sums_url, format!("it has no checksum of {found} for {}", platform()));
    let (checksum, _) = entry.ok_or_else(missing)?;
    let listed = format!("{OF_ARCHIVE}{}", release.shasum.to_ascii_lowercase());
    if *checksum != listed {
        let provider = found.to_string();
        let publisher = "its list of checksums";
        return Err(InstallError::Checksum {
            provider,
            publisher,
            expected: checksum.clone(),
            found: listed,
        });
    }
    let url = web::join(&base, &release.download_url)?;
    let mut platform_checksums: Vec<String> = archives.into_iter().map(|(hash, _)| hash).collect();
    if signer.is_none() && !trust.allow_unsigned {
        // Only the user can vouch for unsigned checksums that the lock does not have.
        platform_checksums.retain(|hash| trust.locked.iter().any(|(_, locked)| locked.contains(hash)));
    }
    let content = web.archive(&Endpoint::public(&url)).await?.body;
    Ok(Download { content, url, published: vec![listed], platform_checksums, signer })
}

/// The `zh:` checksum and the name in a line of `sha256sum`'s output, if it is that of an archive.
fn archive_line(line: &str) -> Option<(String, &str)> {
    let (sum, name) = line.trim_end().split_once(' ')?;
    let is_sum = sum.len() == 64 && sum.bytes().all(|digit| digit.is_ascii_hexdigit());
    let is_archive = name.rsplit_once('.').is_some_and(|(_, extension)| extension == "zip");
    let hash = format!("{OF_ARCHIVE}{}", sum.to_ascii_lowercase());
    (is_sum && is_archive).then(|| (hash, name.trim_start_matches([' ', '*'])))
}
