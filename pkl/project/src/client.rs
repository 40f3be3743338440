//! The HTTP client by which packages are downloaded. It is a trait that the embedding program (the host) implements.

use std::sync::Arc;

/// An HTTP client.
pub trait Client: Send + Sync {
    /// The body of the answer to a GET request, redirects followed. Nothing longer than `limit` bytes.
    ///
    /// # Errors
    /// The request fails, or the body is too long.
    fn get(&self, url: &str, limit: u64) -> Result<Vec<u8>, FetchError>;

    /// As [`get`](Self::get), but the target of each redirect is replaced if `rewrite` has another URL for it. A client
    /// that follows redirects, or wraps one that does, must implement this.
    ///
    /// # Errors
    /// As for `get`.
    fn get_rewriting(&self, url: &str, limit: u64, rewrite: &Rewrite<'_>) -> Result<Vec<u8>, FetchError> {
        let _ = rewrite;
        self.get(url, limit)
    }
}

/// Returns the URL to request instead of a given one, if there is one.
pub type Rewrite<'a> = dyn Fn(&str) -> Option<String> + Send + Sync + 'a;

/// Why nothing was fetched.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchError {
    /// The response has an error status.
    #[error("Received unexpected status code `{status}` when making request `GET {url}`.")]
    Status {
        /// The status.
        status: u16,
        /// The requested URL.
        url: String,
    },
    /// No answer came.
    #[error("Exception when making request `GET {url}`:\n{reason}")]
    Failed {
        /// The requested URL.
        url: String,
        /// The reason.
        reason: String,
    },
    /// The client makes no requests.
    #[error("Exception when making request `GET {url}`:\n{reason}")]
    Refused {
        /// The address that was asked for.
        url: String,
        /// The reason.
        reason: String,
    },
    /// The answer is too long.
    #[error("The answer to request `GET {url}` is longer than {limit} bytes.")]
    TooLong {
        /// The requested URL.
        url: String,
        /// How long it may be.
        limit: u64,
    },
}

impl FetchError {
    /// Whether the status is 404 or 410.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Status { status: 404 | 410, .. })
    }
}

/// A client that reaches nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Offline;

impl Client for Offline {
    fn get(&self, url: &str, _limit: u64) -> Result<Vec<u8>, FetchError> {
        let reason = "There is no access to the network.".to_owned();
        Err(FetchError::Failed { url: url.to_owned(), reason })
    }
}

/// A client that rewrites the prefixes of URLs before it requests them.
pub struct Rewriting {
    inner: Arc<dyn Client>,
    rewrites: Vec<(String, String)>,
}

impl Rewriting {
    /// Wraps a client, given pairs of a prefix and its replacement. The longest matching prefix wins.
    pub fn new(inner: Arc<dyn Client>, mut rewrites: Vec<(String, String)>) -> Self {
        rewrites.sort_by_key(|(from, _)| std::cmp::Reverse(from.len()));
        Self { inner, rewrites }
    }

    /// Replaces the longest matching prefix of a URL; `None` if no prefix matches.
    fn rewritten(&self, url: &str) -> Option<String> {
        // Schemes and hosts are case-insensitive.
        let after_host = url
            .find("://")
            .map_or(0, |scheme| url[scheme + 3..].find('/').map_or(url.len(), |slash| scheme + 3 + slash));
        let lower = format!("{}{}", url[..after_host].to_ascii_lowercase(), &url[after_host..]);
        let found = self.rewrites.iter().find(|(from, _)| lower.starts_with(from.as_str()));
        found.map(|(from, to)| format!("{to}{}", &url[from.len()..]))
    }
}

impl Client for Rewriting {
    /// Requests the rewritten URL, and has the targets of redirects rewritten too.
    fn get(&self, url: &str, limit: u64) -> Result<Vec<u8>, FetchError> {
        let rewrite = |url: &str| self.rewritten(url);
        self.inner.get_rewriting(rewrite(url).as_deref().unwrap_or(url), limit, &rewrite)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_start_that_fits_is_rewritten() {
        let rewrites = [("https://a.b/", "http://x/"), ("https://a.b/c/", "http://y/")];
        let rewrites = rewrites.map(|(from, to)| (from.to_owned(), to.to_owned())).to_vec();
        let client = Rewriting::new(Arc::new(Offline), rewrites);
        assert_eq!(client.rewritten("https://a.b/c/d").as_deref(), Some("http://y/d"));
        assert_eq!(client.rewritten("https://A.b/C/d").as_deref(), Some("http://x/C/d"));
        assert_eq!(client.rewritten("https://a.bc/d"), None);
    }
}
