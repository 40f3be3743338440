//! Turns a plan and its observations into the changes that users see. It does no I/O.

mod changed_parts;
pub mod changes;
pub(crate) mod contents;
pub mod details;

pub use changed_parts::changed_parts;
