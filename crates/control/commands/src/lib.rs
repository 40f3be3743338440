//! The use cases of the two front ends: `forma/` applies, destroys and rolls back formae, and `formation/` deploys
//! templates. `operations/` follows and cancels their runs.
//!
//! The front ends do not use each other. `conventions.rs`, `formation_outputs.rs`, `formation_owner.rs` and `selection.rs`
//! know the records of both, and `planning.rs` has the work that their phases share.
//!
//! The terms that all use cases share are defined in [`formwork_services`].

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

pub mod conventions;
pub mod forma;
pub mod formation;
mod formation_outputs;
mod formation_owner;
pub mod operations;
mod planning;
pub mod selection;
