//! Bearer tokens.

use crate::Time;
use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// A token, without its plaintext.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Token {
    /// Public id.
    pub id: String,
    /// Its purpose.
    pub name: String,
    /// The one project it is confined to.
    #[schema(required)]
    pub project_id: Option<String>,
    /// When it was created.
    pub created_at: Time,
    /// `active`, or why it does not work: `expired`, `orphaned` or `suspended`.
    #[serde(default)]
    pub status: String,
    /// When it stops working; null for never.
    #[serde(default)]
    pub expires_at: Option<Time>,
    /// The user, service account, key or token that it acts for; null for a data directory's token.
    #[serde(default)]
    pub owner_id: Option<String>,
    /// Of a data directory's token: the machine that last used it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Of a data directory's token: the directory's path on that machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub directory: Option<String>,
}

/// A new token. No other response contains a token's plaintext.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NewToken {
    /// The token.
    #[serde(flatten)]
    pub record: Token,
    /// The bearer token.
    pub token: String,
}

/// Without the plaintext.
impl fmt::Debug for NewToken {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("NewToken").field("record", &self.record).finish_non_exhaustive()
    }
}
