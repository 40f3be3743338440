//! The address at which a browser reaches the server. Cookies and the check of `Origin` depend on it.

use crate::failure::ApiFailure;
use crate::options::ServerOptions;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};
use formwork_control::PublicUrl;
use formwork_core_model::ErrorCode;
use std::net::IpAddr;

/// The configured public URL.
pub(crate) fn public(options: &ServerOptions) -> Option<&PublicUrl> {
    options.sign_on.as_ref().map(|party| party.public_url())
}

/// The site of a request: the public URL, whatever the request says. Without one, it is the request's `Host`.
///
/// Anyone can point a name of their own at this server, and so make their page its origin (DNS rebinding). A name therefore
/// counts only over TLS, where the browser has checked it against the certificate.
///
/// # Errors
/// The server has no TCP address, or the host does not count.
pub(crate) fn public_url(options: &ServerOptions, headers: &HeaderMap) -> Result<PublicUrl, ApiFailure> {
    if let Some(site) = public(options) {
        return Ok(site.clone());
    }
    let listening = options.listening.ok_or_else(not_listening)?;
    let mut hosts = headers.get_all(header::HOST).iter();
    // A request with several `Host` headers has none that counts.
    let first = hosts.next();
    let host = if hosts.next().is_none() { first } else { None };
    let host = host.and_then(|host| Authority::try_from(host.as_bytes()).ok());
    let host = host.filter(|host| listening.is_tls || cannot_be_rebound(host.host()));
    host.and_then(|host| PublicUrl::parse(&format!("{}://{host}", listening.scheme()))).ok_or_else(|| {
        let message = "Without TLS, the console works only at an IP address or at `localhost`. To use a name, start \
                       the server with `FORMWORK_PUBLIC_URL`.";
        ApiFailure::new(ErrorCode::Forbidden, message)
    })
}

/// Whether a host is `localhost` or an IP address, which DNS rebinding cannot redirect.
fn cannot_be_rebound(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// The error for a server that has no TCP address for a browser to open.
pub(crate) fn not_listening() -> ApiFailure {
    ApiFailure::validation(
        "The server listens only on its Unix socket, which a browser cannot open. Run `formwork server stop` and then \
         `formwork console`, or start the agent with `--listen`.",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Listening;

    fn listening(address: &str, is_tls: bool) -> Listening {
        Listening { address: address.parse().expect("an address"), is_tls }
    }

    #[test]
    fn a_name_counts_only_over_tls() {
        let origin = |host: &str, is_tls| {
            let listening = Some(listening("127.0.0.1:5047", is_tls));
            let headers = HeaderMap::from_iter([(header::HOST, host.parse().expect("a header"))]);
            let site = public_url(&ServerOptions { listening, ..ServerOptions::default() }, &headers);
            site.ok().map(|site| site.origin().to_owned())
        };
        for host in ["127.0.0.1:5047", "localhost:8000", "[::1]:5047", "192.0.2.1"] {
            assert_eq!(origin(host, false), Some(format!("http://{host}")));
        }
        for host in
            ["a.example:5047", "localhost.a.example", "127.0.0.1.a.example", "a@localhost", "localhost/a", ""]
        {
            assert_eq!(origin(host, false), None, "{host}");
        }
        assert_eq!(origin("a.example:443", true).as_deref(), Some("https://a.example"));
    }

    #[test]
    fn a_server_on_all_addresses_is_opened_on_loopback() {
        assert_eq!(listening("0.0.0.0:1", false).local_url(), "http://127.0.0.1:1");
        assert_eq!(listening("[::]:1", true).local_url(), "https://[::1]:1");
    }
}
