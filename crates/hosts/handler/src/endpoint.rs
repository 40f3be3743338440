//! The URL of a handler, the HTTP service that manages the objects of a custom resource type.

use formwork_http::{Url, parse_url};
use std::fmt;

/// An `http:` or `https:` URL without a login.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Endpoint(Url);

impl Endpoint {
    /// Parses an HTTP or HTTPS URL. A user name or password would never be sent, so a URL with one is rejected too.
    pub(crate) fn parse(url: &str) -> Option<Self> {
        parse_url(url).filter(|url| url.username().is_empty() && url.password().is_none()).map(Self)
    }

    pub(crate) fn url(&self) -> Url {
        self.0.clone()
    }
}

/// Without the query, which may hold a secret.
impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}{}", self.0.path())
    }
}

/// Without the path and the query, which may hold a secret.
impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.origin().ascii_serialization())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_names_the_address_without_its_query() {
        for (url, shown) in [
            ("https://platform.internal/v1/x?key=canary", "https://platform.internal/v1/x"),
            ("http://[::1]:8080", "http://[::1]:8080/"),
        ] {
            assert_eq!(Endpoint::parse(url).expect("a URL").to_string(), shown);
        }
    }

    #[test]
    fn a_url_with_a_login_or_another_scheme_is_rejected() {
        for url in ["", "ftp://h/", "http://u:p@h/", "http://u@h/", "http://:p@h/"] {
            assert_eq!(Endpoint::parse(url), None, "{url}");
        }
    }
}
