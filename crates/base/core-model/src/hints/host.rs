//! The settings of a target that name a part of the server's machine. The names match `@formae/plugin-manifest.pkl`.

use serde::{Deserialize, Serialize};

/// A key of a target's configuration that names a path on the server's machine. Nested keys are joined with dots.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HostSetting {
    /// The key.
    pub key: String,
    /// The kind of path, which selects the operator's list.
    pub kind: HostSettingKind,
    /// The words for a refusal, such as "uses a key file on the server".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The other keys that a stored target must keep in order to stay allowed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_with: Vec<String>,
    /// The types whose native ids are paths relative to this directory. A pattern may end with `*`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub root_of: Vec<String>,
    /// The key whose value selects among the cases.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode_key: Option<String>,
    /// The cases, of which the first that matches applies. If there are some and none matches, no list allows the target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cases: Vec<HostCase>,
}

impl HostSetting {
    /// A setting that always names a path.
    pub fn new(key: &str, kind: HostSettingKind) -> Self {
        Self {
            key: key.to_owned(),
            kind,
            summary: None,
            kept_with: Vec::new(),
            root_of: Vec::new(),
            mode_key: None,
            cases: Vec::new(),
        }
    }
}

/// The kind of path that a setting names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HostSettingKind {
    /// A directory, with everything below it.
    Directory,
    /// A file.
    File,
    /// A Unix socket or its directory, if the value begins with a slash. Any other value is a host name.
    Socket,
}

/// The meaning of a setting in some configurations. The default matches all, and uses the path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct HostCase {
    /// The values of the setting's mode key that match, with `""` for an unset one. Without any, every mode matches.
    pub modes: Vec<String>,
    /// Whether it matches only if the setting is unset or empty.
    pub when_unset: bool,
    /// The part of the machine that the target then uses.
    pub uses: HostUse,
    /// The entry of the operator's list that stands for the path, such as `default`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entry: Option<String>,
    /// The words for a refusal, in place of the setting's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The keys that say where an [account](HostUse::Account) is used. A stored target must keep them, and its mode.
    pub kept_with: Vec<String>,
}

/// The part of the server's machine that a target uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum HostUse {
    /// The path, which the operator can allow.
    #[default]
    Path,
    /// None.
    Nothing,
    /// The server's own cloud account, which only an admin can hand out.
    Account,
}
