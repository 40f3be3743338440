//! The keys that can be set in a resource of some type.

use super::Schema;
use std::collections::BTreeSet;

/// The fields of a type, those of nested objects dotted. The resource itself is the field without a name.
#[derive(Clone, Debug)]
pub struct Fields(pub BTreeSet<String>);

impl Fields {
    /// Returns the fields of a schema.
    pub fn of(schema: &Schema) -> Self {
        Self(schema.fields.iter().cloned().collect())
    }

    /// What a key of a field's object is called.
    pub fn within(outer: &str, key: &str) -> String {
        if outer.is_empty() { key.to_owned() } else { format!("{outer}.{key}") }
    }

    /// Whether the type has this field.
    pub fn contains(&self, field: &str) -> bool {
        self.0.contains(field)
    }

    /// Whether a field is an object with fields of its own; anything else may have keys of all kinds.
    pub fn is_object(&self, field: &str) -> bool {
        let prefix = format!("{field}.");
        field.is_empty()
            || self.0.range(prefix.clone()..).next().is_some_and(|next| next.starts_with(&prefix))
    }
}
