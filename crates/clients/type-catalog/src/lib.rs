//! Finds and describes the resource types of schema packages, for `formwork types`, the MCP server, the editor and the
//! hints of wrong imports.
//!
//! A plugin's descriptors have the provider's names for properties, and the author of a forma needs the names and types
//! of Pkl. So the modules are parsed, and never evaluated.

mod catalog;
mod describe;
mod example;
mod module;
mod rank;
mod resolve;
mod vocabulary;

pub use catalog::{Catalog, Entry, Matches, Package, PackageFiles, TypeKind, module_addresses};
pub use describe::{DescribeError, DescribedPart, Description, Nesting, Note, PropertyDescription};
pub use rank::{key, nearest_module, search_modules};
