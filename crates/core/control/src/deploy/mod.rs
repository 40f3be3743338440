//! The deploy pipeline. A front end lowers its language to a `Desired`, and then uses these stages:
//!
//! | stage | job | where |
//! |---|---|---|
//! | [`EffectAuthoriser`] | authorises what a request reads, connects to and changes, as that becomes known | `effects/` |
//! | [`Locator`] | finds rows, and where their targets lead | `locate/` |
//! | [`Observer`] | reads the live state, and detects moves | `observe/`, `refresh/` |
//! | [`Importer`] | reads the objects that are imported | `import/` |
//! | [`Consultant`] | validates and plans with the plugins | `consult/` |
//! | [`Describer`] | lists a plan's changes and drift | `describe/` |
//! | [`Assessor`] | judges the finished plan, with the list in `guards/` | `assess/` |
//! | [`Starter`] | enforces the assessment, starts the operation and records its history | `start.rs`, `history/` |
//!
//! Stages and guards share the checks in `host.rs`, `locks.rs`, `approval/`, `rehearsal/` and `rules/`. `stages.rs`
//! builds all of them.
//!
//! **Architecture invariant:** nothing here knows a front end or can reach a use case. Where stacks
//! differ by front end, the pipeline asks [`StackConventions`].
//!
//! # Terms
//!
//! - An *endpoint* is a target's configuration with its secrets.
//! - A resource's *settings*, such as its deletion policy, exist only in the state and are not sent to a provider.
//! - A *slot* is one of an operation's named secrets.
//! - `seen` names an observation.

pub(crate) mod approval;
mod assess;
pub(crate) mod clear_credentials;
pub(crate) mod confirmations;
mod consult;
mod conventions;
pub(crate) mod describe;
mod effects;
pub(crate) mod former_secrets;
mod handler_limits;
pub(crate) mod history;
pub(crate) mod host;
pub(crate) mod import;
pub(crate) mod interrupted;
pub(crate) mod interrupted_renames;
pub(crate) mod kept_safeguards;
pub(crate) mod kept_secrecy;
pub(crate) mod kept_write_only;
pub(crate) mod later_secrets;
pub(crate) mod locate;
mod locks;
pub(crate) mod observe;
pub(crate) mod omitted;
mod options;
pub(crate) mod refresh;
mod rehearsal;
pub(crate) mod restore;

mod guards;
pub(crate) mod rules;
mod side_records;
mod stages;
mod start;
pub(crate) mod takeover;
pub(crate) mod target_replacement;
mod versions;
mod working_directory;

pub use assess::assessment::{AffectedStacks, REFUSAL_DIAGNOSTICS};
pub(crate) use assess::assessment::{Assessment, Intent, RefusalKind};
pub use assess::decisions::Decisions;
pub(crate) use assess::overwrite::{Overwrite, ResourceKey, key_of, stack_name};
pub(crate) use assess::prepared::PreparedPlan;
pub(crate) use assess::{
    AssessRequest, AssessedPlan, FrontEndChecks, FrontEndWarnings, GuardContext, Preview, SavedFindings,
    ShownPlan,
};
pub(crate) use consult::{Consultation, Consulted};
pub(crate) use conventions::StackConventions;
pub(crate) use describe::changes::StoredSettings;
pub use describe::changes::{PlanChange, PlanDiff};
pub use guards::step_permissions::DeniedAction;
pub use options::{RequestOptions, RequestSource, SavedAt};
pub use refresh::{KnownChange, Refresh, RefreshReport};

pub use describe::details::{ChangeDetails, InnerChange, PropertyChange, ShownAction};
pub use describe::drift::{DriftChange, DriftFound, ResourceDrift};
pub(crate) use effects::{
    Clearance, Effect, Effects, HIDDEN_RESOURCE, Purpose, TargetOwner, each_ref, forgotten_guest,
    forgotten_keeper, forgotten_reach, stored_reach,
};
pub(crate) use guards::cascades::RequestScope;
pub(crate) use guards::drift::OverwriteConsent;
pub(crate) use guards::modules::{ModuleDecisions, check_declared_protection, prevents_destroy};
pub(crate) use guards::reviewed_objects::ObjectMarks;
pub(crate) use locate::displacement::TargetConsent;
pub(crate) use locate::place_records::scope_records;
pub(crate) use locate::places::{Arrivals, Places};
pub(crate) use observe::lookups::LookupPlace;
pub(crate) use stages::{
    Approvals, Assessor, Consultant, Describer, EffectAuthoriser, HostChecker, Importer, Locator,
    LockChecker, Observer, Pipeline, Starter,
};
pub(crate) use start::{NewOperation, Started, outdated, retry_if_outdated};
pub(crate) use versions::VersionKeeper;
