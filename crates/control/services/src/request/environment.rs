//! The environment that a request is made for, such as `dev` or `prod`. Stacks and formations remember theirs, so that
//! two environments whose variables give the same name do not overwrite each other.

use crate::error::ControlError;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The maximum length of a name, in bytes.
const MAX_NAME: usize = 60;

/// The name of an environment in a project's `formwork.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct EnvironmentName(String);

impl EnvironmentName {
    /// # Errors
    /// `VALIDATION_FAILED` for a name that is not well formed.
    pub fn new(name: &str) -> Result<Self, ControlError> {
        match Self::problem(name) {
            Some(problem) => Err(ControlError::validation(format!("`source_environment` {problem}"))),
            None => Ok(Self(name.to_owned())),
        }
    }

    /// Why a string cannot be an environment's name, as the end of a sentence.
    pub fn problem(name: &str) -> Option<String> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let is_valid = name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.len() <= MAX_NAME
            && name.bytes().all(is_allowed);
        (!is_valid).then(|| {
            format!("must be 1 to {MAX_NAME} ASCII letters, digits, `-`, `_` or `.`, and start with a letter or digit")
        })
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for EnvironmentName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}
