//! Secrets on their way to and from a provider. Plaintext exists only in a call; the ledger stores digests.

pub(crate) mod computed;
pub(crate) mod data;
pub(crate) mod fetch;
pub(crate) mod inject;
pub(crate) mod provider_held;
pub(crate) mod quoted_parts;
pub(crate) mod redact;
pub(crate) mod renew;
pub(crate) mod respelled;
mod sent;
pub(crate) mod to_digests;
