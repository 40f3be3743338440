//! Confines the programs that a server runs, with Linux's Landlock. See `crates/base/sandbox/ARCHITECTURE.md`.
//!
//! A server has one [`Policy`], which names its own files. Each program gets a [`Sandbox`] of that policy.
//!
//! **Architecture invariant:** if a sandbox cannot be entered, its work is not done.

mod kernel;
#[cfg(target_os = "linux")]
mod linux;
mod paths;
mod policy;
mod sandbox;
#[cfg(test)]
mod tests;

pub use kernel::Kernel;
pub use policy::{Policy, add_to_list};
pub use sandbox::{Grant, Revision, Sandbox};
