//! Runs what is deployed: agents, tools, orchestrations, evals, triggers and webhooks.
//!
//! The files at the top are shared: [`Runtime`], its records and transactions, callers, errors and events. Each folder
//! is one topic and lists its own routes. A topic uses only those below it, and `service.rs` joins them all.
//!
//! **Architecture invariant:** every outbound request goes through [`egress`], and a secret is filled in only there or
//! in the function that builds that request. Nothing that came from a model or a user is searched for secret tokens.
//!
//! # Terms
//!
//! - An *agent process* is a long-running Formwork server. An *agent* alone is an AI agent.
//! - A *generation* is one run of an agent: a loop of model calls and tool calls that produces one reply. A *follow-up*
//!   is the generation that starts after a person decides on an approval.
//! - A *trace* is the record of a generation's steps.
//! - A *run* is one execution of an orchestration, which is a graph of nodes.
//! - An *eval* is a test on a dataset.
//! - A *firing* is one activation of a trigger, or the queued record of it.
//! - A *converter* is a tool or an agent that extracts the text of an uploaded file.

pub mod approvals;
mod caller;
mod causes;
pub mod cloud_auth;
mod code;
pub mod conversations;
mod depth;
pub mod egress;
mod error;
pub mod events;
mod exceptions;
pub mod generation;
pub mod guardrails;
mod ingestion;
pub mod jobs;
pub mod knowledge;
mod listing;
pub mod logic;
pub mod models;
mod records;
mod redaction;
pub mod route;
mod runtime;
mod schema;
mod service;
pub mod tool_context;
pub mod tools;
pub mod usage;
mod whole;

pub use caller::{Caller, Lineage, Permit, StoredCaller};
pub use code::Code;
pub use error::{Error, Result};
pub use ingestion::extract_text_if_asked;
pub use records::{Record, Tx};
pub use runtime::{Runtime, RuntimeParts, Variables};
pub use service::{openapi_document, specs};
