//! The identity behind a call over REST.

use formwork_core_model::ActorId;
use serde::Serialize;

/// The caller to whom a change is attributed. The call has been authorised already.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The user or key.
    pub actor: ActorId,
    /// Whether that is a person or a program.
    pub kind: CallerKind,
}

/// The kind of a caller, which guards read as `principal.kind`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CallerKind {
    /// A user who logged in, or the owner of the data directory.
    User,
    /// An API key or a token that somebody created.
    ApiKey,
}
