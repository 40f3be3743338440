//! The HTTP API between a client and the server: wire types, the error body, and a typed client.
//!
//! Clients depend on the names and the order of fields, so new fields are optional and come last.
//!
//! **Architecture invariant:** this crate does not know `control`, so a client compiles without the engine. A use
//! case returns these types, unless its result is stored, holds a secret or has more than the response shows.
//!
//! # Terms
//!
//! - A *forma* (plural *formae*) is a Pkl file that declares stacks, targets and resources.
//! - A *formation* is one named deployment of a *template*, which is a YAML or JSON document that declares resources.
//! - An *operation* is one execution of a plan.

mod audit;
mod client;
mod command;
mod console;
mod credentials;
mod discovery;
mod drift;
mod error;
mod event;
mod forma;
mod formation;
mod generator;
mod history;
mod inventory;
pub mod json;
mod large_answer;
mod lookup;
mod managed;
mod operation;
mod overview;
mod page;
mod plan;
mod plan_details;
mod plan_effect;
mod progress;
mod project;
mod purge;
mod requests;
mod restore;
mod review;
mod rule;
mod sign_on;
mod state;
pub mod stored_plans;
mod terraform;
mod time;
mod token;
mod upstream;
mod user;
mod validation;
pub mod view;

pub use audit::{AuditCaller, AuditEvent, AuditEvents};
pub use client::{
    Answer, ApiError, Bearer, BearerFuture, Client, ClientError, Endpoint, EndpointError, Events, HttpMethod,
    Locate, Located, ObservedRequest, OlderServer, OperationStream, RequestObserver, ServerUrl, StreamItem,
    TransportError, VERSION_HEADER,
};
pub use command::{CancelCommands, CanceledCommands, CommandStatus, CommandStatuses, CommandUpdate};
pub use console::{ConsoleLink, ConsoleLogin, ConsoleOptions, ConsoleProvider};
pub use credentials::{ChangePassword, CreateServiceAccount, CreateToken, Identity, LoginEntry, UpdateUser};
pub use discovery::{ScannedTarget, UnsupportedObjects};
pub use drift::{
    AppliedPatch, DriftChange, DriftStatus, FormationDrift, LastSync, PatchOrigin, PolicyActed, ProjectDrift,
    ResourceDiff, ResourceDrift, StackDrift, StackReconciled, StackResourceDrift, Synchronize, Synchronized,
    Unseen,
};
pub use error::{ErrorBody, ErrorDetail};
pub use event::{EventPage, OperationEnd, OperationEvent, WaitingFor};
pub use forma::{
    CheckDrift, Discover, DiscoverAnswer, ExtractAnswer, ExtractReport, ExtractedFile, ExtractedForma,
    FormaAnswer, FormaCommand, FormaCommandKind, FormaMode, FormaPolicy, FormaResource, FormaStack,
    FormaTarget, FoundResource, GraphForma, LeftOut, OnDependents,
};
pub use formation::{
    DeleteResult, Formation, FormationResource, FormationRevision, FormationStatus, OperationAccepted,
    ResourceStatus,
};
pub use formwork_core_model::CauseKind;
pub use formwork_http::Proxies;
pub use generator::{FormaGenerator, GeneratorUser};
pub use history::{
    Blame, BlamedObject, BlamedOperation, BlamedProperty, MAX_SOURCE_TEXT, Provenance, Rollback, Rotation,
    SOURCE_HEADER,
};
pub use inventory::{
    ENVIRONMENT_HEADER, EPHEMERAL_HEADER, InstalledPlugin, ListedResource, PROVIDERS_HEADER, PluginSchema,
    ProviderUse, Stats, TargetsReaped,
};
pub use large_answer::LargeAnswer;
pub use lookup::{Lookup, LookupAnswer, LookupRequest, PlannedOutputs, PlannedOutputsAnswer, RecordedLookup};
pub use managed::{MANAGED_BY, ManagedBy, WARNING};
pub use operation::{FormationEvent, FormationOperation, Operation, OperationPlan, PlannedStep, SavedPlan};
pub use overview::{
    LastOperation, Overview, ResourceOverview, StackName, StackOverview, StateGraph, StateGraphNode,
};
pub use page::Page;
pub use plan::{
    CauseLink, Graph, GraphEdge, GraphNode, PlanChange, PlanDiff, PlanResult, UnauthorizedAction,
};
pub use plan_details::{
    AwaitedOutput, ChangeDetails, InnerChange, KnownDrift, PlanPart, PlanRefresh, PlannedHook,
    PropertyChange, SettingChange, WaitingForma,
};
pub use plan_effect::{ChangeEffect, ShownAction};
pub use progress::{CallProgress, PROGRESS_HEADER, RequestProgress, TargetProgress};
pub use project::{Project, TraceContentMode};
pub use purge::{PurgedFormation, SecretOutputPurge};
pub use requests::{
    ApplyPlan, CancelOperation, CreateFormation, CreateProject, GraphFormation, ObservePolicy, OnFailure,
    PlanFormation, UpdateFormation, UpdateProject, ValidateFormation,
};
pub use restore::{OperationDetails, RestoreReport, RestoredResource};
pub use review::{
    ApprovalRequirement, DecideReview, Review, ReviewApproval, SubmitReview, SupersededReviews,
};
pub use rule::{
    PROJECT_RULES, Rule, RuleChecks, RuleTest, StoreRule, TestRule, TestedOperation, accepts_project_rules,
};
pub use sign_on::{
    ClaimConditions, CreateIdentityProvider, CreateSignOnRule, DeviceAuthorization, DevicePoll,
    IdentityProvider, IssuedLogin, OAuthError, SignOnRule, TokenRequest, UpdateIdentityProvider,
    UpdateSignOnRule,
};
pub use state::{StackOutputs, StateCommand, StateEntry, StateMove, StateObject};
pub use terraform::{
    ExportCopy, ExportFile, TerraformExport, TerraformExtract, TerraformPlan, TerraformResource,
    TerraformTarget,
};
pub use time::Time;
pub use token::{NewToken, Token};
pub use upstream::{ChangedUpstream, StackUser};
pub use user::{AttachPolicies, AuditEntry, CreateUser, Credentials, Login, User, UserRole};
pub use validation::{Detail, RelatedPlace, SourceLine, SourcePlace, Validation};

/// The query parameter with the most calls to plugins that a plan and its operation make at once.
pub const PARALLELISM: &str = "parallelism";

/// The query parameter with the reason for applying a plan without the approval that it needs.
pub const EMERGENCY: &str = "emergency";

/// Whether a route accepts [`EMERGENCY`]: it plans, checks or starts an operation, and is not about a review. `path` is below
/// `/api/v1`.
pub fn accepts_emergency(method: &str, path: &str) -> bool {
    let checks_saved_plan = method == "GET" && path.starts_with("/plans/");
    checks_saved_plan || accepts_project_rules(method, path) && !path.starts_with("/reviews")
}

/// The query parameter, accepted by every route, with the name or id of the project of a request that names none. It does
/// not narrow a list of all projects.
pub const DEFAULT_PROJECT: &str = "default_project";
