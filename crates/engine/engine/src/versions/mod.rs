//! Chooses among the installed versions of a provider.
//!
//! A request brings the versions of its project's lock file, and a stack records those that it was last applied with.
//! `choice` holds the result as a value of the task, and `stacks` reads the records.
//!
//! **Architecture invariant:** a call about a row uses the versions of that row's stack. Those are the request's only if
//! the request has [adopted](Versions::adopt) the stack.

mod choice;
mod stacks;

pub use choice::{SavedVersions, VersionChoice};
pub use stacks::{StackVersions, Versions};

use formwork_core_model::TypeName;
use formwork_plugin::ResourcePlugin;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Versions of providers, by the names of their plugins.
pub type ProviderVersions = BTreeMap<String, String>;

/// A provider with its installed versions.
#[derive(Clone)]
pub struct Provider {
    /// The name of its plugin.
    pub name: String,
    /// The namespace of its types.
    pub namespace: String,
    /// Its address, as the command that installs it takes it.
    pub address: String,
    /// Its versions. The first is used unless another is chosen.
    pub versions: Vec<ProviderVersion>,
    /// Finds the version that wrote some private bytes, given the provider's address. They may be those of a group. It is
    /// empty if they have a state of the provider, and do not say.
    pub written_by: fn(&[u8], &str) -> Option<String>,
    /// The writer of those that do not say: the version that an earlier release, which ran only one, has installed.
    pub presumed_writer: Option<String>,
}

/// One installed version of a provider.
#[derive(Clone)]
pub struct ProviderVersion {
    /// The version.
    pub version: String,
    /// The plugin that runs it.
    pub plugin: Arc<dyn ResourcePlugin>,
}

impl Provider {
    /// Whether a type is in its namespace.
    pub fn serves(&self, type_name: &TypeName) -> bool {
        let parts = type_name.as_str().split_once("::");
        parts.is_some_and(|(namespace, _)| namespace.eq_ignore_ascii_case(&self.namespace))
    }

    /// The plugin of a version, if that is installed.
    pub fn plugin(&self, version: &str) -> Option<&Arc<dyn ResourcePlugin>> {
        self.versions.iter().find(|installed| installed.version == version).map(|installed| &installed.plugin)
    }

    /// The version that this task uses, which may not be installed.
    pub fn chosen_version(&self) -> String {
        VersionChoice::version_of(&self.name).unwrap_or_else(|| self.default_version())
    }

    /// The version that wrote some private bytes, if they have a state of it.
    fn writer_of(&self, private: &[u8]) -> Option<String> {
        let version = (self.written_by)(private, &self.address)?;
        if version.is_empty() { self.presumed_writer.clone() } else { Some(version) }
    }

    fn default_version(&self) -> String {
        self.versions.first().map_or_default(|installed| installed.version.clone())
    }

    /// The installed version that is closest to one and not older. Without such a version, that one itself.
    fn closest_to(&self, version: &str) -> String {
        if self.plugin(version).is_some() {
            return version.to_owned();
        }
        let installed = self.versions.iter().map(|installed| installed.version.as_str());
        let newer = installed.filter(|installed| is_older(version, installed));
        newer
            .reduce(|left, right| if is_older(right, left) { right } else { left })
            .unwrap_or(version)
            .to_owned()
    }

    /// The sentences that say that a version is not installed, and how to install it.
    pub fn not_installed(&self, version: &str) -> String {
        let Self { name, address, .. } = self;
        let installed: Vec<&str> = self.versions.iter().map(|installed| installed.version.as_str()).collect();
        format!(
            "Version {version} of the provider {address} is not installed, only {}. Run `formwork provider add \
             {address}@{version} --as {name}` outside a project. With a server, run it there and restart the server.",
            installed.join(", ")
        )
    }
}

/// Whether one version precedes another. A text that is not a version precedes none.
pub fn is_older(version: &str, other: &str) -> bool {
    match (semver::Version::parse(version), semver::Version::parse(other)) {
        (Ok(version), Ok(other)) => version.cmp_precedence(&other).is_lt(),
        _ => false,
    }
}

/// Gives a provider a version, unless it has a newer one.
fn raise(versions: &mut ProviderVersions, name: &str, version: &str) {
    if versions.get(name).is_none_or(|known| is_older(known, version)) {
        versions.insert(name.to_owned(), version.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_compare_as_numbers_and_a_pre_release_comes_first() {
        assert!(is_older("3.9.0", "3.10.0") && is_older("4.0.0-beta.1", "4.0.0"));
        assert!(!is_older("3.9.0", "3.9.0") && !is_older("3.9.0+a", "3.9.0+b") && !is_older("", "1.0.0"));
    }
}
