//! The deploy pipeline. A front end lowers its language to a `Desired`, and then uses these stages:
//!
//! | stage | job | where |
//! |---|---|---|
//! | `EffectAuthoriser` | authorises what a request reads, connects to and changes, as that becomes known | `effects/` |
//! | `Locator` | finds rows, and where their targets lead | `locate/` |
//! | `Observer` | reads the live state, and detects moves | `observe/`, `refresh/` |
//! | `Importer` | reads the objects that are imported | `import/` |
//! | `Consultant` | validates and plans with the plugins | `consult/` |
//! | `Describer` | lists a plan's changes and drift | `describe/` |
//! | `Assessor` | judges the finished plan, with the list in `guards/` | `assess/` |
//! | `Starter` | starts the operation and records its history | `start.rs`, `history/` |
//!
//! Stages and guards share the checks in `host.rs`, `locks.rs`, `approval/`, `rehearsal/` and `rules/`. `stages.rs`
//! builds all of them.
//!
//! **Architecture invariant:** nothing here knows a front end or can reach a use case. Where stacks
//! differ by front end, the pipeline asks [`conventions::StackConventions`].
//!
//! **Architecture invariant:** every operation starts in `Starter::start`: applies, destroys and rollbacks of both front
//! ends, state edits, rotations and policies. No use case holds the engine; their handles cannot start anything.
//!
//! # Terms
//!
//! - An *endpoint* is a target's configuration with its secrets.
//! - A resource's *settings*, such as its deletion policy, exist only in the state and are not sent to a provider.
//! - A *slot* is one of an operation's named secrets.
//! - `seen` names an observation.
//!
//! The terms that all use cases share are defined in [`formwork_services`].

#![allow(missing_docs, reason = "most public items only serve the other crates of the use cases")]

pub mod approval;
pub mod assess;
pub mod confirmations;
pub mod consult;
pub mod conventions;
pub mod describe;
pub mod effects;
mod handler_limits;
pub mod history;
pub mod host;
pub mod import;
pub mod interrupted;
pub mod interrupted_renames;
pub mod kept_safeguards;
pub mod locate;
mod locks;
pub mod observe;
pub mod omitted;
pub mod options;
pub mod refresh;
mod rehearsal;
pub mod restore;
pub mod secrets;
pub mod sent_code;

pub mod guards;
pub mod rules;
pub mod saved_plan;
mod side_records;
pub mod stages;
pub mod start;
pub mod takeover;
pub mod target_replacement;
mod versions;
mod working_directory;
