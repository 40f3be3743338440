//! Arguments of the commands for logins, passwords, service accounts and sign-on.

use super::object_ids::{LoginId, ProviderId, RuleId};
use super::{Page, Role, UserId, secret};
use clap::{Args, Subcommand};
use formwork_secret::Secret;

#[derive(Debug, Subcommand)]
pub(crate) enum Access {
    /// End your login, and remove it from the profile
    Logout,
    /// Show who you are to the server, and until when
    Whoami,
    /// Change your password; standard input has the current one, then the new one
    ChangePassword,
    /// Set a user's role or password; their logins end
    UpdateUser(UpdateUser),
    /// Create a user for programs, whose keys depend on no person
    CreateServiceAccount(CreateServiceAccount),
    /// List your logins, or as an admin all
    ListLogins(ListLogins),
    /// End a login
    DeleteLogin(LoginId),
    /// List identity providers
    ListIdentityProviders(Page),
    /// Trust an OpenID provider, for people or for CI jobs
    CreateIdentityProvider(CreateIdentityProvider),
    /// Show an identity provider
    GetIdentityProvider(ProviderId),
    /// Update an identity provider
    UpdateIdentityProvider(UpdateIdentityProvider),
    /// Delete an identity provider that has no rules
    DeleteIdentityProvider(ProviderId),
    /// List sign-on rules
    ListSignOnRules(Page),
    /// Grant permissions to the people or jobs whose claims match
    CreateSignOnRule(CreateSignOnRule),
    /// Show a sign-on rule
    GetSignOnRule(RuleId),
    /// Update a sign-on rule; it applies to existing logins at once
    UpdateSignOnRule(UpdateSignOnRule),
    /// Delete a sign-on rule
    DeleteSignOnRule(RuleId),
}

impl Access {
    /// Whether the command can do without creating a store.
    pub(crate) fn only_reads(&self) -> bool {
        matches!(
            self,
            Self::Logout
                | Self::Whoami
                | Self::ListLogins(_)
                | Self::ListIdentityProviders(_)
                | Self::GetIdentityProvider(_)
                | Self::ListSignOnRules(_)
                | Self::GetSignOnRule(_)
        )
    }
}

#[derive(Debug, Args)]
pub(crate) struct Login {
    /// Log in with this name and a password, and print the token. Without it, you sign in through a browser, and the
    /// login is saved in the profile
    #[arg(long, value_name = "NAME")]
    pub(crate) username: Option<String>,
    /// The password; it is read from standard input if this is `-` or omitted
    #[arg(long, value_name = "PASSWORD", requires = "username", allow_hyphen_values = true, value_parser = secret)]
    pub(crate) password: Option<Secret<String>>,
    /// The server to sign in to through a browser; by default that of `FORMWORK_URL` or the profile
    #[arg(long, value_name = "URL", conflicts_with = "username")]
    pub(crate) base_url: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct UpdateUser {
    #[command(flatten)]
    pub(crate) user: UserId,
    /// The new role
    #[arg(long, value_enum, required_unless_present_any = ["password", "ci_accounts"])]
    pub(crate) role: Option<Role>,
    /// The new password; `-` reads it from standard input
    #[arg(long, value_name = "PASSWORD", allow_hyphen_values = true, value_parser = secret)]
    pub(crate) password: Option<Secret<String>>,
    /// The user's login or id at a CI platform, such as `github:octocat`. Repeat it for each; `""` removes all
    #[arg(long = "ci-account", value_name = "PROVIDER:ACCOUNT")]
    pub(crate) ci_accounts: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct CreateServiceAccount {
    /// The account's name, which must be unique among users
    #[arg(long)]
    pub(crate) name: String,
    /// The role
    #[arg(long, value_enum, default_value_t)]
    pub(crate) role: Role,
}

#[derive(Debug, Args)]
pub(crate) struct ListLogins {
    /// List only the logins of this user or sign-on rule
    #[arg(long, value_name = "ID")]
    pub(crate) actor: Option<String>,
    #[command(flatten)]
    pub(crate) page: Page,
}

/// The settings with which people sign in at a provider.
#[derive(Debug, Args)]
pub(crate) struct ProviderClient {
    /// The server's client id at the provider. A provider for CI jobs has none
    #[arg(long, value_name = "ID")]
    pub(crate) client_id: Option<String>,
    /// The client secret; `-` reads it from standard input
    #[arg(long, value_name = "SECRET", allow_hyphen_values = true, value_parser = secret)]
    pub(crate) client_secret: Option<Secret<String>>,
    /// A scope to request (repeatable); at first `openid`, `profile` and `email`
    #[arg(long = "scope", value_name = "SCOPE")]
    pub(crate) scopes: Vec<String>,
    /// The claim that lists a person's groups; at first `groups`
    #[arg(long, value_name = "CLAIM")]
    pub(crate) groups_claim: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct CreateIdentityProvider {
    /// The provider's name, which must be unique
    #[arg(long)]
    pub(crate) name: String,
    /// The issuer, exactly as its tokens spell it
    #[arg(long, value_name = "URL")]
    pub(crate) issuer: String,
    #[command(flatten)]
    pub(crate) client: ProviderClient,
    /// For a CI platform other than GitHub and GitLab: a claim with an id that is never reused
    #[arg(long, value_name = "CLAIM")]
    pub(crate) id_claim: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct UpdateIdentityProvider {
    #[command(flatten)]
    pub(crate) provider: ProviderId,
    /// The new name, which must be unique
    #[arg(long)]
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) client: ProviderClient,
}

/// The permissions that a rule grants.
#[derive(Debug, Args)]
pub(crate) struct RuleGrant {
    /// The role to grant; `admin` takes the place of policies
    #[arg(long, value_enum)]
    pub(crate) role: Option<Role>,
    /// A policy's id or name, or a role: `viewer`, `developer`, `approver`, `ci-plan` or `ci` (repeatable). The list
    /// replaces the rule's policies
    #[arg(long = "policy-id", visible_alias = "policy", value_name = "ID")]
    pub(crate) policy_ids: Vec<String>,
    /// Grant them only in this tenant; in an update, `*` means all tenants
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct CreateSignOnRule {
    /// The rule's name, which must be unique
    #[arg(long)]
    pub(crate) name: String,
    /// The identity provider's id or name
    #[arg(long, visible_alias = "provider", value_name = "ID")]
    pub(crate) provider_id: String,
    /// The conditions on claims, which must all hold: `{"StringEquals": {"groups": "platform"}}`
    #[arg(long, value_name = "JSON")]
    pub(crate) conditions: String,
    #[command(flatten)]
    pub(crate) grant: RuleGrant,
}

#[derive(Debug, Args)]
pub(crate) struct UpdateSignOnRule {
    #[command(flatten)]
    pub(crate) rule: RuleId,
    /// The new name, which must be unique
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// The conditions on claims, in place of the present ones
    #[arg(long, value_name = "JSON")]
    pub(crate) conditions: Option<String>,
    #[command(flatten)]
    pub(crate) grant: RuleGrant,
}
