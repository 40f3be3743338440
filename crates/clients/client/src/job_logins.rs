//! The logins that a CI job's token was exchanged for. They are kept in memory only.

use formwork_core_model::Secret;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// The logins that this process has obtained, by server.
#[derive(Clone, Default)]
pub(crate) struct JobLogins(pub(crate) Arc<Mutex<BTreeMap<String, Issued>>>);

/// A login's token, and the time at which a new one must be obtained.
#[derive(Clone)]
pub(crate) struct Issued {
    pub(crate) token: Secret<String>,
    pub(crate) renew_at: Instant,
}
