//! Decides whether two resources with one id manage the same object, or different parts of it.
//!
//! Many types of a provider manage some members, labels or policies of an object, under that object's id. A read of
//! such a resource shows only its own part. Two resources that manage the whole show each other's writes.

use super::evidence::without_zeros;
use formwork_core_model::reserved::TARGET_ADDRESS;
use formwork_core_model::{Json, Lifecycle, Object, is_digest, same};

/// The properties that only instruct the provider.
const OPTIONS: [&str; 2] = [Lifecycle::PROPERTY, "timeouts"];

/// How much of a removed resource's object another resource manages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Share {
    Whole,
    /// Each has its own members in a list or a map.
    OtherMembers,
    /// For example, each has its own text. That may name a part, or be a setting that the provider cannot read.
    Unknown,
}

/// The properties of a resource.
pub(super) struct Views {
    declared: Json,
    /// After its last write.
    written: Json,
    live: Json,
}

impl Views {
    pub(super) fn new(object: &Object, live: Json) -> Self {
        Self { declared: object.sent.comparable(), written: object.echo.comparable(), live }
    }

    /// The properties that it declares, and the other does not in the same way.
    fn differences<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a str> {
        let declared = self.declared.as_object().into_iter().flatten();
        let differing =
            declared.filter(|(key, value)| !value.is_null() && !same(value, &other.declared[*key]));
        differing.map(|(key, _)| key.as_str()).filter(|key| !OPTIONS.contains(key))
    }

    /// Whether the other's write has replaced one of its values.
    fn is_overwritten_by(&self, other: &Self) -> bool {
        self.differences(other).any(|key| self.has_drifted(key) && same(&self.live[key], &other.live[key]))
    }

    fn has_drifted(&self, key: &str) -> bool {
        without_zeros(&self.live[key]) != without_zeros(&self.written[key])
    }

    /// The properties that it declares, and a read of the other does not show. A switch or a number is no part.
    fn unshared<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a str> {
        self.differences(other).filter(|key| {
            let is_shown = !self.live[key].is_null() && same(&self.live[key], &other.live[key]);
            !(is_shown || self.declared[key].is_boolean() || self.declared[key].is_number())
        })
    }

    /// Whether it is as it was written, outputs included, and has no member of its own values in common with the other.
    fn stands_apart_from(&self, other: &Self) -> bool {
        let mut keys = self.live.as_object().into_iter().flatten().map(|(key, _)| key);
        keys.all(|key| key == TARGET_ADDRESS || !self.has_drifted(key))
            && self.unshared(other).all(|key| !overlap(&self.live[key], &other.live[key]))
    }

    fn has_own_members(&self, other: &Self) -> bool {
        self.unshared(other).any(|key| has_members(&self.live[key]))
    }
}

/// Compares a removed resource with another that has its id.
pub(super) fn share(removed: &Views, other: &Views) -> Share {
    if removed.is_overwritten_by(other)
        || other.is_overwritten_by(removed)
        || removed.unshared(other).next().is_none()
    {
        Share::Whole
    } else if !removed.stands_apart_from(other) || !other.stands_apart_from(removed) {
        Share::Unknown
    } else if removed.has_own_members(other) && other.has_own_members(removed) {
        Share::OtherMembers
    } else {
        Share::Unknown
    }
}

/// Whether two resources differ only in their members, and have one in common. The delete of either takes that.
pub(super) fn have_common_member(removed: &Views, other: &Views) -> bool {
    removed.unshared(other).all(|key| has_members(&removed.live[key]))
        && removed
            .unshared(other)
            .any(|key| removed.live[key].is_array() && overlap(&removed.live[key], &other.live[key]))
}

/// Whether two lists have an element in common, or two maps a key.
fn overlap(one: &Json, other: &Json) -> bool {
    match (one, other) {
        (Json::Array(own), Json::Array(theirs)) => own.iter().any(|item| theirs.contains(item)),
        (Json::Object(own), Json::Object(theirs)) => {
            !is_digest(one) && own.keys().any(|key| theirs.contains_key(key))
        }
        _ => false,
    }
}

/// Whether a value is a list or a map that is not empty. The digest of a secret is neither.
fn has_members(value: &Json) -> bool {
    match value {
        Json::Array(items) => !items.is_empty(),
        Json::Object(members) => !members.is_empty() && !is_digest(value),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn intact(declared: Json) -> Views {
        Views { written: declared.clone(), live: declared.clone(), declared }
    }

    #[test]
    fn resources_that_each_keep_their_own_values_are_parts() {
        let compare = |one, other| share(&intact(one), &intact(other));
        assert_eq!(compare(json!({ "members": ["a"] }), json!({ "members": ["b"] })), Share::OtherMembers);
        assert_eq!(compare(json!({ "manager": "a" }), json!({ "manager": "b" })), Share::Unknown);
        assert_eq!(compare(json!({ "members": ["a"] }), json!({})), Share::Unknown);
        assert_eq!(compare(json!({ "members": ["a"] }), json!({ "members": ["a"] })), Share::Whole);
        assert_eq!(
            compare(json!({ "members": ["a", "b"] }), json!({ "members": ["b", "c"] })),
            Share::Unknown
        );
        assert_eq!(compare(json!({ "force": true }), json!({ "force": false })), Share::Whole);
        assert_eq!(
            compare(json!({ "timeouts": { "create": "1m" } }), json!({ "timeouts": { "create": "2m" } })),
            Share::Whole
        );
    }

    #[test]
    fn a_write_that_shows_through_the_other_resource_proves_one_object() {
        let new = intact(json!({ "members": ["b"], "source": "y" }));
        let old = Views {
            live: json!({ "members": ["b"], "source": "x" }),
            ..intact(json!({ "members": ["a"], "source": "x" }))
        };
        assert_eq!([share(&old, &new), share(&new, &old)], [Share::Whole; 2]);
    }

    #[test]
    fn secrets_that_no_read_shows_prove_nothing() {
        let [one, other] = ["1", "2"]
            .map(|digest| Views { declared: json!({ "data": { "\0digest": digest } }), ..intact(json!({})) });
        assert_eq!(share(&one, &other), Share::Unknown);
    }
}
