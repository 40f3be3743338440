//! Executes and recovers operations, and observes live objects.
//!
//! `engine-core` decides and this crate acts: it owns the clock, the tasks and the calls.
//!
//! **Commit before acting.** Each turn of an operation ends in one commit, and only then do its actions start
//! (`run::driver::Driver::turn`). Nothing else in this crate starts an operation's calls.
//!
//! **Architecture invariant:** nothing here plans, parses a language, or formats output for users.
//!
//! # Terms
//!
//! - An object's `sent` has the properties of its last write, and its `echo` has the provider's response.
//! - To *conceal* a value is to replace it with its digest, which is the form that is stored. *Secret places* are the
//!   paths at which an object's properties are concealed.
//! - A deleted object's *contents* are the other objects that are lost with it.
//! - A *claim* reserves an object, or its name, for one row.
//! - A *turn* of an operation is one batch of its records, which is committed as a whole.
//!
//! The terms that many crates share, such as row and slot, are defined in `formwork_core_model`.
//! Those of one operation, such as permit, intent and fill, are defined in `formwork_engine_core`.

mod calls;
mod concurrency;
mod engine;
mod log;
mod monitor;
mod opened_row;
mod opinions;
mod options;
mod owners;
mod private;
pub mod progress;
mod reads;
mod registry;
mod requests;
mod run;
mod scope_record;
mod secrets;
mod shared;
mod slots;
mod targets;
mod terraform;
pub mod versions;

pub use calls::place::Misplaced;
pub use calls::rate::Share;
pub use concurrency::Requester;
pub use engine::Engine;
pub use formwork_engine_core::{Limits, PendingUndo, Waiting, WaitsFor};
pub use formwork_planner::SecretIndex;
pub use formwork_store_core::{Clock, SystemClock};
pub use monitor::{CallEnding, CallRecord, Monitor, PluginCall};
pub use opened_row::OpenedRow;
pub use opinions::AskRequest;
pub use options::EngineOptions;
pub use owners::{DeclaredTargets, NameConflict, OwnerFate, OwnerSearch, Reach, may_take_over};
pub use private::FreshPrivate;
pub use reads::contents::Transition;
pub use reads::discover::{
    DiscoverRequest, Discovered, Discoveries, FormerSecrets, Reachability, Undiscovered, Unsupported,
};
pub use reads::group_edits::{EditAnswer, EditQuestion};
pub use reads::import::{ImportAnswers, ImportQuestion, ImportedObject};
pub use reads::review::ReviewPlan;
pub use reads::scope::Endpoint;
pub use registry::{Clash, Registry};
pub use requests::{BeginError, BeginRequest, CancelOutcome, ObserveRequest};
pub use run::closed_scopes::{ClosedScope, ClosedScopes};
pub use run::handle::{Finished, OperationHandle};
pub use run::hooks::{Ending, Hooks, NoHooks};
pub use run::interrupted::{Neighbours, Resumption};
pub use run::owner_name::{owner_id, server_of};
pub use scope_record::{ScopeRecord, Standing, config_digest};
pub use secrets::quoted_parts::PartRedactor;
pub use terraform::roots::DeclaredRoot;
