//! The life cycle of credentials: changes to users, service accounts, expiring tokens, and logins.

use crate::{Time, User, UserRole};
use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// The body of `POST /tokens`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CreateToken {
    /// Its purpose.
    #[schema(min_length = 1, max_length = 255)]
    pub name: String,
    /// The one project it is confined to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// How long it lasts, such as `12h` or `90d`. By default it never expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<String>,
    /// The service account that it belongs to, in place of its creator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_account_id: Option<String>,
}

/// A service account to create.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CreateServiceAccount {
    /// Its name, unique among users.
    #[schema(min_length = 1, max_length = 64)]
    pub name: String,
    /// The role; `user` if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
}

/// Changes to a user. An absent field is unchanged. A new role or password ends the user's logins.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct UpdateUser {
    /// The role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
    /// The password: at least 8 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(write_only, format = Password)]
    pub password: Option<String>,
    /// All accounts at CI platforms, each as `PROVIDER:ACCOUNT`: an identity provider for CI jobs, and a login or id there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ci_accounts: Option<Vec<String>>,
}

/// A change of one's own password.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ChangePassword {
    /// The password until now.
    #[schema(write_only, format = Password)]
    pub current_password: String,
    /// The new password: at least 8 characters.
    #[schema(write_only, format = Password)]
    pub password: String,
}

/// A login, without its token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LoginEntry {
    /// Public id.
    pub id: String,
    /// The user, or the sign-on rule that a CI job acts as.
    pub actor: String,
    /// `password`, `identity_provider`, `job`, or `link` for one from `formwork console`.
    pub method: String,
    /// The address that asked for it.
    pub source: String,
    /// Whether the request bears this login.
    pub current: bool,
    /// When it was issued.
    pub created_at: Time,
    /// When it ends.
    pub expires_at: Time,
}

/// The caller of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Identity {
    /// The id that the audit log records: a user, sign-on rule, key or token.
    pub actor: String,
    /// `login`, `job`, `api_key` or `token`.
    pub credential: String,
    /// The id of the login; null for other credentials.
    #[schema(required)]
    pub login_id: Option<String>,
    /// The user who owns the credential; null for a CI job and for what a data directory's token owns.
    #[schema(required)]
    pub user: Option<User>,
    /// The role that the owner has now.
    pub role: UserRole,
    /// The one project that the credential is confined to.
    #[schema(required)]
    pub project_id: Option<String>,
    /// The groups that the identity provider reported at sign-in.
    pub groups: Vec<String>,
    /// The names of the sign-on rules that match.
    pub rules: Vec<String>,
    /// When the credential stops working; null for never.
    #[schema(required)]
    pub expires_at: Option<Time>,
}

/// Without the password.
impl fmt::Debug for UpdateUser {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("UpdateUser").field("role", &self.role).finish_non_exhaustive()
    }
}

/// Without the passwords.
impl fmt::Debug for ChangePassword {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ChangePassword").finish_non_exhaustive()
    }
}
