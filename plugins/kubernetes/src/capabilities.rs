//! A cluster's version and APIs: as the plugin reports them, and as a chart sees them. No I/O.

use crate::kinds::{self, MINORS, is_word};
use crate::object::group_of;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The data source whose answer is a [`Discovery`].
pub(crate) const CAPABILITIES: &str = "K8S::Target::Capabilities";

/// The versions that every cluster serves, although the schema has none of their kinds.
const UNTYPED_VERSIONS: [&str; 4] =
    ["authentication.k8s.io/v1", "authorization.k8s.io/v1", "autoscaling/v1", "events.k8s.io/v1"];

/// The version and the APIs that a cluster reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Discovery {
    /// Such as `v1.31.4-eks-2d5f260`.
    pub(crate) version: String,
    /// Such as `31+`.
    pub(crate) minor: String,
    /// The kinds of each API version.
    pub(crate) apis: BTreeMap<String, BTreeSet<String>>,
    /// The API versions whose servers do not answer, so that their kinds may be missing.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unavailable: BTreeSet<String>,
}

/// The version and the APIs that a source is rendered for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Capabilities {
    /// Such as `v1.31.4-eks-2d5f260`. Like `minor`, it can be quoted in a template as it is.
    pub(crate) version: String,
    /// Such as `31+`.
    pub(crate) minor: String,
    /// The entries, each `GROUP/VERSION` or `GROUP/VERSION/KIND`.
    pub(crate) apis: BTreeSet<String>,
    /// Whether the source must see exactly this, without the entries and the corrections of its renderer.
    pub(crate) is_exact: bool,
}

impl Capabilities {
    /// The capabilities of a new cluster of a minor version. Nothing is known of one that is older than the schema.
    pub fn assumed(minor: u32) -> Self {
        let mut assumed = Self {
            version: format!("v1.{minor}.0"),
            minor: minor.to_string(),
            apis: UNTYPED_VERSIONS.map(str::to_owned).into(),
            is_exact: false,
        };
        let known = minor.min(*MINORS.end());
        for kind in kinds::all().iter().filter(|kind| kind.minors.contains(&known)) {
            assumed.add_kind(&format!("{}/{}", kind.api_version, kind.kind));
        }
        assumed
    }

    /// The capabilities of a cluster; `None` if its version is malformed.
    pub(crate) fn of_cluster(discovery: &Discovery) -> Option<Self> {
        let mut apis = BTreeSet::new();
        for (api_version, kinds) in &discovery.apis {
            apis.insert(api_version.clone());
            apis.extend(kinds.iter().map(|kind| format!("{api_version}/{kind}")));
        }
        // The entries go on Helm's command line, so only plain names are kept.
        apis.retain(|entry| entry.split('/').all(is_word));
        let mut capabilities = Self { apis, ..Self::assumed(0) }.with_version(&discovery.version)?;
        if is_quotable(&discovery.minor) {
            capabilities.minor.clone_from(&discovery.minor);
        }
        Some(capabilities)
    }

    /// The same with a version such as `1.34.2`; `None` if that is malformed.
    pub(crate) fn with_version(self, version: &str) -> Option<Self> {
        let bare = version.strip_prefix('v').unwrap_or(version);
        let (minor, _) = bare.strip_prefix("1.")?.split_once('.')?;
        is_quotable(bare).then(|| Self { version: format!("v{bare}"), minor: minor.to_owned(), ..self })
    }

    /// The minor version without its suffix.
    pub(crate) fn minor_number(&self) -> u32 {
        self.minor
            .split(|letter: char| !letter.is_ascii_digit())
            .next()
            .and_then(|digits| digits.parse().ok())
            .unwrap_or(0)
    }

    /// Whether the version has more than numbers, as that of a hosted cluster has.
    pub(crate) fn has_suffix(&self) -> bool {
        self.version.contains(['-', '+']) || self.minor.parse::<u32>().is_err()
    }

    /// Adds a `GROUP/VERSION/KIND`, and its API version.
    pub(crate) fn add_kind(&mut self, entry: &str) {
        self.apis.extend([api_version_of(entry), entry].map(str::to_owned));
    }

    /// Removes a `GROUP/VERSION/KIND`, and its API version unless that has another kind.
    pub(crate) fn remove_kind(&mut self, entry: &str) {
        self.apis.remove(entry);
        let api_version = api_version_of(entry);
        // `Scale` is the kind of a subresource, so it is removed with the last real kind.
        let scale = format!("{api_version}/Scale");
        if !self.apis.iter().any(|other| api_version_of(other) == api_version && *other != scale) {
            self.apis.remove(api_version);
            self.apis.remove(&scale);
        }
    }
}

/// An entry without its last part, which is the API version of a `GROUP/VERSION/KIND`.
pub(crate) fn api_version_of(entry: &str) -> &str {
    entry.rsplit_once('/').map_or("", |(api_version, _)| api_version)
}

/// Whether Kubernetes itself serves a group, so that its kinds need no CRD.
pub(crate) fn is_built_in(group: &str) -> bool {
    !group.contains('.')
        || UNTYPED_VERSIONS.iter().any(|api_version| group_of(api_version) == group)
        || kinds::all().iter().any(|kind| kind.group == group)
}

/// Whether a text can stand between quotes in a template without escaping.
fn is_quotable(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "+-._".contains(letter))
}
