//! Which parts of a declaration are secret because of their place in the schema.
//!
//! An opaque property is secret as a whole, and so is a write-only property of a platform or custom type. For the types of
//! plugins `writeOnly` only means "never read back", but many schemas mark passwords no other way. So at a write-only key,
//! at any depth, strings are secret, while booleans, numbers and the properties that identify the object are not. Nor are
//! the strings of a key that the schema declares `notSecret`.
//!
//! A value that was stored as a secret stays one until it changes, even if the schema no longer asks for that. The change
//! rule would treat a different form as a different value.

use formwork_core_model::{
    Digest, InstanceKey, Json, NestedHints, Path, Schema, Segment, Stored, Tree, TypeRules, digest_of,
    digests_in,
};
use std::cell::OnceCell;

/// The schema's secrecy rule for one path.
#[derive(Clone, Copy)]
enum SecrecyRule<'s> {
    /// The object of all properties.
    Root(&'s Schema),
    /// Not secret, but keys below it may be.
    Within(&'s NestedHints),
    /// Nothing here or below is secret.
    Shown,
    /// Strings here and below are secret.
    Strings,
    /// The whole value is secret.
    Whole,
}

impl<'s> SecrecyRule<'s> {
    /// The rule at a path. List indices do not affect it.
    fn at(schema: &'s Schema, path: &Path) -> Self {
        path.keys().fold(Self::Root(schema), Self::key)
    }

    /// The rule for a member of a value that has this rule.
    fn key(self, name: &str) -> Self {
        match self {
            Self::Root(schema) => {
                match schema.property(name).map(|property| (&property.hint, property.within.as_deref())) {
                    Some((hint, within)) if hint.opaque || hint.write_only && within.is_none() => Self::Whole,
                    Some((hint, Some(within))) => Self::new(hint.write_only, within),
                    _ => Self::Shown,
                }
            }
            Self::Within(hints) => {
                let key = hints.key(name);
                Self::new(key.hint.write_only, &key.within)
            }
            Self::Shown | Self::Strings | Self::Whole => self,
        }
    }

    /// The rule for a key with these hints.
    fn new(write_only: bool, within: &'s NestedHints) -> Self {
        match (write_only, within.named.is_empty() && within.any.is_none()) {
            (true, _) => Self::Strings,
            (false, true) => Self::Shown,
            (false, false) => Self::Within(within),
        }
    }
}

/// Whether a path is at or below a write-only key of a plugin's type.
pub fn is_write_only(schema: &Schema, path: &Path) -> bool {
    matches!(SecrecyRule::at(schema, path), SecrecyRule::Strings)
}

/// The secrets that the schema implies in a value at `at`, by their paths from that value.
pub fn secret_paths(rules: &dyn TypeRules, at: &Path, value: &Json) -> Vec<Path> {
    Secrecy::of_type(rules).secrets_in(value, at)
}

/// Decides which values of one resource are secret.
#[derive(Clone, Copy)]
pub(crate) struct Secrecy<'s> {
    pub(crate) schema: &'s Schema,
    /// The properties that identify the object.
    pub(crate) identity: &'s [Path],
    /// The write-only keys whose strings are not secret.
    pub(crate) not_secret: &'s [Path],
    /// The properties that were last sent, and the key of their digests.
    pub(crate) stored: Option<(&'s Stored, &'s InstanceKey)>,
}

impl<'s> Secrecy<'s> {
    /// The rules for a resource of which nothing is stored.
    pub(crate) fn of_type(rules: &'s dyn TypeRules) -> Self {
        Self {
            schema: rules.schema(),
            identity: rules.identity(),
            not_secret: rules.not_secret(),
            stored: None,
        }
    }

    /// The schema's rule at a path, except that an identifying property is never secret for being write-only.
    fn rule(&self, path: &Path) -> SecrecyRule<'_> {
        match SecrecyRule::at(self.schema, path) {
            SecrecyRule::Strings if self.identity.iter().any(|identifying| identifying.contains(path)) => {
                SecrecyRule::Shown
            }
            rule => rule,
        }
    }

    /// Whether a string at `path` is secret.
    pub(crate) fn hides_strings(&self, path: &Path) -> bool {
        match self.rule(path) {
            SecrecyRule::Whole => true,
            SecrecyRule::Strings => !self.is_not_secret(path),
            _ => false,
        }
    }

    /// Whether the schema declares the key at `path` as `notSecret`.
    fn is_not_secret(&self, path: &Path) -> bool {
        self.not_secret.iter().any(|keys| keys.has_keys_of(path))
    }

    /// Whether a value that need not be secret was stored as a secret. `value` is `None` if it is not known yet, and
    /// may then turn out to be the stored one.
    fn stays_secret(&self, path: &Path, value: Option<&Json>) -> bool {
        let digests = self.stored_digests(path);
        value.map_or(!digests.is_empty(), |value| self.was_secret(&digests, value))
    }

    /// Replaces each secret in the literal at `at` with a leaf; `None` if it contains no secret.
    pub(crate) fn split<L>(
        &self,
        value: &Json,
        at: &Path,
        mut leaf: impl FnMut(&Json) -> L,
    ) -> Option<Tree<L>> {
        let secrets = self.secrets_in(value, at);
        (!secrets.is_empty()).then(|| {
            let mut tree = Tree::Plain(value.clone());
            for path in &secrets {
                tree.replace_plain(path, |secret| leaf(&secret));
            }
            tree
        })
    }

    /// Whether the value of a non-opaque reference is secret at `path`. `value` is `None` if it is not known
    /// yet.
    ///
    /// Such a value is in plaintext at its source, so it is not worth hiding for a nested write-only key.
    pub(crate) fn hides_reference(&self, path: &Path, value: Option<&Json>) -> bool {
        match self.rule(path) {
            SecrecyRule::Whole => true,
            SecrecyRule::Strings if !self.is_nested(path) && self.is_not_secret(path) => {
                self.stays_secret(path, value)
            }
            SecrecyRule::Strings if !self.is_nested(path) => value
                .is_none_or(|value| value.is_string() || self.was_secret(&self.stored_digests(path), value)),
            _ => false,
        }
    }

    /// Whether a string that contains references is secret at `path`. `text` is `None` if it is not known
    /// yet.
    pub(crate) fn hides_template(&self, path: &Path, text: Option<&Json>) -> bool {
        match self.rule(path) {
            SecrecyRule::Strings if self.is_not_secret(path) => self.stays_secret(path, text),
            SecrecyRule::Whole | SecrecyRule::Strings => true,
            _ => false,
        }
    }

    /// The paths of the secrets in a literal at `at`, relative to that literal.
    fn secrets_in(&self, value: &Json, at: &Path) -> Vec<Path> {
        let mut found = Vec::new();
        self.collect(value, self.rule(at), &mut at.clone(), &OnceCell::new(), &mut found);
        let below = |path: &Path| path.segments()[at.segments().len()..].iter().cloned().collect();
        found.iter().map(below).collect()
    }

    /// Walks a literal, and appends the full path of each secret in it.
    fn collect(
        &self,
        value: &Json,
        rule: SecrecyRule<'_>,
        path: &mut Path,
        digests: &OnceCell<Vec<Digest>>,
        found: &mut Vec<Path>,
    ) {
        match rule {
            _ if value.is_null() => return,
            SecrecyRule::Shown => return,
            SecrecyRule::Whole => return found.push(path.clone()),
            SecrecyRule::Strings if self.identity.contains(path) => return,
            SecrecyRule::Strings => {
                let is_hidden = value.is_string() && !self.is_not_secret(path);
                if is_hidden || self.was_secret(digests.get_or_init(|| self.stored_digests(path)), value) {
                    return found.push(path.clone());
                }
            }
            SecrecyRule::Root(_) | SecrecyRule::Within(_) => {}
        }
        for (index, item) in value.as_array().into_iter().flatten().enumerate() {
            path.push(Segment::Index(index));
            self.collect(item, rule, path, digests, found);
            path.pop();
        }
        for (name, member) in value.as_object().into_iter().flatten() {
            let inner = rule.key(name);
            let own = OnceCell::new();
            if !matches!(inner, SecrecyRule::Shown) {
                // Stored digests are cached per top-level property, so each one starts with an empty cell.
                let digests = if path.is_root() { &own } else { digests };
                path.push(Segment::Key(name.as_str().into()));
                self.collect(member, inner, path, digests, found);
                path.pop();
            }
        }
    }

    /// Whether the top-level property that contains `path` is not itself write-only.
    fn is_nested(&self, path: &Path) -> bool {
        !is_write_only(self.schema, &property_of(path))
    }

    /// Whether this very value was stored as a secret.
    fn was_secret(&self, digests: &[Digest], value: &Json) -> bool {
        !digests.is_empty() && self.stored.is_some_and(|(_, key)| digests.contains(&digest_of(key, value)))
    }

    /// The digests of the stored secrets in the property that contains `path`. Positions are ignored, because a set may
    /// be declared in another order.
    fn stored_digests(&self, path: &Path) -> Vec<Digest> {
        let stored = self.stored.and_then(|(stored, _)| stored.at(&property_of(path)));
        stored.iter().flat_map(digests_in).collect()
    }
}

/// The top-level property that contains `path`.
fn property_of(path: &Path) -> Path {
    path.segments().iter().take(1).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{FieldHint, Kind, PropertySchema, StoredLeaf};
    use serde_json::json;

    fn schema() -> Schema {
        let plugin =
            |within| PropertySchema { within: Some(Box::new(within)), ..PropertySchema::new(Kind::Any, "") };
        let hint = FieldHint { write_only: true, ..FieldHint::default() };
        let write_only = |property| PropertySchema { hint: hint.clone(), ..property };
        let mut users = NestedHints::default();
        users.insert(["password"], hint.clone());
        let properties = [
            ("name", write_only(plugin(NestedHints::default()))),
            ("setup", write_only(plugin(NestedHints::default()))),
            ("force", write_only(plugin(NestedHints::default()))),
            ("template", write_only(plugin(NestedHints::default()))),
            ("users", plugin(users)),
            ("custom", write_only(PropertySchema::new(Kind::Any, ""))),
        ];
        let properties = properties.into_iter().map(|(name, property)| (name.into(), property)).collect();
        Schema { type_name: "A::B::C".into(), doc: "".into(), properties }
    }

    fn key() -> InstanceKey {
        InstanceKey::from_bytes([7; 32])
    }

    fn secrets(value: &Json, stored: Option<&Stored>) -> Vec<String> {
        let schema = schema();
        let key = key();
        let identity = [Path::of(["name"])];
        let not_secret = [Path::of(["template"]), Path::of(["setup", "*", "notes"])];
        let stored = stored.map(|sent| (sent, &key));
        let secrecy = Secrecy { schema: &schema, identity: &identity, not_secret: &not_secret, stored };
        secrecy.secrets_in(value, &Path::root()).iter().map(ToString::to_string).collect()
    }

    fn declared() -> Json {
        json!({
            "name": "db", "setup": { "size": 3, "keys": ["k"] }, "force": true, "custom": 1, "other": "x",
            "users": [{ "name": "a", "password": "one" }, { "name": "b", "password": "two" }],
        })
    }

    #[test]
    fn only_write_only_strings_that_identify_nothing_are_secret() {
        assert_eq!(
            secrets(&declared(), None),
            ["setup.keys[0]", "custom", "users[0].password", "users[1].password"]
        );
    }

    #[test]
    fn a_key_that_is_not_secret_is_shown_once_its_stored_digest_is_outdated() {
        let declared = json!({ "template": "zero", "setup": { "a": { "notes": ["n"], "key": "k" } } });
        assert_eq!(secrets(&declared, None), ["setup.a.key"]);

        let mut stored = Stored::Plain(json!({ "template": "zero" }));
        stored.replace_plain(&Path::of(["template"]), |value| StoredLeaf::Digest(digest_of(&key(), &value)));
        assert_eq!(secrets(&json!({ "template": "zero" }), Some(&stored)), ["template"]);
        assert_eq!(secrets(&json!({ "template": "one" }), Some(&stored)), [""; 0]);

        let schema = schema();
        let key = key();
        let path = Path::of(["template"]);
        let not_secret = std::slice::from_ref(&path);
        let new = Secrecy { schema: &schema, identity: &[], not_secret, stored: None };
        let old = Secrecy { stored: Some((&stored, &key)), ..new };
        for (value, stays) in [(None, true), (Some(json!("zero")), true), (Some(json!("one")), false)] {
            let value = value.as_ref();
            assert_eq!([old.hides_reference(&path, value), old.hides_template(&path, value)], [stays; 2]);
            assert!(!new.hides_reference(&path, value) && !new.hides_template(&path, value));
        }
    }

    #[test]
    fn an_unchanged_value_stays_secret_and_a_string_in_the_clear_becomes_secret() {
        let mut stored = Stored::Plain(declared());
        for name in ["setup", "force"] {
            stored.replace_plain(&Path::of([name]), |value| StoredLeaf::Digest(digest_of(&key(), &value)));
        }
        assert_eq!(
            secrets(&declared(), Some(&stored)),
            ["setup", "force", "custom", "users[0].password", "users[1].password"]
        );

        let mut changed = declared();
        changed["force"] = json!(false);
        changed["setup"]["size"] = json!(4);
        assert_eq!(
            secrets(&changed, Some(&stored)),
            ["setup.keys[0]", "custom", "users[0].password", "users[1].password"]
        );
    }
}
