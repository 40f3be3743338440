//! Projects through the binary: `init`, their types, their environments, and a shared data directory.

pub(crate) mod all_formae;
mod data_directory;
mod environments;
mod exit_codes;
mod hints;
mod init;
pub(crate) mod named_environments;
mod ownership;
mod types;
