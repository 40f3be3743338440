//! Converts between the declared and the stored names of the agent platform's resource types, and of custom ones.
//! Templates (JSON or YAML) and formae can both declare these types.
//!
//! A schema must name a type in three segments, so `agent` is written `Formwork::Platform::agent`. The prefix is
//! removed when a forma is read, which gives the same type name that templates use.

use std::borrow::Cow;

/// The prefix of these types in a schema.
pub const PREFIX: &str = "Formwork::Platform::";

/// The name under which the schema of these types is imported. Every forma project has it.
pub const PACKAGE: &str = "formae";

/// The property through which a reference selects the id of such a resource.
pub const ID: &str = "id";

/// Returns the stored name of a declared type, which has no [`PREFIX`].
pub fn type_name(declared: &str) -> &str {
    declared.strip_prefix(PREFIX).unwrap_or(declared)
}

/// Whether a stored type name is that of a platform or custom type. Unlike a plugin's type, such as
/// `POSTGRES::Database::Publication`, it has no `::`, and its resources need no target (connection to a provider).
pub fn is_platform_type(type_name: &str) -> bool {
    !type_name.is_empty() && !type_name.contains("::")
}

/// Returns the names by which users may refer to a type: the stored one and, for a platform type, the prefixed one.
pub fn spellings(type_name: &str) -> Vec<Cow<'_, str>> {
    let declared = is_platform_type(type_name).then(|| format!("{PREFIX}{type_name}").into());
    std::iter::once(type_name.into()).chain(declared).collect()
}
