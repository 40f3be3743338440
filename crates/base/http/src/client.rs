//! Sending one request, once.

use crate::url::without_private_parts;
use crate::{ConnectionError, Error, Proxies, Roots, tls};
use bytes::Bytes;
use http_body_util::BodyExt as _;
use http_body_util::combinators::BoxBody;
use hyper::Response;
use hyper::body::Body as _;
use reqwest::header::HeaderMap;
use reqwest::{Method, Url, redirect, retry};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tower::util::MapResponseLayer;

/// The `User-Agent` of a request that sets none.
const USER_AGENT: &str = concat!("formwork/", env!("CARGO_PKG_VERSION"));

/// The body of a response, read as it arrives.
pub type Body = BoxBody<Bytes, ConnectionError>;

/// A request.
pub struct Request {
    /// The method.
    pub method: Method,
    /// An `http:` or `https:` URL. A user name or password in it is not sent.
    pub url: Url,
    /// The headers. `Host`, `User-Agent`, `Accept` and `Content-Length` are added if missing.
    pub headers: HeaderMap,
    /// The body; may be empty.
    pub body: Bytes,
}

impl Request {
    /// A request without headers or a body.
    pub fn new(method: Method, url: Url) -> Self {
        Self { method, url, headers: HeaderMap::new(), body: Bytes::new() }
    }
}

/// Limits for a whole exchange.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// When to stop waiting, whether for the connection, the headers or the body.
    pub deadline: Instant,
    /// The largest body to read, in bytes.
    pub max_body: usize,
}

/// An HTTP/1.1 client. The default connects directly and trusts the system's authorities.
#[derive(Clone, Debug, Default)]
pub struct Client {
    proxies: Arc<Proxies>,
    roots: Roots,
    socket: Option<PathBuf>,
    /// A host name, and the only addresses that it stands for.
    pinned: Option<(String, Vec<SocketAddr>)>,
}

impl Client {
    /// A client that connects over TCP.
    pub fn new(proxies: Proxies, roots: Roots) -> Self {
        Self { proxies: Arc::new(proxies), roots, socket: None, pinned: None }
    }

    /// The same client, which does not look `host` up but connects to one of these addresses. A caller that has
    /// checked them knows that a second lookup cannot lead elsewhere. A proxy still does its own lookup.
    #[must_use]
    pub fn pinned(&self, host: &str, addresses: Vec<SocketAddr>) -> Self {
        Self { pinned: Some((host.to_owned(), addresses)), ..self.clone() }
    }

    /// A client that sends every request to a Unix socket, whatever host its URL names.
    pub fn unix(socket: PathBuf) -> Self {
        Self { socket: Some(socket), ..Self::default() }
    }

    /// Sends a request and reads the whole response, whatever its status.
    pub async fn exchange(&self, request: Request, limits: Limits) -> Result<Response<Bytes>, Error> {
        self.exchange_reporting(request, limits, |_, _| {}).await
    }

    /// As [`exchange`](Self::exchange). As the body arrives, `report` gets the bytes so far, and the total if it is known.
    pub async fn exchange_reporting(
        &self,
        request: Request,
        limits: Limits,
        report: impl FnMut(usize, Option<usize>) + Send,
    ) -> Result<Response<Bytes>, Error> {
        let (head, body) = self.send_until(request, limits.deadline).await?.into_parts();
        Ok(Response::from_parts(head, read_body(body, limits, report).await?))
    }

    /// Sends a request and returns when the response's headers arrive. Only connecting is limited in
    /// time: the caller limits the rest.
    pub async fn stream(&self, request: Request, connect_timeout: Duration) -> Result<Response<Body>, Error> {
        self.send(request, Some(connect_timeout), &Arc::default()).await
    }

    /// Sends a request, and waits for the response's headers until a deadline. A timeout says whether the connection
    /// was open by then.
    pub(crate) async fn send_until(
        &self,
        request: Request,
        deadline: Instant,
    ) -> Result<Response<Body>, Error> {
        let connected = Arc::default();
        let sent = tokio::time::timeout_at(deadline, self.send(request, None, &connected)).await;
        // The attempt has been dropped by now, so a connection that is not open never will be.
        sent.unwrap_or_else(|_| Err(Error::Timeout { connected: connected.load(Ordering::SeqCst) }))
    }

    /// Sends a request over a new connection. It sets `connected` when the connection is ready, which is before the
    /// first byte of the request is written.
    async fn send(
        &self,
        request: Request,
        connect_timeout: Option<Duration>,
        connected: &Arc<AtomicBool>,
    ) -> Result<Response<Body>, Error> {
        let proxy = self.proxies.select(&request.url)?;
        let failed = |error| {
            let error = ConnectionError::new(error);
            if connected.load(Ordering::SeqCst) {
                return Error::Broken(error);
            }
            Error::Connect { proxy: proxy.map(ToString::to_string), source: error.into_io() }
        };
        let proxy_url = proxy.map(|proxy| &proxy.0);
        let client = self.single_use(&request.url, proxy_url, connect_timeout, connected).map_err(failed)?;
        let mut outgoing = reqwest::Request::new(request.method, without_private_parts(request.url));
        *outgoing.headers_mut() = request.headers;
        *outgoing.body_mut() = Some(request.body.into());
        let response: Response<reqwest::Body> = client.execute(outgoing).await.map_err(failed)?.into();
        Ok(response.map(|body| body.map_err(ConnectionError::new).boxed()))
    }

    /// A `reqwest` client for one request, so that `connected` is about that request alone. It costs
    /// a few allocations: the certificates are shared.
    fn single_use(
        &self,
        url: &Url,
        proxy: Option<&Url>,
        connect_timeout: Option<Duration>,
        connected: &Arc<AtomicBool>,
    ) -> reqwest::Result<reqwest::Client> {
        let uses_tls = [url].into_iter().chain(proxy).any(|url| url.scheme() == "https");
        let connected = Arc::clone(connected);
        let mut builder = reqwest::Client::builder()
            .user_agent(USER_AGENT)
            .tls_backend_preconfigured(if uses_tls { self.roots.config() } else { tls::unused_config() })
            .redirect(redirect::Policy::none())
            .retry(retry::never())
            .pool_max_idle_per_host(0)
            .no_proxy()
            .connector_layer(MapResponseLayer::new(move |connection| {
                connected.store(true, Ordering::SeqCst);
                connection
            }));
        if let Some(proxy) = proxy {
            builder = builder.proxy(reqwest::Proxy::all(proxy.clone())?);
        }
        if let Some(socket) = &self.socket {
            builder = builder.unix_socket(socket.clone());
        }
        if let Some((host, addresses)) = &self.pinned {
            builder = builder.resolve_to_addrs(host, addresses);
        }
        if let Some(timeout) = connect_timeout {
            builder = builder.connect_timeout(timeout);
        }
        builder.build()
    }
}

/// Reads a body to its end. One that announces more than the limit is not read at all.
pub(crate) async fn read_body(
    mut body: Body,
    limits: Limits,
    mut report: impl FnMut(usize, Option<usize>),
) -> Result<Bytes, Error> {
    let total = body.size_hint().exact().and_then(|total| usize::try_from(total).ok());
    let limit = limits.max_body;
    let read = async {
        let mut bytes = Vec::new();
        loop {
            let announced = usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX);
            if bytes.len().saturating_add(announced) > limit {
                return Err(Error::TooLarge { limit });
            }
            let Some(frame) = body.frame().await else { return Ok(bytes.into()) };
            if let Some(data) = frame?.data_ref() {
                bytes.extend_from_slice(data);
                report(bytes.len(), total);
            }
        }
    };
    tokio::time::timeout_at(limits.deadline, read).await.unwrap_or(Err(Error::Timeout { connected: true }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_are_read_only_for_https() {
        let url = |text| Url::parse(text).expect("a URL");
        for (target, proxy, expected) in [
            ("http://h/", None, false),
            ("http://h/", Some("http://p"), false),
            ("http://h/", Some("https://p"), true),
            ("https://h/", None, true),
        ] {
            let client = Client::default();
            client
                .single_use(&url(target), proxy.map(url).as_ref(), None, &Arc::default())
                .expect("a client");
            assert_eq!(client.roots.are_loaded(), expected, "{target} through {proxy:?}");
        }
    }
}
