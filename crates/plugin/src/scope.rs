//! Scopes: which place a target leads to.

use formwork_model::{Json, Secret};
use std::fmt;

/// A stable id of the place behind a target: a server, a cluster, an account and region.
///
/// An object's identity is its scope, its type and its native id. Two targets with the same scope are one place,
/// whatever their addresses and credentials. The empty scope means that the plugin cannot tell; it equals no other
/// place and differs from none.
///
/// Formwork stores scopes in the clear, so a scope must not contain a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope(String);

impl Scope {
    /// The longest scope that Formwork accepts from a plugin process, in bytes.
    pub const MAX_BYTES: usize = 1024;

    /// A scope with this id.
    pub fn new(id: impl Into<String>) -> Self {
        Self(id.into())
    }

    /// The id.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the plugin cannot tell which place the target leads to.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// Asks for the [`Scope`] of a target.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ScopeRequest {
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
}

impl ScopeRequest {
    /// A request for the target with this configuration.
    pub fn new(target_config: Secret<Json>) -> Self {
        Self { target_config }
    }
}
