//! The use cases of the two front ends: `forma/` applies, destroys and rolls back formae, and `formation/` deploys
//! templates. `operations/` follows and cancels their runs.
//!
//! The front ends do not use each other. `conventions.rs`, `formation_outputs.rs`, `formation_owner.rs` and `selection.rs`
//! know the records of both, and `planning.rs` has the work that their phases share.
//!
//! The terms that all use cases share are defined in [`formwork_services`].

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

pub mod apply;
pub mod conventions;
pub mod destroy;
mod export;
pub mod formae;
pub mod operations;
pub mod plan_file;
pub mod planning;
pub mod records;
pub mod rotate;
pub mod start;
pub mod state;
pub mod template;
pub mod undo;
