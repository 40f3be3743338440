//! External readers: separate processes that read modules and resources for the evaluator, over Pkl's documented
//! message-passing protocol.
//!
//! - [`Process`] runs such a process; [`ExternalReader`] connects it to an evaluator.
//! - [`serve()`] is the other side: it makes this process an external reader.
//!
//! **Architecture invariant:** the other side is not trusted. Messages are limited in size, requests time out, and
//! any breach of the protocol ends the conversation with one error.

mod message;
mod process;
mod readers;
mod serve;

pub use message::{LARGEST_MESSAGE, MessageError};
pub use process::{Command, Process, ProcessError};
pub use readers::ExternalReader;
pub use serve::{ServeError, Served, serve};
