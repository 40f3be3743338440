//! The core's own types.
//!
//! `formwork-model` is a released API, so its structs cannot gain a field. This crate is not published. It defines the
//! types that only the core uses, and re-exports those that the core shares with plugins.
//!
//! **Architecture invariant:** no I/O, no clock and no randomness. Each type is stored as the same JSON as its released
//! counterpart.

pub use formwork_model::*;
