//! The integration tests of this crate, linked as one program.

mod files;
mod hints;
mod indexed;
mod processes;
mod verify;
