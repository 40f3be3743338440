//! Downloading a file, following redirects.

use crate::client::read_body;
use crate::url::without_private_parts;
use crate::{Body, Client, Error, Limits, Request, parse_url};
use bytes::Bytes;
use hyper::Response;
use reqwest::header::{ACCEPT_ENCODING, CONTENT_ENCODING, HeaderMap, HeaderValue, LOCATION};
use reqwest::{Method, StatusCode, Url};

/// The most redirects that one download follows.
pub const MAX_REDIRECTS: usize = 20;

/// A download failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot download `{url}`")]
pub struct DownloadError {
    /// The last URL that was requested, without a login.
    pub url: String,
    /// The reason.
    #[source]
    pub failure: DownloadFailure,
}

/// Why a download failed.
#[derive(Debug, thiserror::Error)]
pub enum DownloadFailure {
    /// There was no complete response.
    #[error(transparent)]
    Request(#[from] Error),
    /// The status is neither 200 nor a redirect.
    #[error("the server responded with status {0}")]
    Status(StatusCode),
    /// The body is compressed, although the request asked for it as it is.
    #[error("the response has the unsupported Content-Encoding `{0}`")]
    Encoding(String),
    /// A redirect's `Location` is not an `http:` or `https:` URL.
    #[error("the server redirects to `{0}`, which is not an HTTP URL")]
    InvalidRedirect(String),
    /// A redirect leads from `https:` to `http:`.
    #[error("the server redirects to `{0}`, which is not secure")]
    InsecureRedirect(String),
    /// There are more than [`MAX_REDIRECTS`] redirects.
    #[error("there are too many redirects")]
    TooManyRedirects,
}

impl Client {
    /// Gets the body at a URL. The limits cover all redirects together, and the proxy is chosen again
    /// for each.
    ///
    /// `headers` gives further headers. It is called again after each redirect, so that
    /// those for one host do not reach another. `rewrite` may name another URL for the target of a redirect.
    ///
    /// # Errors
    /// [`DownloadError`], with the last URL that was requested.
    pub async fn download(
        &self,
        url: Url,
        limits: Limits,
        headers: impl Fn(&Url) -> HeaderMap + Send + Sync,
        rewrite: impl Fn(&Url) -> Option<String> + Send + Sync,
    ) -> Result<Bytes, DownloadError> {
        let mut url = without_private_parts(url);
        let body = self.follow(&mut url, limits, headers, rewrite).await;
        body.map_err(|failure| DownloadError { url: url.into(), failure })
    }

    /// Requests `url` and follows its redirects. `url` is updated on the way, so that an error can name the last one.
    async fn follow(
        &self,
        url: &mut Url,
        limits: Limits,
        headers: impl Fn(&Url) -> HeaderMap,
        rewrite: impl Fn(&Url) -> Option<String>,
    ) -> Result<Bytes, DownloadFailure> {
        for _ in 0..=MAX_REDIRECTS {
            let mut request = Request::new(Method::GET, url.clone());
            request.headers = headers(url);
            request.headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
            let response = self.send_until(request, limits.deadline).await?;
            match response.headers().get(LOCATION) {
                Some(location) if response.status().is_redirection() => {
                    let target = resolve(url, &text(location))?;
                    // The user chose a rewritten URL, so it need not be secure.
                    *url = match rewrite(&target) {
                        Some(other) => {
                            parse_url(&other).ok_or(DownloadFailure::InvalidRedirect(target.into()))?
                        }
                        None => target,
                    };
                }
                _ => return read_content(response, limits).await,
            }
        }
        Err(DownloadFailure::TooManyRedirects)
    }
}

/// The target of a redirect (RFC 3986 §5).
fn resolve(base: &Url, location: &str) -> Result<Url, DownloadFailure> {
    let invalid = || DownloadFailure::InvalidRedirect(location.to_owned());
    let target = without_private_parts(base.join(location).map_err(|_| invalid())?);
    match (base.scheme(), target.scheme()) {
        ("https", "http") => Err(DownloadFailure::InsecureRedirect(target.into())),
        (_, "http" | "https") => Ok(target),
        _ => Err(invalid()),
    }
}

/// Reads the body of a final response, which must have the status 200 and no content encoding.
async fn read_content(response: Response<Body>, limits: Limits) -> Result<Bytes, DownloadFailure> {
    if response.status() != StatusCode::OK {
        return Err(DownloadFailure::Status(response.status()));
    }
    let is_plain = |encoding: &str| encoding.is_empty() || encoding.eq_ignore_ascii_case("identity");
    let encoding =
        response.headers().get_all(CONTENT_ENCODING).iter().map(text).find(|encoding| !is_plain(encoding));
    match encoding {
        Some(encoding) => Err(DownloadFailure::Encoding(encoding)),
        None => Ok(read_body(response.into_body(), limits, |_, _| {}).await?),
    }
}

fn text(value: &HeaderValue) -> String {
    String::from_utf8_lossy(value.as_bytes()).into_owned()
}
