//! Decides which credentials a request carries.

use crate::web::{self, Web};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_http::Url;
use formwork_http::header::HeaderValue;
use formwork_secret::Secret;
use percent_encoding::percent_decode_str;

/// A URL, and the token for its scheme, host and port.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    pub(crate) url: Url,
    token: Option<Secret<String>>,
    /// The word before the token in `Authorization`.
    scheme: &'static str,
    /// The media type to ask for.
    pub(crate) accept: Option<&'static str>,
    /// Whether status 401 is an answer, which says how to log in.
    pub(crate) is_probe: bool,
}

impl Endpoint {
    /// A URL with these credentials. `scheme` is that of `Authorization`, such as `Bearer`.
    pub(crate) fn with(url: Url, scheme: &'static str, token: Option<Secret<String>>) -> Self {
        Self { url, token, scheme, accept: None, is_probe: false }
    }

    /// The same endpoint, asking for this media type.
    pub(crate) fn accepting(self, media_type: &'static str) -> Self {
        Self { accept: Some(media_type), ..self }
    }

    /// The same endpoint, for a request that finds out how to log in: status 401 is not an error.
    pub(crate) fn probing(self) -> Self {
        Self { is_probe: true, ..self }
    }

    /// A URL of an API, with the token that the user has for its host and port.
    pub(crate) fn from_url(web: &Web, url: Url) -> Self {
        let host = url.host_str().unwrap_or_default();
        let key = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        Self::with(url, "Bearer", web.tokens.get(&key).cloned())
    }

    /// The URL of a download, which gets no token.
    pub(crate) fn public(url: &Url) -> Self {
        Self::with(url.clone(), "Bearer", None)
    }

    /// The same URL with the user's login for its host and port, unless it has credentials already.
    pub(crate) fn or_login(self, web: &Web) -> Self {
        if self.authorization(&self.url).is_some() {
            return self;
        }
        Self { token: web.netrc.login(&self.url).cloned(), scheme: "Basic", ..self }
    }

    /// Another URL of the same API. It keeps the token only if it has the same origin.
    pub(crate) fn at(&self, url: Url) -> Self {
        let token = self.token_for(&url).cloned();
        Self::with(url, self.scheme, token)
    }

    /// The endpoint of a service or archive at `url`, which the registry's `document` names.
    ///
    /// It inherits the registry's token only if the registry itself served the document, and not a host that it
    /// redirected to. Otherwise it gets the user's token for its own host.
    pub(crate) fn service(&self, web: &Web, document: &Url, url: Url) -> Self {
        match self.token_for(document) {
            Some(token) if web::may_lead(document, &url) => Self::with(url, self.scheme, Some(token.clone())),
            _ => Self::from_url(web, url),
        }
    }

    /// The `Authorization` for this URL or one that it redirects to: the token, or else the login in `url`. The server
    /// rejects a request without one, which is the right answer to a malformed token.
    pub(crate) fn authorization(&self, url: &Url) -> Option<HeaderValue> {
        let text = match self.token_for(url) {
            Some(token) => format!("{} {}", self.scheme, token.expose().trim()),
            None if url.username().is_empty() && url.password().is_none() => return None,
            None => {
                let login = format!("{}:{}", url.username(), url.password().unwrap_or_default());
                format!("Basic {}", STANDARD.encode(percent_decode_str(&login).collect::<Vec<u8>>()))
            }
        };
        let mut value = HeaderValue::from_str(&text).ok()?;
        value.set_sensitive(true);
        Some(value)
    }

    /// The token, if `url` has the same scheme, host and port as this endpoint.
    fn token_for(&self, url: &Url) -> Option<&Secret<String>> {
        if url.origin() == self.url.origin() { self.token.as_ref() } else { None }
    }
}
