//! The agent platform's resource types as one in-process plugin over the store's objects.
//!
//! A type is one file in `types/`: schema, static check, references, unique keys, what deleting it
//! means and what REST shows of it. Adding a type is adding a file and one line to a list in `registry`.
//!
//! **Architecture invariant:** the platform opens no connection and contains no SQL. Each call is
//! one closure for [`Store::domain`](formwork_store_core::Store::domain): one transaction that checks the
//! fence, answers a repeated token with the stored outcome, changes objects and stores the outcome. Nothing
//! here knows of templates, stacks or plans.
//!
//! Each layer imports only from those before it:
//!
//! 1. Values and stored forms, such as `node`, `findings`, `document`, `references` and `route`.
//! 2. `definition`: the trait of a type, and the catalogue as a container.
//! 3. Writing an object (`draft`, `rewrite`), and the events and queued work that follow (`automation`).
//! 4. `types`, and `observer`, which reacts to their writes.
//! 5. `registry`, which lists the types and builds the catalogue.
//! 6. `deletion`, and the entry points: `plugin`, `rest`, `records`, `work`, `ingested` and `migration`.
//!
//! Layers 3 and 4 look up other types in the catalogue of the [`Env`] that their caller passes in.
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) is a Pkl file that declares stacks, targets and resources.
//! - A *formation* is one named deployment of a *template*, which is a YAML or JSON document that declares resources.
//! - A *refusal* is an error that changed nothing.
//! - The *system part* of a stored object is its map `system`, which only the server writes.
//!
//! The terms that many crates share, such as row and slot, are defined in `formwork_core_model`.

mod automation;
mod body;
mod call_hooks;
mod caller;
mod credentials;
mod cron;
mod definition;
mod deletion;
mod deletion_rules;
mod document;
mod draft;
mod dry_run;
mod failure;
mod fields;
mod findings;
mod history;
mod ids;
mod in_use;
pub mod ingested;
mod json_logic;
mod marks;
pub mod migration;
pub mod models;
mod node;
mod not_running;
mod observer;
mod pause;
#[cfg(test)]
mod permissions;
mod platform;
mod plugin;
mod policy_document;
mod project;
mod properties;
pub mod pruning;
pub mod purged;
pub mod records;
mod redaction;
mod references;
mod registry;
mod rest;
mod retention;
mod rewrite;
mod route;
mod signing;
mod tags;
mod types;
mod versions;
mod view;
pub mod work;

pub use call_hooks::CallHooks;
pub use caller::{Caller, CallerKind};
pub use credentials::{policy_document, shown_properties};
pub use definition::{Env, PlatformCatalog};
pub use deletion_rules::PlatformDeletionRules;
pub use dry_run::{DryRun, DryRunError, DryRunObject, DryRunWrite, Objection, Referrer};
pub use platform::Platform;
pub use project::{ProjectChange, ProjectSettings, TraceContentMode};
pub use records::append_message;
pub use registry::builtin_actions;
pub use rest::{
    FileBytes, MOST_FILE_BYTES, Made, MaySee, PlatformError, RestList, TypeSchemas, openapi_schemas,
    page_where, rest_routes, rest_schema,
};
pub use route::{
    ActionBody, ActionField, ActionMethod, DeleteStatus, RelatedList, RestAction, RestParent, RestRoute,
    UpdateMode,
};
pub use tags::tags_body;
pub use types::api_key::{ApiKeyRecord, credential_lifetime};
pub use types::memory::glob_matches;
pub use types::message::ensure_session_open;
