//! Schema packages with one tree of modules for each version of an API.
//!
//! Which versions there are ([`SchemaManifest`]), which one a namespace's targets speak ([`resolve`]), which modules that
//! leaves an extract ([`Dispatch`], [`Narrowing`]), what a forma says that its targets' versions lack ([`check`]), what a
//! type is across versions ([`merged`]), what of a package's layout makes trouble ([`pitfalls`]), and how two versions
//! differ ([`SchemaDiff`]).

mod check;
mod diff;
mod dispatch;
mod manifest;
mod merge;
mod narrow;
mod pitfalls;
mod resolve;

pub use check::check;
pub use diff::{ChangedField, ChangedHint, Renamed, SchemaDiff, TypeDiff};
pub use dispatch::{Configs, Dispatch, SchemaLocation};
pub use manifest::{SchemaManifest, is_version, version_order};
pub use merge::merged;
pub use narrow::Narrowing;
pub use pitfalls::{Pitfall, pitfalls};
pub use resolve::{Speaker, VERSION_KEYS, VersionError, Versions, resolve, speaks};

#[cfg(test)]
mod tests;
