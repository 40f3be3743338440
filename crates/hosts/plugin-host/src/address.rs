//! The address by which a project depends on a plugin's schema package.

/// The host of addresses that stand for the installed plugin of their name.
const INSTALLED: &str = "formwork.invalid";
/// The host of the catalogue of formae, the tool whose plugins' schemas Formwork reads. It publishes each schema under
/// the version of its plugin.
const HUB: &str = "hub.platform.engineering";
/// The domains that RFC 2606 reserves. Nothing can be published below them.
const RESERVED: [&str; 7] =
    ["localhost", "invalid", "test", "example", "example.com", "example.net", "example.org"];

/// Turns the package address that a schema's `PklProject` declares into one that can be resolved. An address in the
/// catalogue gets the plugin's version, and a placeholder on a reserved domain is redirected to the installed plugin.
pub(crate) fn resolvable(declared: &str, plugin: &str, version: &str) -> String {
    let host = declared.trim_start_matches("package://").split('/').next().unwrap_or_default();
    let is_below =
        |domain: &&str| host.strip_suffix(*domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    match declared.rsplit_once('@') {
        // A checkout lacks the file from which a release takes its schema's version.
        Some((base, _)) if host == HUB => format!("{base}@{version}"),
        Some((_, own)) if host != INSTALLED && RESERVED.iter().any(is_below) => {
            format!("package://{INSTALLED}/pkl/{plugin}@{own}")
        }
        _ => declared.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_placeholder_is_replaced() {
        let installed = "package://formwork.invalid/pkl/files@0.1.0";
        for (declared, address) in [
            ("package://localhost/sftp@0.1.0", installed),
            ("package://pkl.example.com/a/b@0.1.0", installed),
            ("package://hub.platform.engineering/a@0.999.0", "package://hub.platform.engineering/a@2.0.0"),
        ] {
            assert_eq!(resolvable(declared, "files", "2.0.0"), address);
        }
        for declared in ["package://localhost:8443/a@0.1.0", "package://anexample.com/a@0.1.0", installed] {
            assert_eq!(resolvable(declared, "files", "2.0.0"), declared);
        }
    }
}
