//! The provider bridge: runs a Terraform or OpenTofu provider as a plugin.
//!
//! `bridge` answers Formwork's calls with the provider's (`calls`), which go over the `wire` to a `provider` process.
//! `value` has the pure rules for values. See `plugins/terraform/ARCHITECTURE.md`.
//!
//! **Architecture invariant:** the bridge has no code for a single provider or type, only the data of `type_facts`. The
//! provider decides the changes, and its state is stored verbatim.
//!
//! # Terms
//!
//! - A *target* is a provider configuration: an address and credentials.
//! - A *receipt* is a local file that records the start and the outcome of a change under its client token, so that the
//!   outcome can be recovered after a crash.
//! - A *doubt* is an object that a killed run of a module may have created without saving it in the state.
//! - The *bridge* is the plugin that answers each of Formwork's calls with a few calls to a Terraform provider.
//! - A *loan* is one connection through which a module's run uses a provider process of the bridge.
//! - A *respelling* turns null into a zero value (`""`, `0`, `false` or an empty collection), or back.
//!
//! The terms that many crates share, such as row and slot, are defined in `formwork_core_model`.

mod bridge;
mod calls;
mod confinement;
mod declared;
mod directory;
pub mod export;
mod failure;
pub mod generate;
pub mod installed;
mod json;
mod kinds;
mod local_files;
pub mod module;
pub mod naming;
mod object;
mod object_names;
mod options;
mod package;
mod provider;
mod receipts;
pub mod schema;
mod secrets;
pub mod state_file;
#[cfg(test)]
mod tests;
mod type_facts;
mod value;
mod versions;
mod wire;

pub use bridge::Bridge;
pub use options::{Limits, Options};
pub use package::{open, serve};
pub use provider::{Launch, ProviderError, fetch_schema};
pub use type_facts::add_hints;
pub use versions::written_by;
