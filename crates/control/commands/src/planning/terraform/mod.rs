//! The parts of planning that only the calls of Terraform modules and roots need.

pub(crate) mod declared_roots;
pub(super) mod kept_objects;
mod stored_variables;
