//! The parts of a group that only the calls of Terraform modules and roots have.

pub(super) mod call;
pub(super) mod code;
pub(super) mod ephemeral;
pub(super) mod log;
