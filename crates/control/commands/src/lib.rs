//! The commands that change or show stacks, in three levels. Each uses only lower ones.
//!
//! 1. The verbs: `apply/`, `destroy/`, `undo/`, `rotate/`, `state/`, `export/` and `template/`. None imports another, except
//!    that `template/` returns to a revision through `undo/`.
//! 2. `planning/` turns a desired state into a plan that the guards can assess. It knows no verb.
//! 3. `records/` reads and writes the records of stacks and formations. It never plans.
//!
//! The verbs of formae are methods of the types in `formae.rs`, and end in `start.rs`. Two files use both `apply/` and
//! `destroy/`: `plan_file.rs` and `destroy_request.rs`. `operations/` follows and cancels runs, and `conventions.rs` tells the
//! pipeline how the stacks of formae differ from formations.
//!
//! The terms that all use cases share are defined in [`formwork_services`].
//!
//! # Terms
//!
//! - A stack's *upstream* is a stack from which it takes values. It is *behind* if one has changed since it was
//!   applied.

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

pub mod apply;
pub mod conventions;
pub mod destroy;
mod destroy_request;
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
