//! Scopes: ids of the place, such as a cluster or an account, that a target (a provider configuration) leads to.

use formwork_model::{Json, Secret};
use std::fmt;

/// The text between a place and the name of its part.
const PART: &str = " > ";
/// The start of the scope of a provider that has only one place.
const ONLY_PLACE: &str = "provider:";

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

    /// The scope of a provider that has nothing to configure, so that all of its targets are one place. A later version
    /// of it may have settings, and then no scope.
    pub fn only_place(provider: &str) -> Self {
        Self(format!("{ONLY_PLACE}{provider}"))
    }

    /// Whether it comes from [`only_place`](Self::only_place).
    pub fn is_only_place(&self) -> bool {
        self.0.starts_with(ONLY_PLACE)
    }

    /// The id.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the plugin cannot tell which place the target leads to.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A part of this place that shares some objects with its other parts, as the regions of an account share its
    /// users. It is written `whole > part`.
    #[must_use]
    pub fn part(&self, name: &str) -> Self {
        Self(format!("{}{PART}{name}", self.0))
    }

    /// Whether no object can be in both places: both are known, and they are not the same place or parts of it.
    pub fn is_apart_from(&self, other: &Self) -> bool {
        let [one, other] = [self, other].map(|scope| scope.0.split(PART).next().unwrap_or_default());
        !one.is_empty() && !other.is_empty() && one != other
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_one_place_may_share_objects() {
        let one = Scope::new("aws:1");
        let other = Scope::new("aws:2");
        assert_ne!(one.part("east"), one.part("west"));
        assert!(!one.part("east").is_apart_from(&one.part("west")));
        assert!(one.part("east").is_apart_from(&other.part("east")));
        assert!(one.is_apart_from(&other) && !one.is_apart_from(&Scope::default()));
    }
}
