//! Versions that a project adds: a table of one version, from which its tree is generated like the built-in ones.
//!
//! The tree has the kinds that the plugin has types for. Any other kind gets a class like a CRD's.

use super::{Api, any_minor, modules};
use crate::kinds;
use crate::openapi::{OpenApi, Rows};
use crate::table;

/// The table of a version, without its first line.
///
/// # Errors
/// A message if the documents do not describe Kubernetes' core kinds, or have a name that Pkl modules cannot have.
pub fn added_table(minor: u32, api: &OpenApi) -> Result<String, String> {
    let known = api.kinds().filter(|served| {
        served.is_stable() && kinds::by_manifest(&served.api_version, &served.kind).is_some()
    });
    let mut rows = Rows::default();
    rows.add_kinds(minor, api, known);
    let text = rows.text();
    checked(minor, &text)?;
    Ok(text)
}

/// The modules of an added version such as `v1.37`: each one's path in the package, and its text.
///
/// # Errors
/// A message if the text is not a valid table of that version.
pub fn added_tree(version: &str, text: &str) -> Result<Vec<(String, String)>, String> {
    let minor = any_minor(version).filter(|minor| super::version(*minor) == version);
    let minor = minor.ok_or_else(|| "its name is not a version of Kubernetes, such as `v1.37`".to_owned())?;
    Ok(modules::tree(checked(minor, text)?))
}

/// Parses a table, and checks that it describes the core kinds of this version.
fn checked(minor: u32, text: &str) -> Result<Api, String> {
    let table = table::of_text(text)?;
    let namespace = kinds::by_manifest("v1", "Namespace").and_then(|kind| table.row(kind));
    if namespace.is_some_and(|row| row.minors.contains(&minor))
        && table.classes.contains_key(super::properties::METADATA)
    {
        return Ok(Api { table, minor });
    }
    Err(format!("it does not describe the core kinds of Kubernetes 1.{minor}"))
}
