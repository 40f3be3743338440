//! The library's errors. Each has a message for people, and the fields that a program needs to present it differently.

mod all;
mod file;
mod forma;
mod pkl;
mod project;
mod schema;
mod session;

pub use all::AllError;
pub use file::FileError;
pub(crate) use forma::with_cause;
pub use forma::{LoadError, UsageError};
pub use pkl::{EvalError, Overrun};
pub(crate) use pkl::{MEMORY_HINT, TIME_HINT};
pub use project::{LocalFiles, ProjectError};
pub use schema::SchemaError;
pub use session::SessionError;
