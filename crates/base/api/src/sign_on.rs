//! Sign-on: identity providers, the rules that grant permissions to their tokens, and the OAuth messages.

use crate::{Time, UserRole};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use utoipa::ToSchema;

/// An OpenID provider whose tokens the server accepts. No response contains its client secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IdentityProvider {
    /// Public id.
    pub id: String,
    /// Its name, unique.
    pub name: String,
    /// The issuer, exactly as its tokens spell it.
    pub issuer: String,
    /// The server's client id at the provider; null for a provider of CI jobs.
    #[schema(required)]
    pub client_id: Option<String>,
    /// Whether a client secret is stored.
    pub has_client_secret: bool,
    /// The scopes that a sign-in requests.
    pub scopes: Vec<String>,
    /// The claim that lists a person's groups; null for a provider of CI jobs.
    #[schema(required)]
    pub groups_claim: Option<String>,
    /// The claim that every rule must fix, on a CI platform other than GitHub and GitLab.
    #[schema(required)]
    pub id_claim: Option<String>,
    /// When it was created.
    pub created_at: Time,
    /// When it last changed.
    pub updated_at: Time,
}

/// An identity provider to create. With a `client_id` it signs in people, and without one CI jobs.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct CreateIdentityProvider {
    /// Its name, unique.
    #[schema(min_length = 1, max_length = 255)]
    pub name: String,
    /// The issuer, exactly as its tokens spell it: an `https:` URL, or `http:` on loopback.
    pub issuer: String,
    /// The server's client id at the provider. Leave it out for CI jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// The client secret. It is stored encrypted and never returned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(write_only, format = Password)]
    pub client_secret: Option<String>,
    /// The scopes to request; `openid`, `profile` and `email` if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scopes: Option<Vec<String>>,
    /// The claim that lists a person's groups; `groups` if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_claim: Option<String>,
    /// For a CI platform other than GitHub and GitLab: a claim with an id that is never reused. Every rule must fix it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id_claim: Option<String>,
}

/// Changes to an identity provider. An absent field is unchanged. The issuer cannot change.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct UpdateIdentityProvider {
    /// Its name, unique.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 255)]
    pub name: Option<String>,
    /// The server's client id at the provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// The client secret. An empty string removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(write_only, format = Password)]
    pub client_secret: Option<String>,
    /// The scopes to request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scopes: Option<Vec<String>>,
    /// The claim that lists a person's groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_claim: Option<String>,
}

/// Conditions on claims: an operator (`StringEquals` or `StringLike`), then a claim, then the value or pattern.
pub type ClaimConditions = BTreeMap<String, BTreeMap<String, String>>;

/// Grants permissions to the tokens of one provider that meet all its conditions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SignOnRule {
    /// Public id.
    pub id: String,
    /// Its name, unique.
    pub name: String,
    /// The identity provider.
    pub provider_id: String,
    /// The conditions, by operator and claim.
    #[schema(value_type = BTreeMap<String, BTreeMap<String, String>>)]
    pub conditions: ClaimConditions,
    /// The role that it grants.
    pub role: UserRole,
    /// The policies that it grants.
    pub policy_ids: Vec<String>,
    /// The one project in which it grants them.
    #[schema(required)]
    pub project_id: Option<String>,
    /// When it was created.
    pub created_at: Time,
    /// When it last changed.
    pub updated_at: Time,
}

/// A sign-on rule to create. It grants either policies or the admin role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CreateSignOnRule {
    /// Its name, unique.
    #[schema(min_length = 1, max_length = 255)]
    pub name: String,
    /// The identity provider, by id or name.
    pub provider_id: String,
    /// The conditions, such as `{"StringEquals": {"groups": "platform"}}`. All must hold.
    #[schema(value_type = BTreeMap<String, BTreeMap<String, String>>)]
    pub conditions: ClaimConditions,
    /// The role to grant; `user` if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
    /// The policies to grant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy_ids: Option<Vec<String>>,
    /// The one project in which to grant them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
}

/// Changes to a sign-on rule. An absent field is unchanged. The provider cannot change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UpdateSignOnRule {
    /// Its name, unique.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 255)]
    pub name: Option<String>,
    /// The conditions, in place of the present ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, BTreeMap<String, String>>>)]
    pub conditions: Option<ClaimConditions>,
    /// The role to grant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
    /// The policies to grant, in place of the present ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy_ids: Option<Vec<String>>,
    /// The one project in which to grant them. `*` means all projects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
}

/// A sign-in that a person finishes in a browser (RFC 8628, section 3.2).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeviceAuthorization {
    /// The secret with which the client polls.
    pub device_code: String,
    /// The code that the person types.
    pub user_code: String,
    /// The page that the person opens.
    pub verification_uri: String,
    /// The seconds until both codes expire.
    pub expires_in: u64,
    /// The seconds to wait between two polls.
    pub interval: u64,
}

/// A request for a login (RFC 8628, section 3.4, or RFC 8693, section 2.1).
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct TokenRequest {
    /// `urn:ietf:params:oauth:grant-type:device_code` or `urn:ietf:params:oauth:grant-type:token-exchange`.
    pub grant_type: String,
    /// The device code of a sign-in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(write_only, format = Password)]
    pub device_code: Option<String>,
    /// The token of a CI job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(write_only, format = Password)]
    pub subject_token: Option<String>,
    /// `urn:ietf:params:oauth:token-type:id_token` or `urn:ietf:params:oauth:token-type:jwt`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject_token_type: Option<String>,
}

impl TokenRequest {
    /// The grant type of a poll.
    pub const DEVICE_CODE: &str = "urn:ietf:params:oauth:grant-type:device_code";
    /// The grant type of an exchange.
    pub const TOKEN_EXCHANGE: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
    /// The types that a job's token may be sent as.
    pub const SUBJECT_TOKEN_TYPES: [&str; 2] =
        ["urn:ietf:params:oauth:token-type:id_token", "urn:ietf:params:oauth:token-type:jwt"];
}

/// A new login. No other response contains its token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IssuedLogin {
    /// The bearer token.
    pub access_token: String,
    /// Always `Bearer`.
    pub token_type: String,
    /// Always `urn:ietf:params:oauth:token-type:access_token`.
    pub issued_token_type: String,
    /// The seconds until the login expires.
    pub expires_in: u64,
    /// The id of the login, for `DELETE /logins/{id}`.
    pub login_id: String,
    /// The name of the user, or of the rule that a CI job acts as.
    pub name: String,
}

/// A refusal of `POST /auth/token` (RFC 6749, section 5.2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OAuthError {
    /// The code, such as `authorization_pending` or `invalid_grant`.
    pub error: String,
    /// A message for people.
    #[serde(default)]
    pub error_description: String,
}

/// The state of a sign-in that a client polls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DevicePoll {
    /// The person has not finished.
    Pending,
    /// The same, and the client must wait five seconds longer between polls.
    SlowDown,
    /// The person has confirmed.
    Done(IssuedLogin),
}

/// Without the secret.
impl fmt::Debug for CreateIdentityProvider {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("CreateIdentityProvider").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Without the secret.
impl fmt::Debug for UpdateIdentityProvider {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("UpdateIdentityProvider").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Without the codes.
impl fmt::Debug for DeviceAuthorization {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = formatter.debug_struct("DeviceAuthorization");
        shown.field("verification_uri", &self.verification_uri).finish_non_exhaustive()
    }
}

/// Without the code and the token.
impl fmt::Debug for TokenRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("TokenRequest").field("grant_type", &self.grant_type).finish_non_exhaustive()
    }
}

/// Without the token.
impl fmt::Debug for IssuedLogin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("IssuedLogin").field("login_id", &self.login_id).finish_non_exhaustive()
    }
}
