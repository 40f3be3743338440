//! Arguments of the commands for users, logins and the audit log.

use super::object_ids::UserId;
use super::{Page, secret};
use clap::{Args, ValueEnum};
use formwork_secret::Secret;

/// A user's role, which applies before any policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Role {
    /// May do everything
    Admin,
    /// May do what the attached policies allow
    #[default]
    User,
}

impl Role {
    /// The role as the API spells it.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Admin => "admin",
            Self::User => "user",
        }
    }
}

/// A name and password.
#[derive(Debug, Args)]
pub(crate) struct Credentials {
    /// The name to log in with
    #[arg(long, value_name = "NAME")]
    pub(crate) username: String,
    /// The password; it is read from standard input if this is `-` or omitted
    #[arg(long, value_name = "PASSWORD", allow_hyphen_values = true, value_parser = secret)]
    pub(crate) password: Option<Secret<String>>,
}

#[derive(Debug, Args)]
pub(crate) struct CreateUser {
    #[command(flatten)]
    pub(crate) credentials: Credentials,
    /// The role. For `developer` and the other ready-made roles, run `attach-user-policies` next
    #[arg(long, value_enum, default_value_t)]
    pub(crate) role: Role,
}

#[derive(Debug, Args)]
pub(crate) struct AttachUserPolicies {
    #[command(flatten)]
    pub(crate) user: UserId,
    /// A policy's id or name, or a role: `viewer`, `developer`, `approver`, `ci-plan` or `ci` (repeatable). The list
    /// replaces the attached policies; omit it to detach all
    #[arg(long = "policy-id", visible_alias = "policy", value_name = "ID")]
    pub(crate) policy_ids: Vec<String>,
    /// The same list, as an array
    #[arg(long = "policy-ids", value_name = "JSON", conflicts_with = "policy_ids")]
    pub(crate) as_array: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct ListAuditEntries {
    /// List only the entries of this tenant
    #[arg(long, value_name = "ID")]
    pub(crate) project_id: Option<String>,
    /// List only the entries of this action, among the newest 10,000
    #[arg(long, value_name = "ACTION")]
    pub(crate) action: Option<String>,
    #[command(flatten)]
    pub(crate) page: Page,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printing_arguments_shows_no_password() {
        let password = secret("canary").ok();
        let credentials = Credentials { username: "ada".to_owned(), password };
        let create = CreateUser { credentials, role: Role::User };
        assert!(!format!("{create:?}").contains("canary"));
    }
}
