//! Generators: resources without a target, whose secret values Formwork draws and stores.
//!
//! A generator draws exactly when its [`GENERATION`] changes. Users do not declare that property: the front end does.

use crate::{Action, Metadata, Object, Path, Row, RowId, Step, StoredLeaf, TargetRev, Tree, TypeName};

/// The type of `formae.PasswordGenerator`.
pub const PASSWORD: &str = "Formwork::Generator::Password";
/// The type of `formae.KeyPairGenerator`.
pub const KEY_PAIR: &str = "Formwork::Generator::KeyPair";

/// The property that counts a generator's draws, from 1.
pub const GENERATION: &str = "generation";
/// The property with a generator's schedule.
pub const ROTATION: &str = "rotation";
/// The member of [`ROTATION`] with the lifetime of a value.
pub const EVERY_SECONDS: &str = "everySeconds";
/// The output with the time of the last draw, in RFC 3339 format.
pub const DRAWN_AT: &str = "drawnAt";

/// Whether a type is that of a generator.
pub fn is_generator(type_name: &TypeName) -> bool {
    matches!(type_name.as_str(), PASSWORD | KEY_PAIR)
}

/// The names of the values that a generator draws.
pub fn outputs(type_name: &TypeName) -> &'static [&'static str] {
    match type_name.as_str() {
        PASSWORD => &["value"],
        KEY_PAIR => &["privateKey", "publicKey"],
        _ => &[],
    }
}

/// The [`GENERATION`] in a generator's properties.
pub fn generation<L: Clone>(properties: &Tree<L>) -> Option<u64> {
    properties.at(&Path::of([GENERATION]))?.into_plain()?.as_u64()
}

/// The lifetime of a value in milliseconds, if the properties have a schedule.
pub fn lifetime_millis<L: Clone>(properties: &Tree<L>) -> Option<u64> {
    let seconds = properties.at(&Path::of([ROTATION, EVERY_SECONDS]))?.into_plain()?.as_u64()?;
    Some(seconds.saturating_mul(1000))
}

/// Whether a step gives an existing generator a new value.
pub fn draws_again(step: &Step) -> bool {
    is_generator(&step.type_name)
        && match step.action {
            Action::Replace => true,
            Action::Update => {
                step.after.as_ref().and_then(generation) != step.before.as_ref().and_then(generation)
            }
            _ => false,
        }
}

impl Object {
    /// Whether its secrets may be sent to other resources. That excludes the built-in platform types, which
    /// have no target, and whose credentials never leave the platform.
    pub fn lends_secrets(&self) -> bool {
        self.target != TargetRev::default() || is_generator(&self.type_name)
    }
}

impl Row {
    /// Whether it is a generator whose value stays in the state when its resource is removed.
    pub fn is_retained_generator(&self) -> bool {
        let is_retained = |object: &Object| object.deletion_policy == crate::DeletionPolicy::Retain;
        is_generator(&self.type_name) && self.current.as_ref().is_some_and(is_retained)
    }

    /// Whether it was sent a secret of another row, as a whole value or, possibly, in one of its [texts](Metadata::texts_slot).
    pub fn takes_secret_of(&self, source: &RowId) -> bool {
        let Some(object) = &self.current else { return false };
        if !self.references.contains(source) {
            return false;
        }
        let is_held = |leaf: &StoredLeaf| matches!(leaf, StoredLeaf::Held { row, .. } if row == source);
        self.declared_metadata().texts_slot().is_some() || object.sent.leaves().any(is_held)
    }

    /// The paths of its secret strings that a later declaration, with this metadata, builds from the same
    /// [texts](Metadata::texts_slot). They differ only by the values that they refer to.
    pub fn texts_kept_by(&self, later: &Metadata) -> Vec<Path> {
        let own = self.declared_metadata().texts_slot();
        let mut paths = Vec::new();
        // Without a target, a literal secret is a bare digest too.
        let object = self.current.as_ref().filter(|object| object.target != TargetRev::default());
        if let Some(object) = object
            && own.is_some()
            && own == later.texts_slot()
        {
            object.sent.for_each_leaf(&mut |path, leaf| {
                if matches!(leaf, StoredLeaf::Digest(_)) {
                    paths.push(path.clone());
                }
            });
        }
        paths
    }
}
