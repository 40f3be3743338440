//! The use cases: the only code that connects front ends, planner, engine and store.
//!
//! Each use case is a struct whose private fields are everything that it can reach. [`Control`] builds them and has an
//! accessor for each, so a command or route is one call such as `control.formae().apply(..)`.
//!
//! | folder | use cases | shared parts |
//! |---|---|---|
//! | `access/` | [`Authentication`], [`Users`], [`Tokens`], [`AuditLog`] | `Authoriser`, `ProjectRecords` |
//! | `access/sign_on/` | [`sign_on::IdentityProviders`], [`sign_on::SignOnRules`], [`sign_on::SignIn`] | |
//! | `deploy/` | | `Pipeline` |
//! | `operations/` | [`Operations`] | |
//! | `formation/` | [`Templates`], [`Formations`], [`FormationViews`] | `FormationRecords` |
//! | `forma/` | [`Formae`], [`State`] | `FormaPlanner`, `FormaStacks` |
//! | `background/` | [`Syncer`], [`Discovery`], [`StackPolicies`], [`Reaper`], [`JobLeases`], [`RestoredWork`] | `HealthMonitor`, `Redeclarer`, `WatchedStacks` |
//! | `inventory/` | [`Inventory`], [`DriftReports`], [`FormaGraphs`], [`Lookups`], [`Extractor`], [`Monitoring`] | |
//! | `history/` | [`History`] | |
//! | `overview/` | [`Overview`] | |
//! | `reviews/` | [`Reviews`] | |
//! | `rules/` | [`Rules`] | |
//! | `objects/` | [`Projects`], [`Resources`] | |
//! | top level | [`Instance`], [`ResourceTypes`], [`Gatekeeper`] | `FormationNames` |
//!
//! A deploy has these steps:
//!
//! ```text
//! authorise → validate → observe → plan → assess → start → run → finish
//! ```
//!
//! **Architecture invariant:** every operation starts in `Starter::start` (`deploy/start.rs`): applies, destroys and
//! rollbacks of both front ends, state edits, rotations and policies. No use case holds the engine. They get
//! the handles of `engine.rs`, which cannot start anything.
//!
//! **Architecture invariant:** the public API has no `async fn`. An asynchronous function is not generic and returns a
//! `BoxFuture`, so that its state machine is compiled here and not again in every crate that awaits it.
//!
//! **Architecture invariant:** nothing here formats output for people or knows of routes.

mod access;
mod attendance;
mod background;
mod blocking;
mod catalog;
mod control;
mod conventions;
mod damaged;
mod deploy;
mod engine;
mod environment;
mod error;
mod finish;
mod forma;
mod formation;
mod gate;
mod generator_type;
mod history;
mod host_access;
mod ids;
mod input;
mod instance;
mod inventory;
mod objects;
mod operations;
mod overview;
mod query;
mod reviews;
pub mod rule_engine;
mod rules;
mod selection;
mod services;
mod state_edit;
mod tally;
mod target_config;
mod target_type;
mod writes;

pub use access::notifier::Notifier;
pub use access::sign_on;
pub use access::{
    AuditCaller, AuditEntry, AuditEvent, AuditEvents, AuditFilter, AuditKind, AuditLog, Authentication,
    Identity, Logins, PlatformDirectory, Project, Tokens, UserChange, Users,
};
pub use background::{
    Cadence, Discovery, DiscoveryReport, DiscoveryTimers, FoundResource, HealthState, JobLeases, PausedWork,
    PolicyAction, PolicyTimers, ReapReport, Reaper, RestoreDecision, RestoredWork, RotationSchedules,
    RotationTimers, SkipScope, SkippedObjects, StackPolicies, SyncTimers, Syncer, Synchronize, Synchronized,
    TargetHealth, pause_restored,
};
pub use control::{Control, ControlOptions};
pub use deploy::approval::{Decision, EmergencyReason, Participant, Requirement, ReviewStatus};
pub use deploy::history::{Provenance, StartedIn};
pub use deploy::interrupted::{InterruptedOperation, PendingRollback, RollbackDelete};
pub use deploy::restore::{RestoreOutcome, RestoreReport, RestoreStatus, RestoredResource};
pub use deploy::rules::{RuleChecks, StoredRule};
pub use deploy::{
    AffectedStacks, ChangeDetails, Decisions, DeniedAction, DriftChange, DriftFound, InnerChange,
    KnownChange, PlanChange, PlanDiff, PropertyChange, REFUSAL_DIAGNOSTICS, Refresh, RefreshReport,
    RequestOptions, RequestSource, ResourceDrift, SavedAt, ShownAction,
};
pub use environment::EnvironmentName;
pub use error::{ControlError, Refusal};
pub use forma::lookups::LookUp;
pub use forma::restore::RestoreDeletes;
pub use forma::stacks::outputs::StackOutputs;
pub use forma::stacks::settings::SettingChange;
pub use forma::state::last_sync::Divergence;
pub use forma::state::state_move::MoveResource;
pub use forma::state::{ForgetResources, StateEntry};
pub use forma::{
    AppliedForma, ApplyForma, ApplyPlanFile, DestroyForma, DestroySelector, Formae, PlannedForma, RollBack,
    Rotate, State,
};
pub use formation::{
    CreateFormation, Deploy, DiscoveryScope, FormationStatus, FormationView, FormationViews, Formations,
    GraphEdgeView, GraphNodeView, GraphView, MaskedSource, ObservePolicy, PlanFormation, PlannedFormation,
    Purge, PurgedFormation, RevisionView, SavedPlanView, Templates, UpdateFormation, ValidateFormation,
    Validation,
};
pub use gate::{Gate, Gatekeeper};
pub use history::{Blame, BlameQuery, BlamedProperty, History, HistoryFilter, PropertySource};
pub use host_access::{HostAccess, HostVariables};
pub use input::{JsonMap, Parameters, TemplateInput};
pub use instance::{Instance, key_of_store, with_inheritance};
pub use inventory::{
    DriftReports, ExtractForma, ExtractFormat, ExtractTerraform, ExtractedForma, Extractor, FormaEdge,
    FormaEdgeKind, FormaGraph, FormaGraphs, FormaNode, FormationDrift, Inventory, InventoryPolicy,
    InventoryQuery, InventoryResource, InventoryStack, InventoryTarget, Lookups, Monitoring, ProjectDrift,
    StackDrift, Stats, TerraformObject, Vitals,
};
pub use objects::{Owner, Projects, Resources};
pub use operations::{
    CancelSelector, CommandList, CommandQuery, CommandState, CommandView, OperationView, Operations,
    ResourceUpdate, UpdateState,
};
pub use overview::{GraphQuery, Overview, ResourceFilter, StackSummary, StateGraph, StateNode};
pub use reviews::{Proposal, RenderPlan, Review, ReviewFilter, ReviewOutcome, Reviews, Submission};
pub use rules::{Replay, ReplayedOperation, Rules};
pub use tally::{Census, DriftChecks};

pub(crate) use catalog::TypeCatalog;
pub use catalog::{InstalledPlugin, OutsideTypes, PluginTypes, ResourceTypes};

pub use formwork_engine::versions::{Provider, ProviderVersion, ProviderVersions, VersionChoice};
pub use formwork_engine::{Clock, Discovered, Discoveries, Requester, Undiscovered, progress};
pub use formwork_handler::{CustomTypes, RegistrationError, Surroundings};
pub use formwork_identity::admin_token::{Home, Registration};
pub use formwork_identity::{
    ClientReport, EnvironmentSelection, Login, LoginRecord, NewToken, NewUser, Principal, Proof, Role,
    Standing, TokenRecord, UserKind, UserView, Via,
};
pub use formwork_oidc::{PublicUrl, RelyingParty};
pub use formwork_platform::{Made, UpdateMode};
pub use formwork_plugin::HostPaths;
