//! The use cases: functions of a principal and a request, and the only code that strings front
//! ends, planner, engine and store together.
//!
//! ```text
//! validate → observe → plan → authorise → begin → run → finish
//! ```
//!
//! **Architecture invariant:** nothing here formats for people or knows of routes. What a command
//! or a route does is one call of [`Control`].

mod access;
mod background;
mod blocking;
mod catalog;
mod control;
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
mod objects;
mod operations;
mod query;
mod target_type;

pub use access::{AuditEntry, Login, NewToken, NewUser, Principal, Role, TokenRecord, UserView};
pub use background::{
    Cadence, DiscoveryReport, DiscoveryTimers, FoundResource, HealthState, PolicyAction, PolicyTimers,
    ReapReport, SkipScope, SkippedObjects, SyncTimers, Synchronize, Synchronized, TargetHealth,
};
pub use control::{Control, ControlOptions};
pub use deploy::{ChangeDetails, PropertyChange, check_decisions};
pub use error::ControlError;
pub use forma::outputs::StackOutputs;
pub use forma::settings::SettingChange;
pub use forma::state::{ForgetResources, StateEntry};
pub use forma::{
    AppliedForma, ApplyForma, ApplyPlanFile, DestroyForma, DestroySelector, Origin, PlannedForma, StackDrift,
};
pub use formation::{
    CreateFormation, Decisions, DeniedAction, Deploy, DiscoveryScope, DriftChange, DriftFound,
    FormationDrift, FormationStatus, FormationView, GraphEdgeView, GraphNodeView, GraphView, ObservePolicy,
    PlanChange, PlanDiff, PlanFormation, PlannedFormation, Purge, PurgedFormation, ResourceDrift,
    RevisionView, SavedPlanView, UpdateFormation, ValidateFormation, Validation,
};
pub use gate::Gate;
pub use input::{JsonMap, Parameters, TemplateInput};
pub use instance::key_of_store;
pub use inventory::{
    ExtractForma, ExtractFormat, ExtractedForma, FormaEdge, FormaEdgeKind, FormaGraph, FormaNode,
    InventoryPolicy, InventoryQuery, InventoryResource, InventoryStack, InventoryTarget, ProjectDrift, Stats,
};
pub use objects::{Owner, Project};
pub use operations::{
    CancelSelector, CommandList, CommandQuery, CommandState, CommandView, OperationView, ResourceUpdate,
    UpdateState,
};

#[doc(hidden)]
pub use {DestroySelector as Doomed, DiscoveryScope as Whose, SkipScope as Place, SkippedObjects as Unseen};

pub(crate) use catalog::TypeCatalog;
pub use catalog::{InstalledPlugin, OutsideTypes, PluginTypes};

pub use formwork_engine::{Clock, Discovered, Discoveries, Undiscovered};
pub use formwork_handler::{CustomTypes, RegistrationError, Surroundings};
pub use formwork_platform::{Made, UpdateMode};
