//! Finds, downloads, verifies and unpacks Terraform and OpenTofu providers.
//!
//! [`Sources::find`] chooses a version, and [`ProviderRelease::fetch`] puts its files into a directory. [`modules`] has the
//! protocol of the same registries for modules.
//!
//! **Architecture invariant:** this crate runs nothing that it fetches, writes only below the directory that it is
//! given, and reads no environment variable.

mod address;
mod archive;
mod brainpool;
mod cli_config;
mod constraint;
mod credentials;
mod directory;
mod error;
mod hash;
mod links;
mod mirror;
mod module_archive;
pub mod modules;
mod oci;
mod package;
mod page;
mod registry;
mod retry;
mod signature;
mod sources;
mod terraform_lock;
mod web;

pub use address::{Address, DEFAULT_HOST, HASHICORP_HOST, platform};
pub use cli_config::{CliConfig, Method};
pub use constraint::Constraint;
pub use error::InstallError;
pub use oci::OciMirror;
pub use package::{Origin, Package, ProviderRelease, Trust};
pub use retry::Patience;
pub use semver::Version;
pub use sources::{Source, Sources};
pub use terraform_lock::{TERRAFORM_LOCK, TerraformLock, TerraformPin};
pub use web::{Notice, Web};
