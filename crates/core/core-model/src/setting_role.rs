//! Tells the settings of a target that change with each login from those that say where it leads, or as whom.

use crate::setting_names::{CREDENTIALS, KEYS, PLACES};
use crate::{Path, Segment};

/// The purpose of a setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingRole {
    /// It may expire, and be renewed.
    Credential,
    /// A user name is renewed only together with a credential.
    User,
    /// It only names the caller in the service's log.
    SessionName,
    /// Any other.
    Fixed,
}

impl SettingRole {
    /// Guesses from the last key of a path whether a setting is a credential, and so may be renewed.
    pub fn of(path: &Path, is_secret: bool) -> Self {
        let key = path.segments().iter().rev().find_map(|segment| match segment {
            Segment::Key(key) => Some(key.to_ascii_lowercase()),
            Segment::Index(_) => None,
        });
        let key = key.unwrap_or_default();
        let has = |words: &[&str]| words.iter().any(|word| key.contains(word));
        let ends = |words: &[&str]| words.iter().any(|word| key.ends_with(word));
        if ends(&["session_name", "sessionname"]) {
            Self::SessionName
        } else if has(&PLACES) && !ends(&["password", "secret", "token"]) || ends(&["uri"]) || key == "port" {
            Self::Fixed
        } else if is_secret || has(&CREDENTIALS) || ends(&KEYS) {
            Self::Credential
        } else if has(&["user"]) {
            Self::User
        } else {
            Self::Fixed
        }
    }
}
