//! The integration tests of this crate, linked as one program.

mod ahead;
mod aliases;
mod cancellation;
mod command;
mod corpus;
mod depth;
mod details;
mod engine;
mod hostile;
mod memory;
mod session;
mod stdlib_coverage;
mod stdlib_inventory;
