//! The deploy pipeline. A front end lowers its language to a `Desired` and then uses these steps:
//!
//! | step | file |
//! |---|---|
//! | authorise the effects, as they become known | `effects/` |
//! | check the declarations against schemas and providers | `target_config.rs`, `provider_checks.rs`, `provider_validation.rs` |
//! | detect moves and replaced targets | `relocation.rs`, `target_replacement.rs` |
//! | check where the targets lead | `places.rs`, `place_reads.rs`, `place_records.rs` |
//! | read the live state and the imports | `observe.rs`, `import.rs` |
//! | plan, with the opinions of providers | `consult.rs`, `shown_reads.rs` |
//! | complete the planner's output, check the approved hash | `prepared.rs` |
//! | check the finished plan against the safety laws | `safety/` |
//! | list the changes, with drift and plugin reviews | `changes.rs`, `drift.rs`, `reverted.rs`, `review.rs` |
//! | authorise every step | `authorise.rs` |
//! | keep targets off the server's own machine | `host.rs` |
//! | run the stored rules and those of the request | `rules/` |
//! | require an approved review | `approval/` |
//! | start the operation, and record it in the history | `start.rs`, `locks.rs`, `history/` |
//!
//! **Architecture invariant:** nothing here knows a front end or can reach a use case. Where stacks
//! differ by front end, the pipeline asks [`StackConventions`].

pub(crate) mod approval;
mod assess;
mod assessment;
mod attempts;
mod changes;
mod consult;
mod conventions;
mod credentials;
mod decisions;
mod details;
mod drift;
mod effects;
mod endpoints;
mod handler_limits;
pub(crate) mod history;
pub(crate) mod host;
pub(crate) mod import;
pub(crate) mod import_calls;
pub(crate) mod known_drift;
mod locks;
mod lookups;
mod module_imports;
mod observe;
mod options;
mod overwrite;
mod place_reads;
mod place_records;
mod places;
mod prepared;
mod provider_checks;
mod provider_validation;
mod relabelled;
pub(crate) mod relocation;
mod reveal;
mod reverted;

pub(crate) mod rules;
mod safety;
pub(crate) mod scopes;
mod shown_reads;
mod stages;
mod start;
pub(crate) mod target_replacement;

pub(crate) use assess::{
    AssessRequest, AssessedPlan, FrontEndChecks, FrontEndWarnings, GuardContext, Preview, ShownPlan,
};
pub use assessment::{AffectedStacks, REFUSAL_DIAGNOSTICS};
pub(crate) use assessment::{Assessment, Intent, RefusalKind};
pub(crate) use changes::StoredSettings;
pub use changes::{PlanChange, PlanDiff};
pub(crate) use consult::Consultation;
pub(crate) use conventions::StackConventions;
pub use decisions::Decisions;
pub use options::{RequestOptions, RequestSource};
pub(crate) use overwrite::{Overwrite, ResourceKey, key_of};
pub(crate) use prepared::PreparedPlan;
pub use safety::step_permissions::DeniedAction;

pub use details::{ChangeDetails, InnerChange, PropertyChange, ShownAction};
pub use drift::{DriftChange, DriftFound, ResourceDrift};
pub(crate) use effects::{
    Clearance, Effect, Effects, HIDDEN_RESOURCE, Keeper, Purpose, each_ref, forgotten_guest,
    forgotten_keeper, forgotten_reach, stored_reach,
};
pub(crate) use lookups::LookupPlace;
pub(crate) use place_records::scope_records;
pub(crate) use places::{Arrivals, Places};
pub(crate) use safety::modules::{ModuleDecisions, check_declared_protection};
pub(crate) use stages::{
    Approvals, Assessor, Consultant, Describer, EffectAuthoriser, HostChecker, Importer, Locator,
    LockChecker, Observer, Pipeline, Starter,
};
pub(crate) use start::{NewOperation, Started, outdated, retry_if_outdated};
