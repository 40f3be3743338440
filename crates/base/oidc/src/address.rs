//! The server's own public URL, and the checks on the URLs of OpenID Connect providers.

use formwork_http::{Url, parse_url};
use std::net::IpAddr;

/// The address at which browsers and CI jobs reach the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PublicUrl {
    origin: String,
    prefix: String,
}

impl PublicUrl {
    /// Parses an `http:` or `https:` URL without a login, a query or a fragment.
    pub fn parse(text: &str) -> Option<Self> {
        let url = plain_url(text)?;
        let prefix = url.path().trim_end_matches('/').to_owned();
        // The prefix becomes an attribute of cookies.
        (!prefix.contains(';')).then(|| Self { origin: url.origin().ascii_serialization(), prefix })
    }

    /// The scheme, host and port, as a browser sends them in `Origin`.
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// The path below which a proxy serves the server, without a slash at the end. It is usually empty.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Whether it is reached over TLS.
    pub fn is_https(&self) -> bool {
        self.origin.starts_with("https:")
    }

    /// The URL of a path of the server. The empty path gives the server's own URL.
    pub fn join(&self, path: &str) -> String {
        format!("{}{}{path}", self.origin, self.prefix)
    }
}

/// Whether a text can be an issuer: a URL over HTTPS or on loopback, without a login, a query or a fragment.
pub fn is_acceptable_issuer(text: &str) -> bool {
    plain_url(text).is_some_and(|url| url.scheme() == "https" || is_loopback(&url))
}

/// An address from an issuer's discovery document. Only an issuer on loopback may name one without TLS.
pub(crate) fn endpoint_of(issuer: &str, text: &str) -> Option<Url> {
    let is_local =
        |url: &Url| is_loopback(url) && parse_url(issuer).is_some_and(|issuer_url| is_loopback(&issuer_url));
    parse_url(text).filter(|url| url.scheme() == "https" || is_local(url))
}

/// Parses a URL that has no login, query or fragment.
fn plain_url(text: &str) -> Option<Url> {
    let has_login = |url: &Url| !url.username().is_empty() || url.password().is_some();
    parse_url(text).filter(|url| !has_login(url) && url.query().is_none() && url.fragment().is_none())
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    host == "localhost"
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_issuer_uses_tls_or_loopback() {
        for text in
            ["https://id.example/realms/a", "http://127.0.0.1:9", "http://localhost/", "http://[::1]:9"]
        {
            assert!(is_acceptable_issuer(text), "{text}");
        }
        for text in [
            "http://id.example",
            "http://127.0.0.1.id.example",
            "http://localhost@id.example",
            "https://id.example?a=b",
            "https://id.example#a",
            "id.example",
        ] {
            assert!(!is_acceptable_issuer(text), "{text}");
        }
    }

    #[test]
    fn a_remote_issuer_cannot_name_an_address_without_tls() {
        assert!(endpoint_of("https://id.example", "https://keys.example/k?p=1").is_some());
        assert!(endpoint_of("https://id.example", "http://127.0.0.1/k").is_none());
        assert!(endpoint_of("http://127.0.0.1:9", "http://id.example/k").is_none());
        assert!(endpoint_of("http://127.0.0.1:9", "http://127.0.0.1:9/k").is_some());
    }

    #[test]
    fn the_public_url_is_normalised_as_a_browser_does() {
        let url = PublicUrl::parse("https://Formwork.example:443/infra/").expect("valid");
        assert_eq!((url.origin(), url.prefix()), ("https://formwork.example", "/infra"));
        assert_eq!(url.join("/auth/callback"), "https://formwork.example/infra/auth/callback");
        for text in ["formwork.example", "https://u:p@formwork.example", "https://formwork.example/a;b"] {
            assert_eq!(PublicUrl::parse(text), None, "{text}");
        }
    }
}
