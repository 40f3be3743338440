//! Opens connections to an API server: directly or through a proxy, and then with TLS.

use super::target::unusable;
use crate::failure::Failure;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_http::{Proxies, Url, with_causes};
use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, TryFutureExt as _};
use hyper::Uri;
use hyper::header::HeaderValue;
use hyper_rustls::{FixedServerNameResolver, HttpsConnector, HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connect, HttpConnector};
use hyper_util::rt::{TokioExecutor, TokioIo};
use kube::Config;
use kube::client::Body;
use percent_encoding::percent_decode_str;
use std::io;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;
use tower::{BoxError, Service as _, service_fn};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const SOCKS_PORT: u16 = 1080;

/// A connection to a server. It is encrypted only if its proxy uses TLS.
type Stream = MaybeHttpsStream<TokioIo<TcpStream>>;

/// An HTTP client for a cluster, which sends no token.
pub(super) fn client(
    config: &Config,
    tls: ClientConfig,
) -> Result<Client<impl Connect + Clone + Send + Sync + 'static + use<>, Body>, Failure> {
    let connector = Connector::through(proxy(config, |name| std::env::var(name).ok())?.as_ref(), &tls)?;
    let mut builder = HttpsConnectorBuilder::new().with_tls_config(tls).https_or_http();
    if let Some(name) = &config.tls_server_name {
        let name = ServerName::try_from(name.clone())
            .map_err(|_| unusable("`tls-server-name` is not a host name"))?;
        builder = builder.with_server_name_resolver(FixedServerNameResolver::new(name));
    }
    let secure = builder.enable_http1().wrap_connector(service_fn(move |to: Uri| connector.clone().open(to)));
    let limited = service_fn(move |to: Uri| within_limit(secure.clone().call(to)));
    Ok(Client::builder(TokioExecutor::new()).build(limited))
}

/// Limits the opening of a connection to [`CONNECT_TIMEOUT`].
fn within_limit<T: 'static>(
    opening: BoxFuture<'static, Result<T, BoxError>>,
) -> BoxFuture<'static, Result<T, BoxError>> {
    let late = || BoxError::from(io::Error::from(io::ErrorKind::TimedOut));
    tokio::time::timeout(CONNECT_TIMEOUT, opening).map(move |opened| opened.map_err(|_| late())?).boxed()
}

/// The proxy for a cluster: its `proxy-url`, or else that of the environment. Like kubectl, it uses the latter for no
/// loopback address, and ignores `ALL_PROXY`.
fn proxy(config: &Config, variable: impl Fn(&str) -> Option<String>) -> Result<Option<Url>, Failure> {
    let proxies = match &config.proxy_url {
        Some(own) => Proxies::fixed(&own.to_string(), &[]).map_err(|_| {
            unusable("`proxy-url` must be an `http:`, `https:` or `socks5:` URL without a path")
        })?,
        None => Proxies::from_variables(|name| {
            if name.eq_ignore_ascii_case("all_proxy") { None } else { variable(name) }
        })
        .except_loopback(),
    };
    let server = Url::parse(&config.cluster_url.to_string())
        .map_err(|_| unusable("the cluster's `server` is not a URL"))?;
    proxies.url_for(&server).map_err(|error| unusable(error.to_string()))
}

/// How connections are opened. A proxy comes with its address, for messages.
#[derive(Clone)]
enum Connector {
    Direct(HttpConnector),
    Tunnel(Box<Tunnel<HttpsConnector<HttpConnector>>>, String),
    Socks(Box<SocksV5<HttpConnector>>, String),
}

impl Connector {
    /// The connector for a proxy: SOCKS 5 or an HTTP tunnel, by its scheme. Without a proxy it connects directly.
    fn through(proxy: Option<&Url>, tls: &ClientConfig) -> Result<Self, Failure> {
        let mut tcp = HttpConnector::new();
        // This connector only opens TCP connections, so it must accept `https:` URLs too.
        tcp.enforce_http(false);
        let Some(proxy) = proxy else { return Ok(Self::Direct(tcp)) };
        let port = proxy.port_or_known_default().unwrap_or(SOCKS_PORT);
        let address = format!("{}:{port}", proxy.host_str().unwrap_or_default());
        let uri: Uri = format!("{}://{address}", proxy.scheme())
            .parse()
            .map_err(|_| unusable("the proxy is not a URL"))?;
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let login = (!proxy.username().is_empty())
            .then(|| (decoded(proxy.username()), decoded(proxy.password().unwrap_or_default())));
        if proxy.scheme().starts_with("socks5") {
            let mut socks = SocksV5::new(uri, tcp);
            if let Some((user, password)) = login {
                socks = socks.with_auth(user, password);
            }
            return Ok(Self::Socks(Box::new(socks), address));
        }
        // Any other proxy is asked for a tunnel with `CONNECT`, over TLS if its own URL is `https:`.
        let mut tunnel = Tunnel::new(uri, HttpsConnector::from((tcp, tls.clone())));
        let basic =
            login.map(|(user, password)| format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))));
        if let Some(header) = basic.and_then(|value| HeaderValue::try_from(value).ok()) {
            tunnel = tunnel.with_auth(header);
        }
        Ok(Self::Tunnel(Box::new(tunnel), address))
    }

    /// Opens a connection. None of these connectors is ever busy, so each can be called without a readiness check.
    fn open(self, to: Uri) -> BoxFuture<'static, io::Result<Stream>> {
        match self {
            Self::Direct(mut tcp) => tcp.call(to).map_ok(Stream::Http).map_err(io::Error::other).boxed(),
            Self::Tunnel(mut tunnel, at) => {
                tunnel.call(to).map_err(move |error| proxy_failed(&at, &error)).boxed()
            }
            Self::Socks(mut socks, at) => {
                socks.call(to).map_ok(Stream::Http).map_err(move |error| proxy_failed(&at, &error)).boxed()
            }
        }
    }
}

fn proxy_failed(address: &str, error: &(dyn std::error::Error + 'static)) -> io::Error {
    io::Error::other(format!("the proxy at {address} failed: {}", with_causes(error)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_proxy_is_chosen_as_kubectl_chooses_it() {
        let variables =
            [("HTTPS_PROXY", "corporate:3128"), ("NO_PROXY", "10.0.0.0/8,.lan"), ("ALL_PROXY", "all:1")];
        for (server, own, expected) in [
            ("https://far.invalid", None, Some("http://corporate:3128/")),
            ("https://10.1.2.3:6443", None, None),
            ("https://near.lan", None, None),
            ("https://127.0.0.1:6443", None, None),
            ("http://far.invalid", None, None),
            ("https://127.0.0.1:6443", Some("socks5://bastion:1080"), Some("socks5://bastion:1080/")),
        ] {
            let mut config = Config::new(Uri::from_static(server));
            config.proxy_url = own.map(Uri::from_static);
            let chosen = proxy(&config, |name| {
                variables.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_owned())
            });
            assert_eq!(chosen.expect("valid").as_ref().map(Url::as_str), expected, "{server}");
        }
    }
}
