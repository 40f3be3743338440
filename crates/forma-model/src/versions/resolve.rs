//! Which version each namespace's targets speak.

use super::SchemaManifest;
use formwork_model::{Expr, Json, Segment, TargetName};
use std::collections::BTreeMap;

/// A target, as far as it says which version of its API it speaks.
#[derive(Clone, Debug)]
pub struct Speaker<'a> {
    /// The target.
    pub target: &'a TargetName,
    /// The namespace of the types that live there.
    pub namespace: &'a str,
    /// Its configuration, as it is sent to the plugin.
    pub config: &'a Expr,
}

/// The version of each namespace that has one, by namespace.
pub type Versions = BTreeMap<String, String>;

/// Why no version can be chosen.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VersionError {
    /// One package can be narrowed to one version only.
    #[error(
        "the targets `{first}` and `{second}` of the namespace {namespace} speak different versions: `{first}` {first_version}, `{second}` {second_version}"
    )]
    Conflict {
        /// The namespace.
        namespace: String,
        /// The target that is named first.
        first: TargetName,
        /// Its version.
        first_version: String,
        /// A target that says otherwise.
        second: TargetName,
        /// Its version.
        second_version: String,
    },
    /// The package has no modules for the version.
    #[error("the target `{target}` speaks {version} of {namespace}, for which its package has no schema")]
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
    /// What a person can do about it.
    pub fn hint(&self) -> String {
        match self {
            Self::Conflict { .. } => {
                "extract the two targets one at a time, or align their versions".to_owned()
            }
            Self::Unknown { known, .. } => format!("the package has {}", known.join(", ")),
        }
    }
}

/// The keys under which a configuration says its version, whatever its class is.
pub const VERSION_KEYS: [&str; 2] = ["ApiVersion", "apiVersion"];

/// The version of each namespace: the one that its targets set, or else the package's default. A namespace without one
/// has an unversioned package, and uses all of its modules.
///
/// `manifests` has the packages that are versioned, by namespace. Only namespaces that a target has are resolved.
///
/// # Errors
/// Two targets of a namespace say different versions, or one says a version that its package does not have.
pub fn resolve(
    targets: &[Speaker<'_>],
    manifests: &BTreeMap<String, SchemaManifest>,
) -> Result<Versions, VersionError> {
    let mut said: BTreeMap<String, (&TargetName, String)> = BTreeMap::new();
    let mut versions = Versions::new();
    for speaker in targets {
        let Speaker { target, namespace, config } = speaker;
        let namespace = namespace.to_uppercase();
        let Some(manifest) = manifest_of(&namespace, manifests) else { continue };
        if !matches!(said_by(config), Said::Version(_)) {
            versions.entry(namespace).or_insert_with(|| manifest.default.clone());
            continue;
        }
        let Some((_, version)) = speaks(speaker, manifests)? else { continue };
        match said.get(&namespace) {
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
                said.insert(namespace, (target, version));
            }
        }
    }
    Ok(versions)
}

/// The version that one target speaks, with the versions that there are: what its configuration says, or else the
/// package's default; `None` if its package isn't versioned, or if only a reference knows the version.
///
/// # Errors
/// It says one that its package does not have.
pub fn speaks<'m>(
    speaker: &Speaker<'_>,
    manifests: &'m BTreeMap<String, SchemaManifest>,
) -> Result<Option<(&'m SchemaManifest, String)>, VersionError> {
    let namespace = speaker.namespace.to_uppercase();
    let Some(manifest) = manifest_of(&namespace, manifests) else { return Ok(None) };
    match said_by(speaker.config) {
        Said::Nothing => Ok(Some((manifest, manifest.default.clone()))),
        Said::Later => Ok(None),
        Said::Version(version) => {
            if let Some(version) = manifest.find(&version) {
                return Ok(Some((manifest, version.to_owned())));
            }
            let (target, known) = (speaker.target.clone(), manifest.versions.clone());
            Err(VersionError::Unknown { namespace, target, version, known })
        }
    }
}

fn manifest_of<'m>(
    namespace: &str,
    manifests: &'m BTreeMap<String, SchemaManifest>,
) -> Option<&'m SchemaManifest> {
    manifests.iter().find(|(name, _)| name.eq_ignore_ascii_case(namespace)).map(|(_, manifest)| manifest)
}

/// What a configuration says of its version.
enum Said {
    Nothing,
    /// What a reference resolves to.
    Later,
    Version(String),
}

fn said_by(config: &Expr) -> Said {
    match VERSION_KEYS.iter().find_map(|key| config.child(&Segment::Key((*key).into()))) {
        None | Some(Expr::Plain(Json::Null)) => Said::Nothing,
        Some(Expr::Plain(Json::String(version))) if version.is_empty() => Said::Nothing,
        Some(Expr::Plain(Json::String(version))) => Said::Version(version),
        Some(_) => Said::Later,
    }
}
