//! Who the caller is: users, passwords, logins and tokens, and the [`Authenticator`] that turns a bearer token into a
//! [`Principal`].
//!
//! **Architecture invariant:** nothing here decides what a caller may do. `formwork-iam` evaluates policies, and the
//! use cases of `formwork-control` check permissions before they write the records that this crate builds.

pub mod admin_token;
mod attempts;
mod authenticate;
mod chain;
mod commit_url;
mod error;
pub mod logins;
mod passwords;
mod principal;
pub mod sign_on;
pub mod tokens;
pub mod users;

pub use authenticate::{ApiKey, Authenticator, Directory};
pub use chain::Standing;
pub use error::IdentityError;
pub use logins::{IssuedLogin, LoginRecord, Proof};
pub use principal::{
    CREDENTIAL_ACTIONS, ClientReport, Cutoff, EnvironmentSelection, Principal, PullRequest, Role, Via,
};
pub use tokens::{NewToken, TokenRecord};
pub use users::{Login, NewUser, Person, UserKind, UserView};

#[cfg(test)]
mod tests;
