//! The integration tests of this crate, linked as one program.

mod as_saved;
mod cases;
mod common;
mod constraints;
mod following_hints;
mod lowering;
mod parameters;
mod parsing;
mod redacted_source;
mod rows;
mod schema;
mod targets;
mod warnings;
