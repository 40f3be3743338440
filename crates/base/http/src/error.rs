//! Why a request has no response.

use crate::{ProxyError, TlsFailure};
use hyper_util::client::legacy;
use std::error::Error as StdError;
use std::{fmt, io, iter};

/// Why a request has no complete response. No variant shows the URL, whose query may hold a secret.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The proxy that the request must use is misconfigured. Nothing was sent.
    #[error(transparent)]
    Proxy(#[from] ProxyError),
    /// The name lookup, the connection, the proxy's tunnel or the TLS handshake failed. Nothing was sent.
    #[error("cannot connect{}", proxy.as_ref().map_or_default(|proxy| format!(" through the proxy `{proxy}`")))]
    Connect {
        /// The proxy's URL without its login, if one was used.
        proxy: Option<String>,
        /// The reason.
        source: io::Error,
    },
    /// The time limit passed.
    #[error("the request timed out")]
    Timeout {
        /// Whether the connection was open by then.
        connected: bool,
    },
    /// The connection broke, or the response is not HTTP.
    #[error(transparent)]
    Broken(#[from] ConnectionError),
    /// The response's body is larger than the limit.
    #[error("the response is larger than {limit} bytes")]
    TooLarge {
        /// The limit, in bytes.
        limit: usize,
    },
}

impl Error {
    /// Whether the server may have received the request. `false` is certain: no connection was opened.
    pub fn may_have_been_sent(&self) -> bool {
        match self {
            Self::Proxy(_) | Self::Connect { .. } => false,
            Self::Timeout { connected } => *connected,
            Self::Broken(_) | Self::TooLarge { .. } => true,
        }
    }
}

/// A failure of a connection, without the wrappers of `reqwest`, which add nothing but the URL.
#[derive(Debug)]
pub struct ConnectionError(reqwest::Error);

impl ConnectionError {
    pub(crate) fn new(error: reqwest::Error) -> Self {
        Self(error.without_url())
    }

    /// The first error in the chain that is not a wrapper of `reqwest` or `hyper`.
    fn cause(&self) -> &(dyn StdError + 'static) {
        let is_wrapper =
            |error: &(dyn StdError + 'static)| error.is::<reqwest::Error>() || error.is::<legacy::Error>();
        chain(&self.0).find(|error| !is_wrapper(*error)).unwrap_or(&self.0)
    }

    /// The failure as the operating system or the TLS library reported it, if either did.
    pub(crate) fn into_io(self) -> io::Error {
        let reported = chain(&self.0).find_map(|error| error.downcast_ref::<io::Error>());
        match reported {
            Some(error) => match TlsFailure::from_error(error) {
                Some(failure) => io::Error::new(error.kind(), failure),
                None => io::Error::new(error.kind(), error.to_string()),
            },
            None if self.0.is_timeout() => io::ErrorKind::TimedOut.into(),
            None => io::Error::other(self),
        }
    }
}

impl fmt::Display for ConnectionError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self.cause(), formatter)
    }
}

impl StdError for ConnectionError {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        self.cause().source()
    }
}

/// An error and its causes on one line, leaving out causes that repeat earlier text.
pub fn with_causes(error: &(dyn StdError + 'static)) -> String {
    let mut line = error.to_string();
    for cause in chain(error).skip(1) {
        let text = cause.to_string();
        if !line.contains(&text) {
            line = format!("{line}: {text}");
        }
    }
    line
}

/// An error, followed by its causes.
fn chain<'a>(error: &'a (dyn StdError + 'static)) -> impl Iterator<Item = &'a (dyn StdError + 'static)> {
    iter::successors(Some(error), |&error| error.source())
}
