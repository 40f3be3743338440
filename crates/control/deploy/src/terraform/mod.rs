//! The rules that hold only for the calls of Terraform modules and roots. The later stages apply them.

pub(crate) mod code_edits;
mod declared_roots;
pub(crate) mod steps;
pub mod validation;

pub use declared_roots::{declare_roots, is_root_of};

/// The id of the record which says that a root was destroyed, or is new.
pub fn absent_root_id(stack: &formwork_core_model::StackId, label: &str) -> String {
    format!("absent_root_{}", formwork_core_model::sha256_hex(format!("{stack}/{label}").as_bytes()))
}
