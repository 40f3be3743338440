//! Fetches Terraform and OpenTofu modules, and installs them by their checksums.
//!
//! ```text
//! Source ─► Fetcher::bundle ─► Bundle: the module and all that it calls ─► Store::install
//! ```
//!
//! **Architecture invariant:** this crate runs nothing that it fetches. The same files from the same source have the same
//! checksum on every machine.
//!
//! # Terms
//!
//! - A *pin* is the exact version or commit that a source resolved to.

mod archived;
mod bundle;
mod checkout;
mod error;
mod fetch;
mod git;
mod local;
mod offline;
mod root;
mod root_files;
mod source;
mod store;

pub use bundle::{Bundle, module_constraint, terraform_constraint};
pub use error::ModuleError;
pub use fetch::{Fetcher, Pins};
pub use local::{Link, LocalFiles, relative_source};
pub use offline::check_packed;
pub use root::RootOptions;
pub use source::{Origin, Source, split_version};
pub use store::Store;
