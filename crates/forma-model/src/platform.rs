//! The types of formations in a forma: the agent platform's, and custom ones.
//!
//! A schema must name a type in three segments, so `agent` is written `Formwork::Platform::agent`. The prefix comes off
//! where a forma is read, and from there on it is the one type that templates have.

use std::borrow::Cow;

/// What a schema puts before the name of such a type.
pub const PREFIX: &str = "Formwork::Platform::";

/// The name under which the schema of these types is imported. Every forma project has it.
pub const PACKAGE: &str = "formae";

/// The property by which a reference asks for the id of such a resource.
pub const ID: &str = "id";

/// The name of a type as the ledger has it.
pub fn type_name(declared: &str) -> &str {
    declared.strip_prefix(PREFIX).unwrap_or(declared)
}

/// Whether a type, by the name that the ledger has for it, is one of these. They live at no target.
pub fn has(type_name: &str) -> bool {
    !type_name.is_empty() && !type_name.contains("::")
}

/// The names that people may call a type by: the ledger's, and for one of these also that of its schema.
pub fn spellings(type_name: &str) -> Vec<Cow<'_, str>> {
    let declared = has(type_name).then(|| format!("{PREFIX}{type_name}").into());
    std::iter::once(type_name.into()).chain(declared).collect()
}
