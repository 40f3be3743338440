//! The address of a server: parses and prints `http://`, `https://` and `unix:` URLs.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;

/// The URL of a server: an [`Endpoint`], or `https://host[:port][/prefix]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerUrl {
    pub(super) endpoint: Endpoint,
    tls: bool,
}

/// A server without TLS: `http://host[:port][/prefix]` or `unix:/path/to/socket`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// A host and port.
    Tcp {
        /// A name or address; an IPv6 address without brackets.
        host: String,
        /// The port.
        port: u16,
        /// The path prefix before `/api/v1`; empty, or `/…` without a slash at the end.
        prefix: String,
    },
    /// A Unix socket.
    Unix {
        /// Its path.
        path: PathBuf,
    },
}

/// Why a text does not name a server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EndpointError {
    /// An [`Endpoint`] cannot hold an `https:` URL; a [`ServerUrl`] can.
    #[error("`{url}`: an `Endpoint` is plain HTTP only")]
    Tls {
        /// The text.
        url: String,
    },
    /// The URL holds a user or password, which would be sent and logged in the clear.
    #[error("a server's URL must not contain a user name or password")]
    Credentials,
    /// The text is not a URL of a supported form.
    #[error("`{url}` is not the URL of a server")]
    Malformed {
        /// The text.
        url: String,
    },
}

impl EndpointError {
    /// The next step for the user, to print after `hint:`.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Tls { .. } => "parse it as a `ServerUrl` and call `Client::remote`",
            Self::Credentials => "put the token into `FORMWORK_TOKEN` or into a profile",
            Self::Malformed { .. } => {
                "write `https://host`, `http://host:port` or `unix:/path/to/agent.sock`"
            }
        }
    }
}

impl Endpoint {
    /// The Unix socket at a path.
    pub fn unix(path: impl Into<PathBuf>) -> Self {
        Self::Unix { path: path.into() }
    }

    /// The value of the `Host` header.
    pub(crate) fn authority(&self) -> String {
        match self {
            Self::Tcp { host, port, .. } if host.contains(':') => format!("[{host}]:{port}"),
            Self::Tcp { host, port, .. } => format!("{host}:{port}"),
            Self::Unix { .. } => "localhost".to_owned(),
        }
    }

    /// The path prefix before `/api/v1`. A Unix socket has none.
    pub(crate) fn prefix(&self) -> String {
        match self {
            Self::Tcp { prefix, .. } => prefix.clone(),
            Self::Unix { .. } => String::new(),
        }
    }
}

impl ServerUrl {
    /// The value of the `Host` header.
    pub(super) fn authority(&self) -> String {
        let authority = self.endpoint.authority();
        let without_default_port = if self.tls { authority.strip_suffix(":443") } else { None };
        without_default_port.unwrap_or(&authority).to_owned()
    }

    /// The scheme, host and port of requests.
    pub(super) fn origin(&self) -> String {
        format!("{}://{}", if self.tls { "https" } else { "http" }, self.authority())
    }
}

impl From<Endpoint> for ServerUrl {
    fn from(endpoint: Endpoint) -> Self {
        Self { endpoint, tls: false }
    }
}

impl FromStr for Endpoint {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, EndpointError> {
        let ServerUrl { endpoint, tls } = text.parse()?;
        if tls { Err(EndpointError::Tls { url: text.to_owned() }) } else { Ok(endpoint) }
    }
}

impl FromStr for ServerUrl {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, EndpointError> {
        let malformed = || EndpointError::Malformed { url: text.to_owned() };
        if let Some(path) = text.strip_prefix("unix:") {
            let path = path.strip_prefix("//").unwrap_or(path);
            return if path.is_empty() { Err(malformed()) } else { Ok(Endpoint::unix(path).into()) };
        }
        // This check comes before any error that quotes the URL, because the text before an `@` may be a password.
        let after_scheme = text.split_once("://").map_or(text, |(_, rest)| rest);
        if after_scheme.split('/').next().is_some_and(|authority| authority.contains('@')) {
            return Err(EndpointError::Credentials);
        }
        let uri: hyper::Uri = text.parse().map_err(|_| malformed())?;
        let (tls, default_port) = match (uri.scheme_str(), uri.query()) {
            (Some("http"), None) => (false, 80),
            (Some("https"), None) => (true, 443),
            _ => return Err(malformed()),
        };
        let host = uri.host().filter(|host| !host.is_empty()).ok_or_else(malformed)?;
        // `Uri` accepts a port that is no number, and then reports none.
        let port = match uri.authority().and_then(|authority| authority.as_str().strip_prefix(host)) {
            Some("" | ":") => default_port,
            _ => uri.port_u16().ok_or_else(malformed)?,
        };
        let endpoint = Endpoint::Tcp {
            host: host.trim_start_matches('[').trim_end_matches(']').to_owned(),
            port,
            prefix: uri.path().trim_end_matches('/').to_owned(),
        };
        Ok(Self { endpoint, tls })
    }
}

impl fmt::Display for ServerUrl {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.endpoint {
            Endpoint::Tcp { prefix, .. } => write!(formatter, "{}{prefix}", self.origin()),
            Endpoint::Unix { .. } => self.endpoint.fmt(formatter),
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp { prefix, .. } => write!(formatter, "http://{}{prefix}", self.authority()),
            Self::Unix { path } => write!(formatter, "unix:{}", path.display()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> String {
        match text.parse::<ServerUrl>() {
            Ok(endpoint) => endpoint.to_string(),
            Err(error) => format!("{error} — {}", error.hint()),
        }
    }

    #[test]
    fn each_spelling_names_a_server_or_says_why_not() {
        let texts = [
            "http://localhost:5047",
            "http://example.org",
            "http://[::1]:5047/base/",
            "unix:/run/agent.sock",
            "unix:///run/agent.sock",
            "https://example.org",
            "https://example.org:8443/base/",
            "http://ada:hunter2@example.org",
            "example.org:5047",
            "http://",
            "http://h/?q=1",
            "unix:",
            "",
        ];
        insta::assert_snapshot!(texts.map(|text| format!("{text} → {}", shown(text))).join("\n"));
    }

    #[test]
    fn an_endpoint_never_drops_tls_silently() {
        assert!(matches!("https://example.org".parse::<Endpoint>(), Err(EndpointError::Tls { .. })));
    }

    #[test]
    fn a_mistyped_port_is_not_replaced_by_the_default() {
        for text in ["http://localhost:80800", "https://localhost:50x7", "http://[::1]:80800"] {
            assert!(matches!(text.parse::<ServerUrl>(), Err(EndpointError::Malformed { .. })), "{text}");
        }
        assert_eq!(shown("http://[::1]"), "http://[::1]:80");
    }

    #[test]
    fn a_password_is_not_quoted() {
        assert!(!shown("http://ada:hunter2@example.org").contains("hunter2"));
        assert!(!shown("ada:hunter2@example.org").contains("hunter2"));
    }
}
