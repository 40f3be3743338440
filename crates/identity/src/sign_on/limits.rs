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

    /// Forgives the account's failures at this source. From now on, those of other accounts do not count against it.
    pub fn sign_in_succeeded(&self, account: &str, source: &str, now: Timestamp) {
        let source = counted(source);
        if self.limits.attempt(account, &source, now).is_ok() {
            self.limits.succeeded(account, &source, now);
        }
    }
}

fn counted(source: &str) -> String {
    format!("sign-on from {source}")
}
