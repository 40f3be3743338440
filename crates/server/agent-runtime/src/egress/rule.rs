//! Which addresses a deployed resource may reach. No I/O.

use ipnet::IpNet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::LazyLock;

/// The ranges of IANA's special-purpose registries that are not globally reachable, and multicast. Of IPv6 only
/// `2000::/3` is considered at all.
static NOT_PUBLIC: LazyLock<Vec<IpNet>> = LazyLock::new(|| {
    "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 \
     192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3 \
     2001::/23 2001:db8::/32 2002::/16 3fff::/20"
        .split_whitespace()
        .map(|range| range.parse().expect("the list holds only ranges"))
        .collect()
});

/// The operator's exceptions.
#[derive(Debug, Default)]
pub(super) struct AllowList {
    /// Host names or `*.suffix`, each on one port or on all.
    names: Vec<(String, Option<u16>)>,
    ranges: Vec<(IpNet, Option<u16>)>,
}

impl AllowList {
    /// Reads a comma-separated list of `host`, `host:port`, `*.suffix` and CIDR ranges.
    pub(super) fn parse(list: &str) -> Self {
        let mut rule = Self::default();
        for entry in list.split([',', ' ']).map(str::trim).filter(|entry| !entry.is_empty()) {
            if let Ok(range) = entry.parse::<IpNet>() {
                rule.ranges.push((range, None));
            } else if let Ok(address) = entry.parse::<SocketAddr>() {
                rule.ranges.push((address.ip().into(), Some(address.port())));
            } else if let Ok(address) = entry.trim_matches(['[', ']']).parse::<IpAddr>() {
                rule.ranges.push((address.into(), None));
            } else if let Some(name) = name_of(entry) {
                rule.names.push(name);
            } else {
                tracing::warn!(entry, "{} has an entry that is not a host or range", super::ALLOWED_HOSTS);
            }
        }
        rule
    }

    /// Whether the operator allowed a host by name, whatever it resolves to.
    pub(super) fn names(&self, host: &str, port: u16) -> bool {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        self.names
            .iter()
            .filter(|(_, only)| only.is_none_or(|only| only == port))
            .any(|(name, _)| name.strip_prefix('*').map_or(host == *name, |suffix| host.ends_with(suffix)))
    }

    /// Whether an address is public or allowed.
    pub(super) fn allows(&self, address: SocketAddr) -> bool {
        let ip = address.ip().to_canonical();
        let listed = |(range, only): &(IpNet, Option<u16>)| {
            range.contains(&ip) && only.is_none_or(|only| only == address.port())
        };
        is_public(ip) || self.ranges.iter().any(listed)
    }
}

/// Parses `host`, `*.suffix` or either with `:port` into a lower-case name and its port. `None` if it is malformed.
fn name_of(entry: &str) -> Option<(String, Option<u16>)> {
    let (name, port) = match entry.split_once(':') {
        Some((name, port)) => (name, Some(port.parse().ok()?)),
        None => (entry, None),
    };
    let name = name.trim_end_matches('.');
    let plain = name.strip_prefix("*.").unwrap_or(name);
    let is_name =
        !plain.is_empty() && plain.bytes().all(|c| c.is_ascii_alphanumeric() || b"-_.".contains(&c));
    is_name.then(|| (name.to_ascii_lowercase(), port))
}

/// Whether an address is globally reachable unicast.
fn is_public(address: IpAddr) -> bool {
    if let IpAddr::V6(address) = address {
        // NAT64 leads to the IPv4 address in the last four bytes.
        if let [0x64, 0xff9b, 0, 0, 0, 0, high, low] = address.segments() {
            return is_public(Ipv4Addr::from((u32::from(high) << 16) | u32::from(low)).into());
        }
        // Only `2000::/3` is global unicast.
        if address.segments()[0] & 0xe000 != 0x2000 {
            return false;
        }
    }
    !NOT_PUBLIC.iter().any(|range| range.contains(&address))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(list: &str, address: &str, port: u16) -> bool {
        AllowList::parse(list).allows((address.parse::<IpAddr>().expect("an address"), port).into())
    }

    #[test]
    fn only_public_addresses_are_allowed_by_default() {
        let private = "0.0.0.0 127.0.0.1 127.9.9.9 10.1.2.3 172.16.0.1 172.31.255.255 192.168.1.1 169.254.0.9 \
            100.64.0.1 224.0.0.1 255.255.255.255 :: ::1 fe80::1 fd00::1 ff02::1 ::ffff:127.0.0.1 ::10.0.0.1 \
            64:ff9b::10.0.0.1 2002:7f00:1:: 2001:db8::1";
        for address in private.split_whitespace() {
            assert!(!allows("", address, 80), "{address}");
        }
        for address in
            ["1.2.3.4", "172.32.0.1", "100.128.0.1", "2606:4700::1", "::ffff:1.2.3.4", "64:ff9b::1.2.3.4"]
        {
            assert!(allows("", address, 80), "{address}");
        }
    }

    #[test]
    fn an_exception_covers_its_range_and_port_only() {
        let list = "10.0.0.0/24, 127.0.0.1:8080,[::1]:9,192.168.0.7";
        for (address, port, expected) in [
            ("10.0.0.9", 1, true),
            ("10.0.1.9", 1, false),
            ("127.0.0.1", 8080, true),
            ("::ffff:127.0.0.1", 8080, true),
            ("127.0.0.1", 8081, false),
            ("::1", 9, true),
            ("::1", 10, false),
            ("192.168.0.7", 443, true),
        ] {
            assert_eq!(allows(list, address, port), expected, "{address}:{port}");
        }
    }

    #[test]
    fn a_name_matches_whole_or_by_a_suffix_after_a_dot() {
        let rule = AllowList::parse("Tools.internal,db:5432,*.svc.local,*,http://x,y:port");
        for (host, port, expected) in [
            ("tools.internal.", 80, true),
            ("mytools.internal", 80, false),
            ("db", 5432, true),
            ("db", 80, false),
            ("a.b.svc.local", 80, true),
            ("svc.local", 80, false),
            ("evilsvc.local", 80, false),
            ("x", 80, false),
            ("y", 80, false),
        ] {
            assert_eq!(rule.names(host, port), expected, "{host}:{port}");
        }
    }
}
