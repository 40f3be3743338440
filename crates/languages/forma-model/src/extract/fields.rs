//! The settable keys of a resource type.

use super::Schema;
use std::collections::BTreeSet;

/// The fields of a type, with dotted paths for nested objects. The empty path is the resource itself.
#[derive(Clone, Debug)]
pub struct Fields(pub BTreeSet<String>);

impl Fields {
    /// Returns the fields of a schema.
    pub fn from_schema(schema: &Schema) -> Self {
        Self(schema.fields.iter().cloned().collect())
    }

    /// Returns the dotted path of `key` within the field `outer`.
    pub fn within(outer: &str, key: &str) -> String {
        if outer.is_empty() { key.to_owned() } else { format!("{outer}.{key}") }
    }

    /// Whether the type has this field.
    pub fn contains(&self, field: &str) -> bool {
        self.0.contains(field)
    }

    /// Whether a field is an object with declared fields. Any other field may have arbitrary keys.
    pub fn is_object(&self, field: &str) -> bool {
        let prefix = format!("{field}.");
        field.is_empty()
            || self.0.range(prefix.clone()..).next().is_some_and(|next| next.starts_with(&prefix))
    }
}
