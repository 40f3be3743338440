//! Choosing the proxy for a URL.

use ipnet::IpNet;
use reqwest::Url;
use std::fmt;
use std::net::IpAddr;

/// The proxies for `http:` and `https:` URLs, and the hosts that are reached directly. The default is none.
#[derive(Clone, Debug, Default)]
pub struct Proxies {
    // An invalid variable fails only the requests that would use it. It never lets them go direct.
    http: Option<Result<Proxy, ProxyError>>,
    https: Option<Result<Proxy, ProxyError>>,
    exclusions: Vec<Exclusion>,
}

/// An invalid proxy setting. No variant shows a password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProxyError {
    /// An environment variable does not hold the URL of a proxy.
    #[error("`{0}` is not a valid proxy URL. Set it to `http://HOST:PORT`, or add the server to `NO_PROXY`.")]
    Variable(&'static str),
    /// The address is not the URL of a proxy.
    #[error("Invalid proxy address `{0}`: write `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`.")]
    Address(String),
    /// An exclusion is not a host.
    #[error("Invalid proxy exclusion `{0}`: it must be a host, an address or a range of addresses.")]
    Exclusion(String),
}

impl Proxies {
    /// The proxies in `http_proxy`, `https_proxy` and `all_proxy`, except for the hosts in `no_proxy`.
    ///
    /// `variable` looks up an environment variable. Each name may also be in upper case; lower case
    /// wins, as in curl. An empty variable counts as unset.
    pub fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let first = |names: &[&'static str]| {
            names
                .iter()
                .find_map(|name| Some((*name, variable(name).filter(|value| !value.trim().is_empty())?)))
        };
        let proxy = |lower, upper| {
            let (name, value) = first(&[lower, upper, "all_proxy", "ALL_PROXY"])?;
            let scheme = if value.contains("://") { "" } else { "http://" };
            Some(Proxy::parse(&format!("{scheme}{}", value.trim())).ok_or(ProxyError::Variable(name)))
        };
        let hosts = first(&["no_proxy", "NO_PROXY"]).map_or_default(|(_, hosts)| hosts);
        let http = proxy("http_proxy", "HTTP_PROXY");
        let https = proxy("https_proxy", "HTTPS_PROXY");
        Self { http, https, exclusions: Vec::new() }.except(hosts.split([',', ' ']))
    }

    /// One proxy for all URLs, except for the hosts in `exclusions`.
    pub fn fixed(address: &str, exclusions: &[String]) -> Result<Self, ProxyError> {
        let proxy = Proxy::parse(address).ok_or_else(|| ProxyError::Address(mask_login(address)))?;
        let exclusion =
            |text: &String| Exclusion::parse(text).ok_or_else(|| ProxyError::Exclusion(text.clone()));
        let exclusions = exclusions.iter().map(exclusion).collect::<Result<_, _>>()?;
        Ok(Self { http: Some(Ok(proxy.clone())), https: Some(Ok(proxy)), exclusions })
    }

    /// Reaches these hosts directly too. Entries that are not understood are skipped, because
    /// `no_proxy` is shared with programs that have other dialects.
    #[must_use]
    pub fn except<'a>(mut self, hosts: impl IntoIterator<Item = &'a str>) -> Self {
        self.exclusions.extend(hosts.into_iter().filter_map(Exclusion::parse));
        self
    }

    /// Reaches this machine directly too. A proxy would take `localhost` to mean itself.
    #[must_use]
    pub fn except_loopback(self) -> Self {
        self.except(["localhost", "127.0.0.0/8", "::1", "0.0.0.0", "::"])
    }

    /// The proxy for a URL, with its login if it has one, for a caller that makes its own connections.
    pub fn url_for(&self, url: &Url) -> Result<Option<Url>, ProxyError> {
        Ok(self.select(url)?.map(|proxy| proxy.0.clone()))
    }

    /// The proxy for a URL. `None` means a direct connection.
    pub(crate) fn select(&self, url: &Url) -> Result<Option<&Proxy>, ProxyError> {
        if self.exclusions.iter().any(|exclusion| exclusion.matches(url)) {
            return Ok(None);
        }
        let proxy = if url.scheme() == "https" { &self.https } else { &self.http };
        proxy.as_ref().map(|proxy| proxy.as_ref().map_err(Clone::clone)).transpose()
    }
}

/// A proxy's URL. It may hold a login, which neither `Display` nor `Debug` shows.
#[derive(Clone)]
pub(crate) struct Proxy(pub(crate) Url);

impl Proxy {
    fn parse(address: &str) -> Option<Self> {
        let url = Url::parse(address).ok()?;
        let is_proxy = matches!(url.scheme(), "http" | "https" | "socks5" | "socks5h")
            && url.has_host()
            && matches!(url.path(), "" | "/")
            && url.query().is_none()
            && url.fragment().is_none()
            // `reqwest` silently connects directly if it cannot read the URL as a `Uri`.
            && url.as_str().parse::<hyper::Uri>().is_ok();
        is_proxy.then_some(Self(url))
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}://{}", self.0.scheme(), self.0.host_str().unwrap_or_default())?;
        self.0.port().map_or(Ok(()), |port| write!(formatter, ":{port}"))
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// Replaces everything before the `@` of an address, so that an error shows no password.
fn mask_login(address: &str) -> String {
    address.rsplit_once('@').map_or_else(|| address.to_owned(), |(_, host)| format!("…@{host}"))
}

/// Hosts that are reached directly; with a port, only at that port.
#[derive(Clone, Debug)]
enum Exclusion {
    Everything,
    Range(IpNet),
    Address(IpAddr, Option<u16>),
    /// A domain and its subdomains.
    Domain(String, Option<u16>),
}

impl Exclusion {
    fn parse(text: &str) -> Option<Self> {
        if text == "*" {
            return Some(Self::Everything);
        }
        if let Ok(range) = text.parse() {
            return Some(Self::Range(range));
        }
        if let Some(address) = ip_address(text) {
            return Some(Self::Address(address, None));
        }
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) => (host, Some(port.parse().ok()?)),
            None => (text, None),
        };
        if let Some(address) = ip_address(host) {
            return Some(Self::Address(address, port));
        }
        let domain = host.trim_start_matches("*.").trim_matches('.').to_ascii_lowercase();
        (!domain.is_empty() && !domain.contains(['/', ' ', ':'])).then_some(Self::Domain(domain, port))
    }

    fn matches(&self, url: &Url) -> bool {
        let host = url.host_str().unwrap_or_default().trim_end_matches('.');
        let at = |port: Option<u16>| port.is_none() || port == url.port_or_known_default();
        match self {
            Self::Everything => true,
            Self::Range(range) => ip_address(host).is_some_and(|address| range.contains(&address)),
            Self::Address(address, port) => ip_address(host) == Some(*address) && at(*port),
            Self::Domain(domain, port) => {
                let subdomain = host.strip_suffix(domain.as_str());
                subdomain.is_some_and(|rest| rest.is_empty() || rest.ends_with('.')) && at(*port)
            }
        }
    }
}

fn ip_address(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok().map(|address: IpAddr| address.to_canonical())
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test fails by panicking")]
mod tests {
    use super::*;

    fn variables(pairs: &[(&str, &str)]) -> Proxies {
        Proxies::from_variables(|name| pairs.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_owned()))
    }

    fn route(proxies: &Proxies, url: &str) -> String {
        match proxies.select(&Url::parse(url).unwrap()) {
            Ok(proxy) => proxy.map_or_else(|| "direct".to_owned(), ToString::to_string),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn the_variable_of_the_scheme_wins_over_all_proxy_and_lower_case_over_upper() {
        for (pairs, http, https) in [
            (&[][..], "direct", "direct"),
            (&[("HTTP_PROXY", "http://a:1")], "http://a:1", "direct"),
            (&[("https_proxy", "a:1")], "direct", "http://a:1"),
            (&[("ALL_PROXY", "socks5h://a:1"), ("HTTPS_PROXY", "https://b")], "socks5h://a:1", "https://b"),
            (
                &[("HTTP_PROXY", "a:1"), ("http_proxy", "b:2"), ("all_proxy", "c:3")],
                "http://b:2",
                "http://c:3",
            ),
            (&[("http_proxy", ""), ("HTTP_PROXY", "a:1")], "http://a:1", "direct"),
        ] {
            let proxies = variables(pairs);
            assert_eq!(
                [route(&proxies, "http://h/"), route(&proxies, "https://h/")],
                [http, https],
                "{pairs:?}"
            );
        }
    }

    #[test]
    fn excluded_hosts_are_reached_directly() {
        let hosts = "Example.com, 10.0.0.0/8,a.b:81,::1,*.corp,.lan,not/a/host,";
        let proxies = variables(&[("all_proxy", "p:1"), ("NO_PROXY", hosts)]);
        for url in ["example.com", "foo.example.com:1", "10.1.2.3", "a.b:81", "[::1]:9", "x.corp", "x.lan."] {
            assert_eq!(route(&proxies, &format!("http://{url}/")), "direct", "{url}");
        }
        for url in ["fooexample.com", "11.1.2.3", "a.b", "localhost"] {
            assert_eq!(route(&proxies, &format!("http://{url}/")), "http://p:1", "{url}");
        }
        assert_eq!(route(&variables(&[("all_proxy", "p:1"), ("no_proxy", "*")]), "https://h/"), "direct");
    }

    #[test]
    fn every_spelling_of_this_machine_can_be_excluded() {
        let proxies = variables(&[("all_proxy", "p:1")]).except_loopback();
        for host in
            ["localhost", "LOCALHOST.", "a.localhost", "127.8.0.1", "[::1]", "[::ffff:127.0.0.1]", "0.0.0.0"]
        {
            assert_eq!(route(&proxies, &format!("http://{host}:5047/")), "direct", "{host}");
        }
        assert_eq!(route(&proxies, "http://localhost.example/"), "http://p:1");
    }

    #[test]
    fn an_invalid_variable_fails_only_the_requests_that_would_use_it() {
        let proxies = variables(&[("HTTPS_PROXY", "ftp://ada:hunter2@p"), ("no_proxy", "near")]);
        assert_eq!(
            route(&proxies, "https://far/"),
            "`HTTPS_PROXY` is not a valid proxy URL. Set it to `http://HOST:PORT`, or add the server to `NO_PROXY`."
        );
        assert_eq!([route(&proxies, "https://near/"), route(&proxies, "http://far/")], ["direct", "direct"]);
    }

    #[test]
    fn an_invalid_address_or_exclusion_is_rejected() {
        for address in ["ftp://p", "p:80", "http://p/path", "http://p?q", "http://p{1}"] {
            assert_eq!(Proxies::fixed(address, &[]).unwrap_err(), ProxyError::Address(address.to_owned()));
        }
        assert!(matches!(Proxies::fixed("http://p", &["a/b".to_owned()]), Err(ProxyError::Exclusion(_))));
    }

    #[test]
    fn a_password_is_never_shown() {
        let valid = Proxies::fixed("http://ada:hunter2@p:1", &[]).unwrap();
        let invalid = Proxies::fixed("ftp://ada:hunter2@p", &[]).unwrap_err();
        let shown = format!("{valid:?} {} {invalid} {invalid:?}", route(&valid, "http://h/"));
        assert!(!shown.contains("hunter2"), "{shown}");
    }
}
