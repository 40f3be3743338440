//! The language server for formae: Pkl files that declare stacks, targets and resources.
//!
//! ```text
//! input ─► wire ─► server ─► requests ─► pkl-analysis ◄─ workspace      answered at once, from syntax
//!                    │  ▲
//!                    ▼  │ findings
//!                    check ─► the client library, as `validate` uses it      on another thread
//! ```
//!
//! **Architecture invariant:** opening a file is harmless. Every evaluation is [confined](formwork_client::pkl::Confinement),
//! and the state is read only if the user has enabled [`Settings::live_state`].
//!
//! # Terms
//!
//! - An *entry forma* is a forma that a check evaluates, as opposed to a module that it imports.
//! - The *live state* is the stored state, with which formae are compared if the user enables that.

#![deny(clippy::print_stdout, clippy::exit)]

mod check;
mod documents;
mod published;
mod requests;
mod server;
mod settings;
mod wire;
mod workspace;

pub use server::{Ending, serve};
pub use settings::Settings;
pub use wire::MAX_MESSAGE_BYTES;
