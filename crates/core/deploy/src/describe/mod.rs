//! Turns a plan and its observations into the changes and the drift that users see.

pub mod attributes;
pub mod changes;
mod computed;
pub(crate) mod contents;
pub mod details;
pub mod drift;
pub mod known_drift;
pub mod read_marks;
pub(crate) mod reverted;
