//! The context that a type's `prepare_write` hook gets just before one of its objects is written.

use super::Env;
use formwork_core_model::{ActorId, Json, Path, ProjectId};
use formwork_secret::Secret;
use serde_json::Map;
use std::collections::BTreeSet;

/// An object that is about to be written, with its secrets in the clear.
pub(crate) struct WriteContext<'a> {
    pub(crate) env: Env<'a>,
    pub(crate) id: &'a str,
    pub(crate) project: &'a ProjectId,
    /// Who writes it.
    pub(crate) actor: &'a ActorId,
    /// The earlier properties; `None` on create.
    pub(crate) before: Option<&'a Json>,
    pub(crate) after: &'a Json,
    /// Where secrets stand in `after`.
    pub(crate) secrets: &'a BTreeSet<Path>,
    /// The system part: the type's own bookkeeping, which it may change.
    pub(crate) system: &'a mut Map<String, Json>,
    /// The secrets that are returned once, to the creator.
    pub(crate) revealed: &'a mut RevealedSecrets,
}

/// Secrets that are returned once, when an object is created over REST. They are stored nowhere in the clear.
pub(crate) type RevealedSecrets = Vec<(&'static str, Secret<String>)>;

impl WriteContext<'_> {
    /// Whether the property is, or holds, a secret.
    pub(crate) fn is_secret(&self, property: &str) -> bool {
        let path = Path::of([property]);
        self.secrets.iter().any(|secret| path.contains(secret))
    }

    /// Adds a secret to the response that creates the object. Only REST returns it, because too many people can read
    /// a formation (a deployed template).
    pub(crate) fn reveal(&mut self, name: &'static str, secret: Secret<String>) {
        self.revealed.push((name, secret));
    }

    /// Whether the property changes; on create each does.
    pub(crate) fn changes(&self, property: &str) -> bool {
        self.before.is_none_or(|before| before.get(property) != self.after.get(property))
    }
}
