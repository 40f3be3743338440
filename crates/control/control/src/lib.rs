//! Builds all use cases, and is the only way to them for the server and the clients.
//!
//! Each use case is a struct that keeps the shared [`Services`](formwork_services::services::Services) and the other
//! parts that it calls. [`Control`] builds them and has a field for each, so a command or route is one call such as
//! `control.formae.apply(..)`.
//!
//! | where | use cases |
//! |---|---|
//! | [`formwork_access`] | [`Authentication`], [`Users`], [`Tokens`], [`AuditLog`], [`sign_on`] |
//! | [`formwork_commands`] | [`Formae`], [`State`], [`Templates`], [`Formations`], [`FormationViews`], [`Operations`] |
//! | [`formwork_reviews`] | [`Reviews`] |
//! | [`formwork_background`] | [`Instance`], [`Syncer`], [`Discovery`], [`StackPolicies`], [`Reaper`], [`JobLeases`], [`RestoredWork`] |
//! | `inventory/` | [`Inventory`], [`DriftReports`], [`FormaGraphs`], [`Lookups`], [`Extractor`], [`Monitoring`] |
//! | `history/`, `overview/`, `rules/` | [`History`], [`Overview`], [`Rules`] |
//! | `objects/` | [`Projects`], [`Resources`] |
//!
//! **Architecture invariant:** the public API has no `async fn`. An asynchronous function is not generic and returns a
//! `BoxFuture`, so that its state machine is not compiled again in every crate that awaits it.
//!
//! **Architecture invariant:** no use case formats output for people or knows of routes.
//!
//! The terms that all use cases share are defined in [`formwork_services`].

mod control;
mod finish;
mod gate;
mod history;
mod inventory;
mod migration;
mod objects;
mod overview;
mod rules;

pub use control::{Control, ControlOptions};
pub use formwork_access::audit_callers::AuditCaller;
pub use formwork_access::audit_events::{AuditEvent, AuditEvents, AuditFilter, AuditKind};
pub use formwork_access::audit_log::AuditLog;
pub use formwork_access::authenticate::{Authentication, PlatformDirectory};
pub use formwork_access::logins::{Identity, Logins};
pub use formwork_access::projects::Project;
pub use formwork_access::sign_on;
pub use formwork_access::tokens::Tokens;
pub use formwork_access::user_changes::UserChange;
pub use formwork_access::users::Users;
pub use formwork_background::discovery::{Discovery, DiscoveryReport, DiscoveryTimers, FoundResource};
pub use formwork_background::discovery_coverage::TargetCoverage;
pub use formwork_background::health::{HealthState, TargetHealth};
pub use formwork_background::instance::{Instance, find_key};
pub use formwork_background::job_leases::JobLeases;
pub use formwork_background::policy_schedule::PolicyTimers;
pub use formwork_background::reap::{ReapReport, Reaper};
pub use formwork_background::restored::{PausedWork, RestoreDecision, RestoredWork, pause_restored};
pub use formwork_background::rotations::{RotationSchedules, RotationTimers};
pub use formwork_background::stack_policies::{PolicyAction, StackPolicies};
pub use formwork_background::sync::{Syncer, Synchronize};
pub use formwork_background::sync_report::{SkipScope, SkippedObjects, Synchronized};
pub use formwork_background::sync_schedule::{Cadence, SyncTimers};
pub use formwork_commands::apply::ApplyForma;
pub use formwork_commands::destroy::{DestroyForma, DestroySelector};
pub use formwork_commands::formae::{Formae, State};
pub use formwork_commands::operations::{
    CancelSelector, ChangeCounts, CommandList, CommandQuery, CommandState, CommandView, OperationView,
    Operations, ResourceUpdate, UpdateState,
};
pub use formwork_commands::plan_file::ApplyPlanFile;
pub use formwork_commands::planning::lookups::{LookUp, PlannedOutputs};
pub use formwork_commands::records::formations::FormationStatus;
pub use formwork_commands::records::stacks::settings::SettingChange;
pub use formwork_commands::records::upstream::ChangedUpstream;
pub use formwork_commands::rotate::Rotate;
pub use formwork_commands::start::{AppliedForma, PlannedForma};
pub use formwork_commands::state::ForgetResources;
pub use formwork_commands::state::resource_diffs::DiffBasis;
pub use formwork_commands::state::state_move::MoveResource;
pub use formwork_commands::template::{
    CreateFormation, Deploy, FormationView, FormationViews, Formations, MaskedSource, ObservePolicy,
    PlanFormation, RevisionView, SavedPlanView, Templates, UnmanagedIds, UpdateFormation, ValidateFormation,
    Validation,
};
pub use formwork_commands::undo::restore::RestoreDeletes;
pub use formwork_commands::undo::rollback::RollBack;
pub use formwork_deploy::approval::{Coverage, Decision, Participant, Requirement};
pub use formwork_deploy::assess::assessment::{AffectedStacks, REFUSAL_DIAGNOSTICS};
pub use formwork_deploy::assess::rules::{RuleChecks, StoredRule};
pub use formwork_deploy::authorise::DeniedAction;
pub use formwork_deploy::describe::changes::PlanChange;
pub use formwork_deploy::describe::details::{ChangeDetails, InnerChange, PropertyChange, ShownAction};
pub use formwork_deploy::observe::drift::{DriftChange, DriftFound, ResourceDrift};
pub use formwork_deploy::prepare::unread::{KnownChange, RefreshReport};
pub use formwork_deploy::sent_code::{SentCode, Upload};
pub use formwork_deploy::shared::history::interrupted::{
    InterruptedOperation, PendingRollback, RollbackDelete,
};
pub use formwork_deploy::shared::history::{Provenance, StartedIn};
pub use formwork_deploy::shared::request::Refresh;
pub use formwork_deploy::shared::request::decisions::Decisions;
pub use formwork_deploy::shared::request::emergency::EmergencyReason;
pub use formwork_deploy::shared::request::options::{RequestOptions, RequestSource};
pub use formwork_deploy::shared::restore::{RestoreOutcome, RestoreReport, RestoreStatus, RestoredResource};
pub use formwork_engine::versions::{Provider, ProviderVersion, ProviderVersions, VersionChoice};
pub use formwork_engine::{Clock, Requester, Undiscovered, progress};
pub use formwork_handler::{CustomTypes, RegistrationContext, RegistrationError};
pub use formwork_iam::ROLES;
pub use formwork_identity::admin_token::{Home, Registration};
pub use formwork_identity::{
    ClientReport, EnvironmentSelection, Login, LoginRecord, NewToken, NewUser, Principal, Proof, PullRequest,
    Role, Standing, TokenRecord, UserKind, UserView, Via,
};
pub use formwork_oidc::{PublicUrl, RelyingParty};
pub use formwork_planner::without_foreign;
pub use formwork_platform::{Made, UpdateMode};
pub use formwork_plugin::HostPaths;
pub use formwork_reviews::outcome::ReviewOutcome;
pub use formwork_reviews::proposal::Proposal;
pub use formwork_reviews::submit::{RenderPlan, Submission};
pub use formwork_reviews::{Review, ReviewFilter, Reviews};
pub use formwork_services::error::{ControlError, Refusal};
pub use formwork_services::host::host_access::{
    CheckPackage, HostAccess, HostVariables, InstalledModules, KernelRisk, SentCodeAccess,
};
pub use formwork_services::records::stack_users::StackUser;
pub use formwork_services::request::environment::EnvironmentName;
pub use formwork_services::request::input::{JsonMap, Parameters, TemplateInput};
pub use formwork_services::services::notifier::Notifier;
pub use formwork_services::services::rule_engine;
pub use formwork_services::services::tally::{Census, DriftChecks};
pub use formwork_services::types::catalog::{InstalledPlugin, OutsideTypes, PluginTypes, ResourceTypes};
pub use formwork_store_core::AuditRecord;
pub use formwork_store_core::ReviewStatus;
pub use gate::{Gate, Gatekeeper};
pub use history::{Blame, BlameQuery, BlamedProperty, History, HistoryFilter, PropertySource};
pub use inventory::{
    DriftReports, ExtractForma, ExtractFormat, ExtractTerraform, ExtractedForma, Extractor, FormaGraphs,
    InstanceMetrics, Inventory, InventoryQuery, InventoryResource, Lookups, Monitoring, ProjectDrift,
    StackDrift, TerraformObject,
};
pub use migration::Migration;
pub use objects::{Owner, Projects, Resources};
pub use overview::{
    GraphQuery, Overview, ResourceFilter, StackFilter, StackNames, StackStatus, StateGraph, StateNode,
    VisibleStack,
};
pub use rules::Rules;
