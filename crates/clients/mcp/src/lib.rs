//! The MCP server for coding assistants: the protocol, the tools, the size of their results, and the person's consent.
//!
//! It evaluates nothing and opens no session. A tool hands a [`Job`] to the [`Backend`], which runs it as a command of
//! the CLI would.
//!
//! **Architecture invariant:** [`Job::Start`] is made only in `tools/apply.rs`, after the person has answered a question
//! about that very plan.
//!
//! # Terms
//!
//! - The person is the user of the assistant.
//! - A *source* declares resources. It is a *forma*, which is a Pkl file, or a *template*, which is a YAML or JSON
//!   document.
//! - A *formation* is one named deployment of a template.
//! - A *target* is a provider configuration: an address and credentials.

#![deny(clippy::print_stdout, clippy::print_stderr, clippy::exit)]

mod backend;
mod consent;
mod failure;
mod limit;
mod plans;
mod reach;
mod server;
mod tools;
mod transport;
mod types;

pub use backend::{Backend, Get, INTERRUPTED, Job, PlanJob, Reply, SavedPlan, Schemas, Source};
pub use failure::{Audience, CONFINED_HINT, Failure};
pub use reach::Reach;
pub use server::{Options, serve};
