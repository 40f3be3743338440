//! Selects the schema modules that an extract reads, and the API version for each target.

use super::resolve::manifest_of;
use super::{Narrowing, SchemaManifest, VersionError, VersionedTarget, Versions, resolve, target_version};
use formwork_core_model::{Expr, TargetName};
use serde_json::json;
use std::collections::BTreeMap;

/// The namespace and the configuration of each target.
pub type Configs = BTreeMap<TargetName, (String, Expr)>;

/// The source of the schema packages in an extracted project.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SchemaLocation {
    /// From the plugins that are installed, each narrowed to one version.
    #[default]
    Local,
    /// From their published location. These are not narrowed to a version: only local packages are.
    Remote,
}

/// The versions of one extract.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dispatch {
    namespaces: Versions,
    targets: BTreeMap<TargetName, String>,
}

impl Dispatch {
    /// Selects the versions for resources on these targets. `manifests` has the versioned packages, by namespace.
    ///
    /// # Errors
    /// A target sets a version that its package lacks, or two targets set different versions of a local package.
    pub fn from_configs(
        configs: &Configs,
        manifests: &BTreeMap<String, SchemaManifest>,
        location: SchemaLocation,
    ) -> Result<Self, VersionError> {
        let versioned_targets: Vec<VersionedTarget<'_>> = configs
            .iter()
            .map(|(target, (namespace, config))| VersionedTarget { target, namespace, config })
            .collect();
        let mut namespaces = match location {
            SchemaLocation::Local => resolve(&versioned_targets, manifests)?,
            SchemaLocation::Remote => Versions::new(),
        };
        let mut targets = BTreeMap::new();
        for versioned_target in &versioned_targets {
            let Some((_, used_version)) = target_version(versioned_target, manifests)? else { continue };
            // A target without a version conflicts with no other, but still needs the modules of the default.
            namespaces.retain(|name, version| {
                *version == used_version || !name.eq_ignore_ascii_case(versioned_target.namespace)
            });
            targets.insert(versioned_target.target.clone(), used_version);
        }
        Ok(Self { namespaces, targets })
    }

    /// No version at all: every module is read, and any class may be used.
    pub fn unversioned() -> Self {
        Self { namespaces: Versions::new(), targets: BTreeMap::new() }
    }

    /// The configurations, where each version that only a project's own package has is replaced by the nearest one of
    /// the installed package. `is_extensible` says whether projects can have such versions of a namespace.
    pub fn with_nearest_versions(
        configs: &Configs,
        manifests: &BTreeMap<String, SchemaManifest>,
        is_extensible: &dyn Fn(&str) -> bool,
    ) -> Configs {
        let mut configs = configs.clone();
        for (target, (namespace, config)) in &mut configs {
            let used_version = target_version(&VersionedTarget { target, namespace, config }, manifests);
            if let Err(VersionError::Unknown { version, .. }) = used_version
                && let Some(manifest) = manifest_of(namespace, manifests)
                && is_extensible(namespace)
            {
                *config = Expr::Plain(json!({ "ApiVersion": manifest.nearest(&version) }));
            }
        }
        configs
    }

    /// The modules of a namespace's package that are read.
    pub fn narrowing(&self, namespace: &str) -> Narrowing {
        self.namespaces.get(&namespace.to_uppercase()).map_or_else(Narrowing::none, Narrowing::to)
    }

    /// Returns the API version of a target, if its package has several.
    pub fn version(&self, target: &TargetName) -> Option<&str> {
        self.targets.get(target).map(String::as_str)
    }
}
