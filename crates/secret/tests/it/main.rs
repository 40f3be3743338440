//! The integration tests of this crate, linked as one program.

mod key_file;
mod keys;
mod redaction;
mod sealing;
