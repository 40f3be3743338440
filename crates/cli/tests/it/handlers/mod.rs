//! Custom resource types through the real binary, against the example handler: its record lives in
//! the test's process and not in the one that deploys.

#![allow(clippy::format_push_string, reason = "goldens are built line by line")]

mod boot;
mod decisions;
mod kill;
mod matrix;
mod meanwhile;
mod progress;
mod protocol;
mod replacement;
mod rollback;
mod side_by_side;
mod unregistered;
mod validation;
mod wire;
pub(crate) mod world;
