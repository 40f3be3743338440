//! Names Terraform states alike in all clones of a repository, and finds the roots of a checkout that have one.

mod address;
mod checkout;

pub use address::initialised_state;
pub(crate) use address::{address_of, own_state};
pub(crate) use checkout::Checkouts;
