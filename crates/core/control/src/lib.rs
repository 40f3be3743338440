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
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) is a Pkl file that declares stacks, targets and resources.
//! - A *formation* is one named deployment of a *template*, which is a YAML or JSON document that declares resources.
//!   It is one stack. A formation's *revision* is the template and the parameters of one earlier successful deploy.
//! - A *front end* is the code for formae or for templates, which turns a source into a plan.
//! - An *operation* is one execution of a plan.
//! - A *row* is the state's record of one resource or target.
//! - An object's `sent` has the properties of its last write, and its `echo` has the provider's response.
//! - *Private bytes* are a plugin's own opaque state for an object. They are stored encrypted.
//! - A *deposed* object has been replaced, but not yet deleted.
//! - An object is *unmanaged* if no resource declares it.
//! - *Drift* is a change to an object that was made outside Formwork.
//! - An *observation* is the result of reading one object.
//! - A *target* is a provider configuration: an address and credentials. It is *reaped* when it has stayed unreachable,
//!   so that its resources are no longer managed.
//! - A *place* is the account, cluster, server or directory that a target leads to. Its *scope* is the id that the
//!   plugin reports for it.
//! - A *root* is a local directory in which a target keeps its objects.
//! - A *group* is one resource that stands for many objects, such as a *call*, which runs a Terraform module.
//! - A *generator* is a resource that holds a random secret, such as a password or a key pair. It *draws* when it
//!   produces a new value.
//! - A *lookup* reads a data source or another stack's outputs while a forma is evaluated.
//! - A *reconcile* is an apply that deletes the undeclared resources of its stacks, and a *patch* is one that keeps
//!   them. The *patch* of a step is its list of changes at property paths.
//! - The *safeguards*, or *flags*, of a resource are `protect` and `retain`.
//! - A *restore* is the operation that undoes a failed apply, with `--on-failure restore`. A task *attends* an apply
//!   while it is responsible for restoring it. A store is also said to be restored from a backup.
//! - A *guard* is one check of a plan before it runs.
//! - A *guarded* stack is one that requires approval. Its objects are called guarded too. A *review* is a plan that was
//!   submitted for approval.
//! - An *effect* is something that a request does and that needs a permission. It is *covered* once it is authorised
//!   and added to the caller's clearance.
//! - A *limited* caller is anyone but an unrestricted admin. For the effects of a forma, it is a caller who may not
//!   destroy every stack.
//! - A stack is a *guest* of a shared target or a named policy if the caller who first applied it there, or attached
//!   the policy, could use it but not change it.
//! - The *platform* provides the built-in resource types, such as agents and files.
//! - A *handler* is an operator's own HTTP service that implements a custom resource type.
//! - A *rehearsal* is a trial run of the steps for platform types, whose changes are not kept.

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
