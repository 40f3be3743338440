//! How authentication fails.

use formwork_store_core::{StoreError, UnreadableRecord};

/// A rejected credential, or a fault while checking or storing one.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The bearer token is unknown, expired or revoked.
    #[error("Unauthorized")]
    InvalidToken,
    /// The user does not exist or has another password. The two cases are not told apart.
    #[error("Invalid username or password")]
    InvalidLogin,
    /// The server accepts no passwords.
    #[error(
        "Passwords are turned off on this server. To sign in, run `formwork login` without `--username`."
    )]
    PasswordsOff,
    /// Too many logins failed.
    #[error("Too many attempts to log in. Try again in {seconds} seconds.")]
    TooManyAttempts {
        /// How long to wait.
        seconds: i64,
    },
    /// A new password breaks a rule.
    #[error("`password` {rule}")]
    UnacceptablePassword {
        /// The rule, such as "must have at least 8 characters".
        rule: String,
    },
    /// Hashing failed.
    #[error("a password could not be hashed")]
    Hashing,
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl From<UnreadableRecord> for IdentityError {
    fn from(error: UnreadableRecord) -> Self {
        Self::Store(error.into())
    }
}
