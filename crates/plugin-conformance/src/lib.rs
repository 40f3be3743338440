//! Test suites for plugins: [`conformance`] checks the contract of each call, and [`lifecycle`] takes resources from
//! creation to deletion.

mod calls;
pub mod conformance;
mod hints;
pub mod lifecycle;

pub use calls::{Calls, Ended};
pub use hints::{OwnPart, TypeHints};
