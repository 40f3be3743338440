//! Limits failed sign-ins as for passwords, with counters of their own.
//!
//! An attempt is counted after its outcome, unlike a password: thirty jobs of one repository may sign in at once.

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

fn counted(source: &str) -> String {
    format!("sign-on from {source}")
}
