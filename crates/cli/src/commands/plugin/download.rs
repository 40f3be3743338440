//! Downloads the archive of a plugin over HTTPS.

use crate::commands::netrc;
use crate::error::PluginError;
use crate::ui::say;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_config::{Environment, name};
use formwork_core_model::sha256_hex;
use formwork_diagnostics::clean;
use formwork_http::header::{ACCEPT, AUTHORIZATION, HeaderMap, HeaderValue};
use formwork_http::{Client, DownloadFailure, Limits, Roots, StatusCode, Url, parse_url};
use formwork_plugin_host::{PublishedArchive, PublishedArchives, Release, this_platform};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// The largest size of one kind of file, in bytes, and the time for its download.
#[derive(Clone, Copy)]
struct FileLimits {
    size: usize,
    time: Duration,
}

const SUMS: FileLimits = FileLimits { size: 1 << 20, time: Duration::from_secs(60) };
const ARCHIVE: FileLimits = FileLimits { size: 1 << 30, time: Duration::from_mins(15) };

/// An HTTPS URL. Its login and its query may be secret, so only [`Self::public`] turns it into text.
pub(super) struct Address(Url);

/// A downloaded archive for this machine.
pub(super) struct Download {
    pub(super) bytes: Vec<u8>,
    /// Its public URL.
    pub(super) url: String,
    /// The plugin and version that it must hold, if its name or the lock says so.
    pub(super) release: Option<Release>,
    /// All known archives of that version, with this one.
    pub(super) published: PublishedArchives,
}

impl Address {
    /// The address that an argument is; `None` if it is a path.
    pub(super) fn of_argument(argument: &Path) -> Result<Option<Self>, PluginError> {
        let text = argument.to_string_lossy();
        if text.contains("://") && !argument.exists() { Self::parse(&text).map(Some) } else { Ok(None) }
    }

    fn parse(text: &str) -> Result<Self, PluginError> {
        parse_url(text).filter(|url| url.scheme() == "https").map(Self).ok_or(PluginError::NotHttps)
    }

    /// The URL without its login and its query.
    fn public(&self) -> String {
        format!("{}{}", self.0.origin().ascii_serialization(), self.0.path())
    }

    /// Whether it has a login or a query.
    pub(super) fn has_private_parts(&self) -> bool {
        self.login().is_some() || self.0.query().is_some()
    }

    /// Its login, as the header `Authorization`.
    fn login(&self) -> Option<HeaderValue> {
        let password = self.0.password().unwrap_or_default();
        if self.0.username().is_empty() && password.is_empty() {
            return None;
        }
        let login: Vec<u8> = percent_decode_str(&format!("{}:{password}", self.0.username())).collect();
        authorization("Basic", &STANDARD.encode(login))
    }

    /// The release that its file's name belongs to, and the file's platform if it is an archive.
    fn release(&self) -> Option<(Release, Option<&'static str>)> {
        let file = self.0.path().rsplit('/').next()?;
        Release::of_file(&percent_decode_str(file).decode_utf8_lossy())
    }

    /// Another file in the same directory, with the same login and query.
    fn sibling(&self, file: &str) -> Self {
        let directory = self.0.path().rsplit_once('/').map_or("", |(directory, _)| directory);
        let mut url = self.0.clone();
        url.set_path(&format!("{directory}/{file}"));
        Self(url)
    }

    /// For a file of a release on GitHub: the API's addresses of the release and of its repository's assets, and the file's name.
    fn in_github_api(&self, environment: &Environment) -> Option<(Url, String, String)> {
        let (site, api) =
            match [name::GITHUB_SERVER_URL, name::GITHUB_API_URL].map(|name| environment.text(name)) {
                [Ok(Some(site)), Ok(Some(api))] => (site.trim_end_matches('/'), api.trim_end_matches('/')),
                _ => ("https://github.com", "https://api.github.com"),
            };
        let public = self.public();
        let (directory, file) = public.strip_prefix(&format!("{site}/"))?.rsplit_once('/')?;
        let (repository, release) = match directory.split_once("/releases/download/") {
            Some((repository, tag)) => (repository, format!("tags/{tag}")),
            None => (directory.strip_suffix("/releases/latest/download")?, "latest".to_owned()),
        };
        let releases = format!("{api}/repos/{repository}/releases");
        let file = percent_decode_str(file).decode_utf8_lossy().into_owned();
        Some((Self::parse(&format!("{releases}/{release}")).ok()?.0, format!("{releases}/assets"), file))
    }

    /// Downloads a file of a private release, which GitHub serves only through its API. `None` for any other file, and
    /// without a token.
    async fn get_from_github(
        &self,
        environment: &Environment,
        allowed: FileLimits,
    ) -> Option<Result<Vec<u8>, DownloadFailure>> {
        let (release, assets, file) = self.in_github_api(environment)?;
        let token = authorization("Bearer", environment.secret(name::GH_TOKEN)?.expose().trim())?;
        let mut headers = HeaderMap::from_iter([(AUTHORIZATION, token)]);
        let release: Value = match fetch(&release, &headers, SUMS).await {
            Ok(bytes) => serde_json::from_slice(&bytes).ok()?,
            failed => return Some(failed),
        };
        let id = release["assets"].as_array()?.iter().find(|asset| asset["name"] == file)?["id"].as_u64()?;
        headers.insert(ACCEPT, HeaderValue::from_static("application/octet-stream"));
        Some(fetch(&parse_url(&format!("{assets}/{id}"))?, &headers, allowed).await)
    }

    /// Downloads the file, with its own login or else that of `.netrc`.
    async fn get(&self, allowed: FileLimits) -> Result<Vec<u8>, PluginError> {
        let environment = Environment::from_process();
        let login = self
            .login()
            .or_else(|| authorization("Basic", netrc::read(&environment).login(&self.0)?.expose()));
        let headers = login.map(|login| (AUTHORIZATION, login)).into_iter().collect();
        let mut fetched = fetch(&self.0, &headers, allowed).await;
        // The token is tried second, so that an expired one does not keep anybody from a public release.
        if matches!(fetched, Err(DownloadFailure::Status(StatusCode::NOT_FOUND))) {
            fetched = self.get_from_github(&environment, allowed).await.unwrap_or(fetched);
        }
        fetched.map_err(|failure| PluginError::Download { url: self.public(), source: redacted(failure) })
    }
}

/// A value for the header `Authorization`.
fn authorization(scheme: &str, credentials: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_str(&format!("{scheme} {credentials}")).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// Gets the body at a URL. Redirects are followed, but never to `http:`, and the headers go to no other server.
async fn fetch(url: &Url, headers: &HeaderMap, allowed: FileLimits) -> Result<Vec<u8>, DownloadFailure> {
    let proxies = formwork_client::settings::proxies(&Environment::from_process()).except_loopback();
    let limits = Limits { deadline: Instant::now() + allowed.time, max_body: allowed.size };
    let headers = |next: &Url| if next.origin() == url.origin() { headers.clone() } else { HeaderMap::new() };
    let client = Client::new(proxies, Roots::default());
    client
        .download(url.clone(), limits, headers, |_| None)
        .await
        .map(Vec::from)
        .map_err(|error| error.failure)
}

/// The failure without the query or login of a redirect's target.
fn redacted(failure: DownloadFailure) -> DownloadFailure {
    let shown = |target: &str| parse_url(target).map_or_else(|| "…".to_owned(), |url| Address(url).public());
    match failure {
        DownloadFailure::InsecureRedirect(target) => DownloadFailure::InsecureRedirect(shown(&target)),
        DownloadFailure::InvalidRedirect(target) => DownloadFailure::InvalidRedirect(shown(&target)),
        other => other,
    }
}

/// Downloads this machine's archive from an address that the user names: any file of a release, or some other archive.
pub(super) async fn named(address: &Address) -> Result<Download, PluginError> {
    let platform = this_platform();
    let Some((release, named_platform)) = address.release() else {
        return unlisted(address, None, PublishedArchives::new()).await;
    };
    let sums_address = address.sibling(&release.sums_file());
    let sums = match sums_address.get(SUMS).await {
        Ok(bytes) => release.parse_sums(&String::from_utf8_lossy(&bytes)),
        // An archive may be published alone, and a signed query may be valid only for the archive.
        Err(PluginError::Download { source: DownloadFailure::Status(status), .. })
            if status.is_client_error() && named_platform.is_some() =>
        {
            std::collections::BTreeMap::new()
        }
        Err(error) => return Err(error),
    };
    let mut published = PublishedArchives::new();
    for (platform, sha256) in sums {
        let url = address.sibling(&release.archive_file(&platform)).public();
        published.insert(platform, PublishedArchive { url, sha256 });
    }
    let Some(listed) = published.get(&platform) else {
        if named_platform == Some(platform.as_str()) {
            return unlisted(address, Some(release), published).await;
        }
        let mut others: Vec<String> = published.into_keys().collect();
        if others.is_empty() {
            others.extend(named_platform.map(str::to_owned));
        }
        return Err(PluginError::NoArchive { place: address.public(), platform, others });
    };
    let archive = address.sibling(&release.archive_file(&platform));
    let bytes = get_archive(&archive).await?;
    if sha256_hex(&bytes) != listed.sha256 {
        return Err(PluginError::NotAsPublished { url: archive.public(), sums: release.sums_file() });
    }
    Ok(Download { bytes, url: archive.public(), release: Some(release), published })
}

/// Downloads an archive that has no published checksum, and adds it to `published` as this platform's.
async fn unlisted(
    address: &Address,
    release: Option<Release>,
    mut published: PublishedArchives,
) -> Result<Download, PluginError> {
    let bytes = get_archive(address).await?;
    let url = address.public();
    published.insert(this_platform(), PublishedArchive { url: url.clone(), sha256: sha256_hex(&bytes) });
    Ok(Download { bytes, url, release, published })
}

/// Downloads this machine's archive among those of a lock, and checks it before anything reads it.
pub(super) async fn locked(release: Release, archives: &PublishedArchives) -> Result<Download, PluginError> {
    let platform = this_platform();
    let Some(archive) = archives.get(&platform) else {
        let others = archives.keys().cloned().collect();
        return Err(PluginError::PlatformNotLocked { name: release.name, platform, others });
    };
    if !archive.url.contains("://") {
        return Err(PluginError::LockedFromFile { name: release.name, file: archive.url.clone() });
    }
    let address = Address::parse(&archive.url)?;
    let bytes = get_archive(&address).await?;
    let found = sha256_hex(&bytes);
    if found != archive.sha256 {
        let locked = archive.sha256.clone();
        return Err(PluginError::Changed { place: address.public(), locked, found });
    }
    Ok(Download { bytes, url: address.public(), release: Some(release), published: archives.clone() })
}

async fn get_archive(address: &Address) -> Result<Vec<u8>, PluginError> {
    say(format_args!("downloading {}", clean(&address.public())));
    address.get(ARCHIVE).await
}
