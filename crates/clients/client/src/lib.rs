//! The client side of Formwork: opens a [session], loads a [project], and evaluates and plans a [forma].
//!
//! A program fills in a [`Context`](context::Context) and passes it to those functions. Failures come back as the enums
//! in [`error`], and everything else that a user should know reaches the context's [`Observer`](context::Observer).
//!
//! **Architecture invariant:** this crate never prints, prompts, handles a signal or ends the process, and it parses no
//! command line. Its caller may use standard input and output for a protocol: only a variable file named `-` is read from
//! there, and never under a confinement.
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) declares stacks, targets and resources, in a Pkl file or as evaluated JSON. Its
//!   *properties* are its input variables.
//! - `@formae` is Formwork's built-in Pkl package.
//! - A *source* is a part of a forma, such as a Helm chart, that an *expander* turns into resources.
//! - A *lookup* reads a data source or another stack's outputs from the server while a forma is evaluated.
//! - A *tree* is the directory of a schema package's modules for one version of the provider's API. It is named after
//!   the version.
//! - A *confinement* limits the files, environment variables and programs that an evaluation may use.
//! - The *agent* is the long-running server of a data directory. It is unrelated to the deployed AI agents.

#![deny(clippy::print_stdout, clippy::print_stderr, clippy::exit)]

pub mod addresses;
mod commit_url;
mod confinement;
pub mod context;
pub mod env_file;
pub mod ephemeral;
pub mod error;
pub mod files;
pub mod forma;
mod job_logins;
mod linked_states;
mod locked_providers;
pub mod lookups;
mod named_state;
pub mod packages;
mod pipes;
pub mod pkl;
pub mod plan_rules;
pub mod project;
mod project_file;
pub mod reads;
pub mod roots;
pub mod session;
pub mod settings;
pub mod sops;
pub mod source_report;
pub mod state_addresses;
pub mod types;
pub mod variable_text;
