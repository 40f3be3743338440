//! Test suites for plugins: [`conformance`] checks the contract of each call, and [`lifecycle`] takes resources from
//! creation to deletion.
//!
//! # Terms
//!
//! - A *contract* is a rule that every plugin must obey.
//! - A *scenario* is a template that a plugin's author supplies, with variants that update and replace its resources.

mod calls;
pub mod conformance;
mod hints;
pub mod lifecycle;

pub use calls::{Calls, Ended};
pub use hints::{OwnPart, TypeHints};
