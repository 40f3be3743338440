//! A plugin's manifest: a module that amends `@formae/plugin-manifest.pkl`, or a plain one with the same properties.

use crate::error::InstallError;
use crate::installed::Installed;
use crate::pkl;
use formwork_core_model::HostSetting;
use formwork_forma::package;
use pkl_project::Version;
use serde::{Deserialize, Serialize};

/// A plugin's evaluated manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Manifest {
    /// The plugin's name.
    pub name: String,
    /// The kind of plugin.
    #[serde(rename = "type", default)]
    pub kind: PluginKind,
    /// Its version.
    pub version: String,
    /// The first segment of its resource types.
    pub namespace: Option<String>,
    /// Its licence.
    #[serde(default)]
    pub license: String,
    /// The oldest version of formae that it works with.
    #[serde(default)]
    pub min_formae_version: String,
    /// A one-line description.
    pub summary: Option<String>,
    /// A longer description.
    pub description: Option<String>,
    /// The category under which it is listed.
    pub category: Option<String>,
    /// The settings of its targets that name a part of the server's machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host_settings: Option<Vec<HostSetting>>,
    /// The property with which a target says that its server is a copy of another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clone_setting: Option<String>,
}

/// The purpose of a plugin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PluginKind {
    /// Manages resources.
    #[default]
    Resource,
    /// Controls access.
    Auth,
    /// Provides credentials through OpenID Connect.
    OidcCredential,
}

impl PluginKind {
    /// The manifest's spelling of [`Self::Resource`].
    pub(crate) const RESOURCE: &str = "resource";
}

impl Manifest {
    /// Reads an installed plugin's manifest.
    ///
    /// # Errors
    /// The manifest is missing or invalid, does not match its directory, or requires a newer formae.
    pub(crate) fn read(installed: &Installed) -> Result<Self, InstallError> {
        let path = installed.manifest();
        let manifest = pkl::manifest(&path).and_then(|manifest: Self| match manifest.namespace {
            None if manifest.kind == PluginKind::Resource => Err("`namespace` is missing".to_owned()),
            _ => Ok(manifest),
        });
        let manifest = manifest.map_err(|reason| InstallError::Manifest { path, reason })?;
        manifest.check_directory(installed)?;
        // Compare with the version of formae's Pkl package that Formwork implements. An unparsable minimum is ignored.
        let needed = Version::parse(&manifest.min_formae_version);
        let spoken = Version::parse(package::VERSION);
        if needed.zip(spoken).is_some_and(|(needed, spoken)| needed.precedence(&spoken).is_gt()) {
            let needed = manifest.min_formae_version;
            return Err(InstallError::TooNew { needed, spoken: package::VERSION });
        }
        Ok(manifest)
    }

    /// Checks that the manifest is in the directory of its name and version.
    pub(crate) fn check_directory(&self, installed: &Installed) -> Result<(), InstallError> {
        let pairs = [("name", &self.name, &installed.name), ("version", &self.version, &installed.version)];
        if let Some((what, declared, found)) =
            pairs.into_iter().find(|(_, declared, found)| declared != found)
        {
            return Err(InstallError::Misplaced { what, declared: declared.clone(), found: found.clone() });
        }
        Ok(())
    }
}
