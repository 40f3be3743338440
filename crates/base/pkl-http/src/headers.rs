//! Headers that are sent to some URLs: mostly the credentials of a private package server.

use formwork_http::Url;
use formwork_http::header::{HeaderMap, HeaderName, HeaderValue};
use pkl_core::reader::PathPattern;
use std::sync::Arc;

/// The headers that the client sets itself, besides those that begin with `proxy-` or `sec-`.
const RESERVED: [&str; 9] = [
    "connection",
    "content-length",
    "expect",
    "host",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// A header, and the URLs that get it. Its value is never shown.
#[derive(Clone, Debug)]
pub struct Header {
    urls: Arc<PathPattern>,
    name: HeaderName,
    value: HeaderValue,
}

impl Header {
    /// A header for the URLs that a glob pattern matches.
    ///
    /// # Errors
    /// Which of the three is invalid, and why.
    pub fn new(pattern: &str, name: &str, value: &str) -> Result<Self, String> {
        let urls =
            PathPattern::new(pattern).map_err(|why| format!("`{pattern}` is not a glob pattern: {why}"))?;
        let name = HeaderName::try_from(name).map_err(|_| "the name of a header is invalid".to_owned())?;
        if RESERVED.contains(&name.as_str())
            || ["proxy-", "sec-"].iter().any(|start| name.as_str().starts_with(start))
        {
            return Err(format!("the header `{name}` cannot be set"));
        }
        let latin: Option<Vec<u8>> = value.chars().map(|character| u8::try_from(character).ok()).collect();
        let value = latin.and_then(|bytes| HeaderValue::from_bytes(&bytes).ok());
        let mut value = value
            .ok_or_else(|| format!("the value of the header `{name}` must be Latin-1 text on one line"))?;
        value.set_sensitive(true);
        Ok(Self { urls: Arc::new(urls), name, value })
    }
}

/// The headers of all patterns that match.
pub(crate) fn for_url(headers: &[Header], url: &Url) -> HeaderMap {
    let matching = headers.iter().filter(|header| header.urls.matches(url.as_str()));
    matching.map(|header| (header.name.clone(), header.value.clone())).collect()
}
