//! The integration tests of this crate, linked as one program.

mod files;
mod processes;
mod verify;
