//! The names in a record, for code that shows one without knowing the record's type.

use crate::StoredObject;
use serde::Deserialize;

/// The members by which records are named.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub struct RecordNames<'a> {
    /// The label of a stack.
    pub label: Option<&'a str>,
    /// The name of a formation, a token or a sign-on rule.
    pub name: Option<&'a str>,
    /// The name of a user or a service account.
    pub username: Option<&'a str>,
}

impl<'a> RecordNames<'a> {
    /// The label of a stack, or the name of a formation.
    pub fn stack(self) -> Option<&'a str> {
        self.label.or(self.name)
    }

    /// The name of a user, or of a credential that acts by itself.
    pub fn actor(self) -> Option<&'a str> {
        self.username.or(self.name)
    }
}

impl StoredObject {
    /// Its names; none if they are damaged. The rest of the document is not decoded.
    pub fn names(&self) -> RecordNames<'_> {
        RecordNames::deserialize(&self.doc).unwrap_or_default()
    }
}
