//! The integration tests of this crate, linked as one program.

mod ahead;
mod corpus;
mod depth;
mod engine;
mod hostile;
mod session;
mod stdlib_coverage;
mod stdlib_inventory;
