//! Tells the settings of a target that change with each login from those that say where it leads, or as whom.

use crate::setting_names::{is_part_of_login, may_be_address};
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
            Segment::Key(key) => Some(&**key),
            Segment::Index(_) => None,
        });
        let key = key.unwrap_or_default();
        let lower = key.to_ascii_lowercase();
        if lower.ends_with("session_name") || lower.ends_with("sessionname") {
            Self::SessionName
        } else if may_be_address(key) {
            Self::Fixed
        } else if is_secret || is_part_of_login(key) {
            Self::Credential
        } else if lower.contains("user") {
            Self::User
        } else {
            Self::Fixed
        }
    }
}
