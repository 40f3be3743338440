//! Signing in to the web console.

use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// The ways in which a person can sign in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConsoleOptions {
    /// Whether passwords are accepted, and a user exists.
    pub password: bool,
    /// The identity providers for people.
    pub providers: Vec<ConsoleProvider>,
}

/// An identity provider for people.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ConsoleProvider {
    /// Its name.
    pub name: String,
    /// The page that begins a sign-on, which returns to the console.
    pub url: String,
}

/// A name and a password, or else the code of a link.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ConsoleLogin {
    /// The user's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// The user's password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(write_only, format = Password)]
    pub password: Option<String>,
    /// The code of a link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(write_only, format = Password)]
    pub code: Option<String>,
}

impl fmt::Debug for ConsoleLogin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ConsoleLogin").field("username", &self.username).finish_non_exhaustive()
    }
}

/// A link that signs one browser in: the console's address, followed by `#code=CODE`.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ConsoleLink {
    /// The code. It works once.
    pub code: String,
    /// The whole link; absent if only the client knows the server's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The seconds until the code expires.
    pub expires_in: u64,
}

impl fmt::Debug for ConsoleLink {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ConsoleLink").field("expires_in", &self.expires_in).finish_non_exhaustive()
    }
}
