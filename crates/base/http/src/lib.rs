//! The outbound HTTP client, on `reqwest` and rustls. The API client, the handlers of custom types
//! and Pkl downloads all use it.
//!
//! **Architecture invariant:** a request is sent at most once, over a connection of its own. There
//! is no pool and no retry, and only [`Client::download`] follows redirects. So an error can prove
//! that nothing was sent ([`Error::may_have_been_sent`]).
//!
//! **Architecture invariant:** the caller passes the proxy variables in. The only variables read
//! here are `SSL_CERT_FILE` and `SSL_CERT_DIR`, when the system's certificates are first needed.

mod client;
mod download;
mod error;
mod events;
mod netrc;
mod proxy;
mod tls;
mod url;
mod verify;

pub use client::{Body, Client, Limits, Request};
pub use download::{DownloadError, DownloadFailure, MAX_REDIRECTS};
pub use error::{ConnectionError, Error, with_causes};
pub use events::{Event, EventParser};
pub use netrc::Netrc;
pub use proxy::{Proxies, ProxyError};
pub use reqwest::{Method, StatusCode, Url, header};
pub use tls::{Roots, RootsError};
pub use url::parse_url;
pub use verify::TlsFailure;
