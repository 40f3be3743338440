//! Rate-limits failed sign-ins through identity providers, like password logins but with separate counters.
//!
//! Unlike a password attempt, a sign-in is counted only after it has failed: thirty jobs of one repository may sign in
//! at once.

use crate::{Authenticator, IdentityError};
use formwork_model::Timestamp;

impl Authenticator {
    /// Checks that a source may try to sign in to an account.
    ///
    /// # Errors
    /// [`IdentityError::TooManyAttempts`].
    pub fn admit_sign_in(&self, account: &str, source: &str, now: Timestamp) -> Result<(), IdentityError> {
        self.limits.check(account, &counted(source), now)
    }

    /// Counts a failure.
    pub fn sign_in_failed(&self, account: &str, source: &str, now: Timestamp) {
        // A limit that is exhausted needs no further count.
        let _ = self.limits.attempt(account, &counted(source), now);
    }
}

/// The name under which a source's failures are counted, apart from its password failures.
fn counted(source: &str) -> String {
    format!("sign-on from {source}")
}
