//! The package URIs of Formwork's own schemas. They are names only: nothing is ever downloaded from them.

use pkl_project::{Client, DeclaredDependency, FetchError, PackageId, Project, Rewrite};
use std::sync::Arc;

/// The name of the built-in package.
pub const FORMAE: &str = "formae";
/// The host of Formwork's packages. RFC 2606 reserves `.invalid`, so it cannot be registered.
pub(crate) const HOST: &str = "formwork.invalid";
/// The host that the first release wrote. Anyone could register it.
const FORMER_HOST: &str = "formwork.dev";

/// The text with the former host replaced in every URI.
pub fn modernized(text: &str) -> String {
    text.replace(&format!("://{FORMER_HOST}/"), &format!("://{HOST}/"))
}

fn is_own_host(host: &str) -> bool {
    [HOST, FORMER_HOST].iter().any(|own| own.eq_ignore_ascii_case(host))
}

/// Whether a package's URI stands for an installed plugin, and so is never downloaded.
pub fn is_installed(uri: &str) -> bool {
    uri.strip_prefix("package://").and_then(|rest| rest.split('/').next()).is_some_and(is_own_host)
}

/// Whether a package is the schema of one of Formwork's plugins. A mirror provides `@formae`.
fn is_own_plugin(id: &PackageId) -> bool {
    is_own_host(id.authority()) && id.name() != FORMAE
}

/// The name of the plugin, if a dependency names the schema of one of Formwork's plugins by its URI.
pub(crate) fn unpublished(declared: &DeclaredDependency) -> Option<&str> {
    match declared {
        DeclaredDependency::Remote(uri) if is_own_plugin(&uri.id) => Some(uri.id.name()),
        _ => None,
    }
}

/// Whether a dependency is the schema of one of Formwork's plugins, as a copy or by its URI.
pub(crate) fn is_plugin_schema(declared: &DeclaredDependency) -> bool {
    match declared {
        DeclaredDependency::Remote(uri) => is_own_plugin(&uri.id),
        DeclaredDependency::Local(local) => {
            local.package.as_ref().and_then(|package| package.id().ok()).is_some_and(|id| is_own_plugin(&id))
        }
    }
}

/// Whether a project imports the schema of one of Formwork's plugins. Its lockfile may then have the other host.
pub(crate) fn imports_own_plugin(project: &Project) -> bool {
    project.dependencies.values().any(|declared| match declared {
        DeclaredDependency::Remote(_) => false,
        DeclaredDependency::Local(local) => is_plugin_schema(declared) || imports_own_plugin(local),
    })
}

/// A client that sends no request to either host.
pub(crate) struct NeverOwnHost(pub(crate) Arc<dyn Client>);

impl Client for NeverOwnHost {
    fn get(&self, url: &str, limit: u64) -> Result<Vec<u8>, FetchError> {
        self.get_rewriting(url, limit, &|_| None)
    }

    fn get_rewriting(&self, url: &str, limit: u64, rewrite: &Rewrite<'_>) -> Result<Vec<u8>, FetchError> {
        let host = url.split_once("://").and_then(|(_, rest)| rest.split(['/', ':', '?', '#']).next());
        if host.is_some_and(is_own_host) {
            let reason = "Formwork publishes no packages, so nothing is downloaded from this host. \
                          Run `formwork init --include PLUGIN` to copy a schema into the project.";
            return Err(FetchError::Failed { url: url.to_owned(), reason: reason.to_owned() });
        }
        self.0.get_rewriting(url, limit, rewrite)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers every request from memory.
    struct Echo;

    impl Client for Echo {
        fn get(&self, url: &str, _limit: u64) -> Result<Vec<u8>, FetchError> {
            Ok(url.into())
        }
    }

    #[test]
    fn nothing_is_downloaded_from_either_host() {
        let client = NeverOwnHost(Arc::new(Echo));
        for host in [HOST, FORMER_HOST, "Formwork.dev:443"] {
            assert!(client.get(&format!("https://{host}/pkl/local@0.1.0"), 100).is_err(), "{host}");
        }
        assert!(client.get("https://example.com/formwork.dev/a@1.0.0", 100).is_ok());
    }
}
