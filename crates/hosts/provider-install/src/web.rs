//! Requests to registries and network mirrors.

use crate::credentials::Endpoint;
use crate::{Address, InstallError, Patience};
use formwork_http::header::{
    ACCEPT, ACCEPT_ENCODING, AUTHORIZATION, CONTENT_ENCODING, HeaderMap, HeaderName,
};
use formwork_http::header::{HeaderValue, LOCATION, RETRY_AFTER};
use formwork_http::{
    Client, DownloadError, DownloadFailure, Limits, MAX_REDIRECTS, Method, Netrc, Request, StatusCode, Url,
};
use formwork_secret::Secret;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The limits of one kind of download.
#[derive(Clone, Copy)]
struct DownloadLimits {
    /// The largest body, in bytes.
    max_body: usize,
    /// The time for one attempt.
    time: Duration,
}

const DOCUMENT: DownloadLimits = DownloadLimits { max_body: 16 << 20, time: Duration::from_secs(60) };
const ARCHIVE: DownloadLimits = DownloadLimits { max_body: 1 << 30, time: Duration::from_hours(1) };

/// The client for registries and network mirrors.
#[derive(Clone, Debug, Default)]
pub struct Web {
    /// The HTTP client.
    pub client: Client,
    /// The bearer tokens of private registries and mirrors, by `HOST`, or by `HOST:PORT` for another port than the
    /// default. They are sent with API requests to that host or to the API that it names, and with the download
    /// of a module only if its registry asks for that.
    pub tokens: BTreeMap<String, Secret<String>>,
    /// The logins of OCI registries, as base64 of `USER:PASSWORD`, by `HOST` or `HOST/PATH`.
    pub oci_logins: BTreeMap<String, Secret<String>>,
    /// The logins for the downloads of modules.
    pub netrc: Netrc,
    /// The times to wait for a server.
    pub patience: Patience,
    /// Receives the news for the user.
    pub listener: Option<fn(Notice<'_>)>,
}

/// News for the user. Strings may come from a server, so a terminal must escape them.
#[derive(Clone, Copy, Debug)]
pub enum Notice<'a> {
    /// A request failed, and will be repeated.
    Retry {
        /// The failure.
        error: &'a DownloadError,
        /// The time until the next attempt.
        pause: Duration,
    },
    /// A download is taking a while.
    Progress {
        /// The name of the file.
        file: &'a str,
        /// The bytes so far.
        received: usize,
        /// The bytes in all, if the server says.
        total: Option<usize>,
    },
    /// A registry has a warning about a provider, such as that it has moved.
    Warning {
        /// The provider.
        provider: &'a Address,
        /// The registry's words.
        text: &'a str,
    },
}

/// The end of one attempt, after any redirects.
pub(crate) struct Response {
    /// The base of its references.
    pub(crate) url: Url,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
}

impl Response {
    /// The server's `X-Terraform-Get`, which says where a module is.
    pub(crate) fn pointer(&self) -> Option<String> {
        text(&self.headers, &HeaderName::from_static("x-terraform-get"))
    }

    /// The server's `Retry-After`, or zero.
    fn wait(&self) -> Duration {
        let seconds = text(&self.headers, &RETRY_AFTER).and_then(|value| value.parse().ok());
        Duration::from_secs(seconds.unwrap_or(0))
    }
}

impl Web {
    /// A JSON document of a protocol, and its URL after redirects, which is the base of its references. `None` if the
    /// server does not have it.
    pub(crate) async fn json<T: DeserializeOwned>(
        &self,
        at: &Endpoint,
    ) -> Result<Option<(T, Url)>, InstallError> {
        match self.document(at).await {
            Ok(Response { url, body, .. }) => Ok(Some((parsed(&body, &url)?, url))),
            Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Like [`Self::json`], but a missing document is an error.
    pub(crate) async fn required_json<T: DeserializeOwned>(
        &self,
        at: &Endpoint,
    ) -> Result<(T, Url), InstallError> {
        self.json(at).await?.ok_or_else(|| failed(&at.url, DownloadFailure::Status(StatusCode::NOT_FOUND)))
    }

    /// A small response.
    pub(crate) async fn document(&self, at: &Endpoint) -> Result<Response, InstallError> {
        self.get(at, DOCUMENT).await
    }

    /// A response that may be the archive of a provider or a module.
    pub(crate) async fn archive(&self, at: &Endpoint) -> Result<Response, InstallError> {
        self.get(at, ARCHIVE).await
    }

    /// Passes a notice to the listener, if there is one.
    pub(crate) fn notify(&self, notice: Notice<'_>) {
        if let Some(listener) = self.listener {
            listener(notice);
        }
    }

    /// Reports the progress of a download from time to time.
    fn progress<'a>(&'a self, url: &'a Url) -> impl FnMut(usize, Option<usize>) + Send + 'a {
        let file = url.path().rsplit('/').next().unwrap_or_default();
        let mut told = Instant::now();
        move |received, total| {
            if told.elapsed() >= self.patience.progress && Some(received) != total {
                told = Instant::now();
                self.notify(Notice::Progress { file, received, total });
            }
        }
    }

    /// Downloads a body, retrying transient failures. Each attempt starts at the first URL, since the target of a
    /// redirect may expire.
    async fn get(&self, at: &Endpoint, allowed: DownloadLimits) -> Result<Response, InstallError> {
        let url = &at.url;
        if !is_secure(url) {
            return Err(InstallError::Insecure { url: shown(url) });
        }
        let mut retries = 0;
        loop {
            let mut attempt = Response { url: url.clone(), headers: HeaderMap::new(), body: Vec::new() };
            let limits = Limits { deadline: Instant::now() + allowed.time, max_body: allowed.max_body };
            let error = match self.follow(&mut attempt, at, limits).await {
                Ok(body) => return Ok(Response { body, ..attempt }),
                Err(failure) => DownloadError { url: shown(&attempt.url), failure },
            };
            let Some(pause) = self.patience.pause(retries, &error.failure, attempt.wait()) else {
                return Err(error.into());
            };
            self.notify(Notice::Retry { error: &error, pause });
            sleep(pause).await;
            retries += 1;
        }
    }

    /// Follows redirects, and chooses the credentials again for each.
    async fn follow(
        &self,
        attempt: &mut Response,
        at: &Endpoint,
        limits: Limits,
    ) -> Result<Vec<u8>, DownloadFailure> {
        for _ in 0..=MAX_REDIRECTS {
            let mut request = Request::new(Method::GET, attempt.url.clone());
            request.headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
            request
                .headers
                .extend(at.accept.map(|media_type| (ACCEPT, HeaderValue::from_static(media_type))));
            request.headers.extend(at.authorization(&attempt.url).map(|value| (AUTHORIZATION, value)));
            let exchange = self.client.exchange_reporting(request, limits, self.progress(&at.url));
            let (head, body) = self.patience.watch(exchange).await?.into_parts();
            if head.status.is_redirection()
                && let Some(location) = text(&head.headers, &LOCATION)
            {
                attempt.url = redirected(&attempt.url, &location)?;
                continue;
            }
            attempt.headers.clone_from(&head.headers);
            if at.is_probe && head.status == StatusCode::UNAUTHORIZED {
                return Ok(Vec::new());
            }
            // Status 204 is a success only with an `X-Terraform-Get` header.
            if head.status != StatusCode::OK
                && (head.status != StatusCode::NO_CONTENT || attempt.pointer().is_none())
            {
                return Err(DownloadFailure::Status(head.status));
            }
            return match text(&head.headers, &CONTENT_ENCODING) {
                Some(encoding) if !encoding.eq_ignore_ascii_case("identity") => {
                    Err(DownloadFailure::Encoding(encoding))
                }
                _ => Ok(body.into()),
            };
        }
        Err(DownloadFailure::TooManyRedirects)
    }
}

/// A header's value, unless it is empty.
fn text(headers: &HeaderMap, name: &HeaderName) -> Option<String> {
    let value = headers.get(name).filter(|value| !value.is_empty())?;
    Some(String::from_utf8_lossy(value.as_bytes()).into_owned())
}

/// The target of a redirect, if it is as secure as its source.
fn redirected(from: &Url, location: &str) -> Result<Url, DownloadFailure> {
    match from.join(location) {
        Ok(target) if may_lead(from, &target) => Ok(target),
        Ok(target) => Err(DownloadFailure::InsecureRedirect(shown(&target))),
        Err(_) => Err(DownloadFailure::InvalidRedirect(without_query(location).to_owned())),
    }
}

/// Whether a server may send its client on to a URL: never from HTTPS to HTTP.
pub(crate) fn may_lead(from: &Url, to: &Url) -> bool {
    is_secure(to) && (to.scheme() == "https" || from.scheme() == "http")
}

fn without_query(reference: &str) -> &str {
    reference.split_once('?').map_or(reference, |(start, _)| start)
}

/// Whether a URL is HTTPS or stays on this machine.
fn is_secure(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    url.scheme() == "https" || url.scheme() == "http" && is_local
}

/// Parses the JSON `body` of the response from `url`.
pub(crate) fn parsed<T: DeserializeOwned>(body: &[u8], url: &Url) -> Result<T, InstallError> {
    serde_json::from_slice(body).map_err(|error| invalid(url, error.to_string()))
}

/// A reference resolved against the URL of its document.
pub(crate) fn join(base: &Url, reference: &str) -> Result<Url, InstallError> {
    base.join(reference).map_err(|_| invalid(base, format!("`{}` is not a URL", without_query(reference))))
}

/// The URL with a slash at its end, so that paths are joined below it.
pub(crate) fn as_directory(mut url: Url) -> Url {
    if !url.path().ends_with('/') {
        url.set_path(&format!("{}/", url.path()));
    }
    url
}

/// A URL without its login and its query, which may hold credentials.
pub(crate) fn shown(url: &Url) -> String {
    match url.origin().ascii_serialization().as_str() {
        "null" => format!("{}:{}", url.scheme(), url.path()),
        origin => format!("{origin}{}", url.path()),
    }
}

/// The error for a response from `url` that does not follow the protocol.
pub(crate) fn invalid(url: &Url, reason: String) -> InstallError {
    InstallError::Response { url: shown(url), reason }
}

/// The error for a failed request to `url`.
fn failed(url: &Url, failure: DownloadFailure) -> InstallError {
    DownloadError { url: shown(url), failure }.into()
}
