//! The rules that hold only for the calls of Terraform modules and roots. The later stages apply them.

pub(crate) mod code_edits;
mod declared_roots;
pub(crate) mod steps;
pub mod validation;

pub use declared_roots::{declare_roots, is_root_of};
