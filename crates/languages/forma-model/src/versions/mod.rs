//! Schema packages with one tree of modules for each version of an API.
//!
//! [`SchemaManifest`] lists the versions, and [`resolve`] picks the one that a namespace's targets use. [`Dispatch`]
//! and [`Narrowing`] select the modules for an extract. [`check()`] finds types and fields that a target's version
//! lacks, [`merged`] combines a type across versions, [`pitfalls()`] finds layout mistakes, and [`SchemaDiff`]
//! compares two versions.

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
pub use resolve::{VERSION_KEYS, VersionError, VersionedTarget, Versions, resolve, target_version};

#[cfg(test)]
mod tests;
