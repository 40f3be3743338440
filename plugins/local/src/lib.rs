//! The `LOCAL` plugin: files, random values, keys and certificates below one directory of this machine.
//!
//! A *target* (a provider configuration) names the directory, which is its root. Files, directories and links are at
//! their paths in it. Random values, keys and certificates exist nowhere else, so each is a record: a file in
//! `.formwork/` below the root, which only the plugin's user can read.
//!
//! **Architecture invariant:** files are reached by `confined` alone, which never leaves the root. No
//! result of a call holds a secret, except a read that is told not to redact.

mod confined;
mod fault;
mod fields;
mod fs;
mod kept;
mod local_type;
mod package;
mod plugin;
mod random;
mod records;
mod target;
mod tls;

pub use package::{ABOUT, FILES, serve};
pub use plugin::{LocalPlugin, NAMESPACE};
