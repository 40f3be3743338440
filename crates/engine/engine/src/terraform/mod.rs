//! The rules that hold only for the calls of Terraform modules and roots.

pub(crate) mod config;
pub(crate) mod roots;
