//! Custom resource types through the real binary, against the example handler: its record lives in
//! the test's process and not in the one that deploys. The rules that need no process are tested in
//! `crates/server/server/tests/it/handlers`.

#![allow(clippy::format_push_string, reason = "goldens are built line by line")]

mod boot;
mod decisions;
mod kill;
mod progress;
mod protocol;
mod replacement;
mod side_by_side;
mod validation;
pub(crate) mod world;
