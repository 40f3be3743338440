//! Determines the API version that each namespace's targets use.

use super::SchemaManifest;
use formwork_core_model::{Expr, Json, Segment, TargetName};
use std::collections::BTreeMap;

/// The parts of a target that determine its API version.
#[derive(Clone, Debug)]
pub struct VersionedTarget<'a> {
    /// The target.
    pub target: &'a TargetName,
    /// The namespace of its resource types.
    pub namespace: &'a str,
    /// Its configuration, as it is sent to the plugin.
    pub config: &'a Expr,
}

/// The version of each namespace that has one, by namespace.
pub type Versions = BTreeMap<String, String>;

/// An error in choosing a version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VersionError {
    /// One package can be narrowed to one version only.
    #[error(
        "the targets `{first}` and `{second}` of the namespace {namespace} use different versions: \
         `{first}` {first_version}, `{second}` {second_version}"
    )]
    Conflict {
        /// The namespace.
        namespace: String,
        /// The target that is named first.
        first: TargetName,
        /// Its version.
        first_version: String,
        /// A target with another version.
        second: TargetName,
        /// Its version.
        second_version: String,
    },
    /// The package has no modules for the version.
    #[error("the target `{target}` uses {version} of {namespace}, for which its package has no schema")]
    Unknown {
        /// The namespace.
        namespace: String,
        /// The target.
        target: TargetName,
        /// Its version.
        version: String,
        /// The versions that the package has, lowest first.
        known: Vec<String>,
    },
}

impl VersionError {
    /// Returns a hint on how to fix it.
    pub fn hint(&self) -> String {
        match self {
            Self::Conflict { .. } => {
                "extract the two targets one at a time, or align their versions".to_owned()
            }
            Self::Unknown { known, .. } => format!("the package has {}", known.join(", ")),
        }
    }
}

/// The configuration keys that set the API version.
pub const VERSION_KEYS: [&str; 2] = ["ApiVersion", "apiVersion"];

/// The version of each namespace: the one that its targets set, or else the package's default. A namespace without one
/// has an unversioned package, and uses all of its modules.
///
/// `manifests` has the packages that are versioned, by namespace. Only namespaces that a target has are resolved.
///
/// # Errors
/// Two targets of a namespace set different versions, or one sets a version that its package lacks.
pub fn resolve(
    targets: &[VersionedTarget<'_>],
    manifests: &BTreeMap<String, SchemaManifest>,
) -> Result<Versions, VersionError> {
    // For each namespace, the first target that sets a version. That version overrides the package's default.
    let mut configured: BTreeMap<String, (&TargetName, String)> = BTreeMap::new();
    let mut versions = Versions::new();
    for versioned_target in targets {
        let VersionedTarget { target, namespace, config } = versioned_target;
        let namespace = namespace.to_uppercase();
        let Some(manifest) = manifest_of(&namespace, manifests) else { continue };
        if !matches!(version_setting(config), VersionSetting::Version(_)) {
            versions.entry(namespace).or_insert_with(|| manifest.default.clone());
            continue;
        }
        let Some((_, version)) = target_version(versioned_target, manifests)? else { continue };
        match configured.get(&namespace) {
            Some((_, known)) if *known == version => {}
            Some((first, known)) => {
                return Err(VersionError::Conflict {
                    namespace,
                    first: (*first).clone(),
                    first_version: known.clone(),
                    second: (*target).clone(),
                    second_version: version,
                });
            }
            None => {
                versions.insert(namespace.clone(), version.clone());
                configured.insert(namespace, (target, version));
            }
        }
    }
    Ok(versions)
}

/// Returns the manifest and the API version of a target: the configured version, or else the package's default.
/// Returns `None` if the package is not versioned or the version comes from a reference.
///
/// # Errors
/// The target sets a version that its package lacks.
pub fn target_version<'m>(
    versioned_target: &VersionedTarget<'_>,
    manifests: &'m BTreeMap<String, SchemaManifest>,
) -> Result<Option<(&'m SchemaManifest, String)>, VersionError> {
    let namespace = versioned_target.namespace.to_uppercase();
    let Some(manifest) = manifest_of(&namespace, manifests) else { return Ok(None) };
    match version_setting(versioned_target.config) {
        VersionSetting::Unset => Ok(Some((manifest, manifest.default.clone()))),
        VersionSetting::Deferred => Ok(None),
        VersionSetting::Version(version) => {
            if let Some(version) = manifest.find(&version) {
                return Ok(Some((manifest, version.to_owned())));
            }
            let target = versioned_target.target.clone();
            let known = manifest.versions.clone();
            Err(VersionError::Unknown { namespace, target, version, known })
        }
    }
}

/// Finds the manifest of a namespace, ignoring case.
pub(super) fn manifest_of<'m>(
    namespace: &str,
    manifests: &'m BTreeMap<String, SchemaManifest>,
) -> Option<&'m SchemaManifest> {
    manifests.iter().find(|(name, _)| name.eq_ignore_ascii_case(namespace)).map(|(_, manifest)| manifest)
}

/// The API version that a target's configuration sets.
enum VersionSetting {
    Unset,
    /// The version comes from a reference.
    Deferred,
    Version(String),
}

fn version_setting(config: &Expr) -> VersionSetting {
    match VERSION_KEYS.iter().find_map(|key| config.child(&Segment::Key((*key).into()))) {
        None | Some(Expr::Plain(Json::Null)) => VersionSetting::Unset,
        Some(Expr::Plain(Json::String(version))) if version.is_empty() => VersionSetting::Unset,
        Some(Expr::Plain(Json::String(version))) => VersionSetting::Version(version),
        Some(_) => VersionSetting::Deferred,
    }
}
