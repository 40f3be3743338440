//! The use cases: the only code that connects front ends, planner, engine and store. Each command or route is one call
//! of [`Control`].
//!
//! ```text
//! validate → observe → plan → authorise → start → run → finish
//! ```
//!
//! | folder | job | may use |
//! |---|---|---|
//! | `access/` | permission checks, users, tokens, the audit log | |
//! | `deploy/` | the pipeline that both front ends share (`Deployer`) | `access` |
//! | `operations/` | reading, following and canceling operations | `access` |
//! | `formation/` | templates, parameters, revisions, saved plans | the above |
//! | `forma/` | stacks, patches, cascades, plan files | `access`, `deploy` |
//! | `background/` | sync, discovery, target health, reaping, stack policies | both front ends, `access`, `deploy` |
//! | `inventory/` | lists, drift reports, graphs, extract | the same, and `background` |
//! | `objects/` | direct CRUD of projects and platform resources | both front ends, `access`, `deploy` |
//!
//! `control.rs`, `conventions.rs`, `finish.rs` and `gate.rs` connect the folders and may use all of them. `query/` and the
//! other files at the top use none. `layering.rs` tests these rules, for imports and for calls of `Control`'s methods.
//!
//! **Architecture invariant:** nothing here formats output for people or knows of routes.

mod access;
mod background;
mod blocking;
mod catalog;
mod control;
mod conventions;
mod deploy;
mod error;
mod finish;
mod forma;
mod formation;
mod gate;
mod ids;
mod input;
mod instance;
mod inventory;
#[cfg(test)]
mod layering;
mod objects;
mod operations;
mod query;
mod tally;
mod target_type;

pub use access::{AuditEntry, PlatformDirectory, Project};
pub use background::{
    Cadence, DiscoveryReport, DiscoveryTimers, FoundResource, HealthState, PolicyAction, PolicyTimers,
    ReapReport, SkipScope, SkippedObjects, SyncTimers, Synchronize, Synchronized, TargetHealth,
};
pub use control::{Control, ControlOptions};
pub use deploy::{
    ChangeDetails, Decisions, DeniedAction, DriftChange, DriftFound, PlanChange, PlanDiff, PropertyChange,
    ResourceDrift, check_decisions,
};
pub use error::ControlError;
pub use forma::outputs::StackOutputs;
pub use forma::settings::SettingChange;
pub use forma::state::{ForgetResources, StateEntry};
pub use forma::state_move::MoveResource;
pub use forma::{
    AppliedForma, ApplyForma, ApplyPlanFile, DestroyForma, DestroySelector, Origin, PlannedForma,
};
pub use formation::{
    CreateFormation, Deploy, DiscoveryScope, FormationStatus, FormationView, GraphEdgeView, GraphNodeView,
    GraphView, ObservePolicy, PlanFormation, PlannedFormation, Purge, PurgedFormation, RevisionView,
    SavedPlanView, UpdateFormation, ValidateFormation, Validation,
};
pub use gate::Gate;
pub use input::{JsonMap, Parameters, TemplateInput};
pub use instance::{key_of_store, with_inheritance};
pub use inventory::{
    ExtractForma, ExtractFormat, ExtractTerraform, ExtractedForma, FormaEdge, FormaEdgeKind, FormaGraph,
    FormaNode, FormationDrift, InventoryPolicy, InventoryQuery, InventoryResource, InventoryStack,
    InventoryTarget, ProjectDrift, StackDrift, Stats, TerraformObject, Vitals,
};
pub use objects::Owner;
pub use operations::{
    CancelSelector, CommandList, CommandQuery, CommandState, CommandView, OperationView, ResourceUpdate,
    UpdateState,
};
pub use tally::{Census, DriftChecks};

#[doc(hidden)]
pub use {DestroySelector as Doomed, DiscoveryScope as Whose, SkipScope as Place, SkippedObjects as Unseen};

pub(crate) use catalog::TypeCatalog;
pub use catalog::{InstalledPlugin, OutsideTypes, PluginTypes};

pub use formwork_engine::{Clock, Discovered, Discoveries, Undiscovered};
pub use formwork_handler::{CustomTypes, RegistrationError, Surroundings};
pub use formwork_identity::{Login, NewToken, NewUser, Principal, Role, TokenRecord, UserView};
pub use formwork_platform::{Made, UpdateMode};
