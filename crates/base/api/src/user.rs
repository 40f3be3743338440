//! Users, logins and the audit.

use crate::Time;
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// A user's role, which applies before any policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum UserRole {
    /// May do everything.
    Admin,
    /// May do what the attached policies allow.
    User,
}

/// A user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct User {
    /// Public id.
    pub id: String,
    /// The name to log in with.
    pub username: String,
    /// The role.
    pub role: UserRole,
    /// When it was created.
    pub created_at: Time,
    /// When it last changed.
    pub updated_at: Time,
    /// The policies of a user who is not an admin.
    pub policy_ids: Vec<String>,
    /// Whether it is a service account, which cannot log in.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service_account: bool,
    /// Of a user from an identity provider: its issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
    /// Of such a user: the id at the provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// Of such a user: the time of the last sign-in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signed_in_at: Option<Time>,
    /// The user's accounts at CI platforms, each as `PROVIDER:ACCOUNT`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ci_accounts: Vec<String>,
}

/// A name and password.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Credentials {
    /// The name.
    #[schema(min_length = 1, max_length = 64)]
    pub username: String,
    /// The password.
    #[schema(write_only, format = Password)]
    pub password: String,
}

/// A user to create.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CreateUser {
    /// The name to log in with, unique.
    pub username: String,
    /// The password: at least 8 characters.
    #[schema(write_only, format = Password)]
    pub password: String,
    /// The role; `user` if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
}

/// The policies of a user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AttachPolicies {
    /// Their ids, in place of those that were attached.
    pub policy_ids: Vec<String>,
}

/// A login. No other response contains a login's token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Login {
    /// The user.
    pub id: String,
    /// The name.
    pub username: String,
    /// The role.
    pub role: UserRole,
    /// The bearer token.
    pub token: String,
}

/// A decision on a write: allowed or denied.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AuditEntry {
    /// When.
    pub at: Time,
    /// Who asked: a user, a key or a token.
    pub actor: String,
    /// The project; null for a global object.
    #[schema(required)]
    pub project_id: Option<String>,
    /// For which action.
    pub action: String,
    /// The resource that was acted on.
    pub subject: String,
    /// Whether it was allowed.
    pub allowed: bool,
    /// Details: the resource's name, the deciding rule and the outcome.
    #[schema(value_type = Object)]
    pub detail: Json,
}

/// Without the password.
impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Credentials").field("username", &self.username).finish_non_exhaustive()
    }
}

/// Without the password.
impl fmt::Debug for CreateUser {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = formatter.debug_struct("CreateUser");
        shown.field("username", &self.username).field("role", &self.role).finish_non_exhaustive()
    }
}

/// Without the token.
impl fmt::Debug for Login {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = formatter.debug_struct("Login");
        shown.field("id", &self.id).field("username", &self.username).field("role", &self.role);
        shown.finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printing_shows_no_credential() {
        let username = "ada".to_owned();
        let password = "canary".to_owned();
        let credentials = Credentials { username: username.clone(), password: password.clone() };
        let create = CreateUser { username: username.clone(), password: password.clone(), role: None };
        let login = Login { id: "user_1".to_owned(), username, role: UserRole::User, token: password };
        assert!(!format!("{credentials:?} {create:?} {login:?}").contains("canary"));
    }
}
