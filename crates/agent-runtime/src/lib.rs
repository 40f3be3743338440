//! Runs what is deployed: agents, tools, orchestrations, evals, triggers and webhooks.
//!
//! The files at the top are shared: [`Runtime`], its records and transactions, callers, errors and the table of routes.
//! Each folder is one topic and lists its own routes.
//!
//! **Architecture invariant:** every outbound request goes through [`egress`], and a secret is filled in only there or
//! in the function that builds that request. Nothing that came from a model or a user is searched for secret tokens.

mod caller;
pub mod conversations;
pub mod egress;
mod error;
pub mod generation;
pub mod guardrails;
pub mod jobs;
pub mod knowledge;
pub mod logic;
pub mod models;
mod records;
pub mod route;
mod runtime;
mod schema;
pub mod tools;
pub mod usage;

pub use caller::{Caller, Lineage, Permit, StoredCaller};
pub use error::{Error, Result};
pub use records::{Record, Tx};
pub use runtime::{Runtime, RuntimeParts, Variables};
