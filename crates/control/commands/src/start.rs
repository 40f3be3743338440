//! Shows or starts the assessed plan of a forma.

use crate::records::stacks::settings::SettingChange;
use formwork_core_model::{Diagnostic, Failure, OperationId, OperationKind, Plan, PlanHash};
use formwork_deploy::assess::assessment::AffectedStacks;
use formwork_deploy::assess::comparison::ResourceChanges;
use formwork_deploy::assess::{AssessedPlan, ShownPlan};
use formwork_deploy::authorise::DeniedAction;
use formwork_deploy::describe::changes::PlanChange;
use formwork_deploy::observe::drift::ResourceDrift;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::prepare::unread::RefreshReport;
use formwork_deploy::shared::outdated::outdated;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::start::{NewOperation, Started};
use formwork_forma_model::stack_id;
use formwork_services::error::ControlError;
use formwork_services::records::ids;
use formwork_services::records::stack_users::StackUser;
use formwork_store_core::DomainError;
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// Starts a plan if its request is to run it and it changes anything. Otherwise only returns it.
///
/// # Errors
/// The first refusal that stops the request; `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`.
pub fn show_or_start<'a>(
    pipeline: &'a Pipeline,
    assessed: AssessedPlan<'a>,
    kind: OperationKind,
) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
    Box::pin(async move {
        if assessed.intent() != Intent::Run {
            return Ok(AppliedForma { operation: None, planned: assessed.preview().shown.into() });
        }
        let plan = assessed.plan();
        // A plan that changes only records may have no stack.
        let stack =
            plan.stacks.first().map_or_else(|| stack_id(&plan.project, "*"), |stack| stack.id.clone());
        let operation = NewOperation {
            id: OperationId::from(ids::mint("op")),
            kind,
            stack,
            on_conflict: record_conflict,
        };
        let Started { operation, shown } = pipeline.starter.start(assessed, operation).await?;
        Ok(AppliedForma { operation, planned: shown.into() })
    })
}

/// The error for a rejected write to the record of a stack or policy: it was created, deleted or changed since planning.
pub(crate) fn record_conflict(error: DomainError) -> ControlError {
    match error {
        DomainError::KeyTaken { .. } | DomainError::NotFound { .. } | DomainError::VersionConflict { .. } => {
            outdated("A stack")
        }
        error => error.into(),
    }
}

/// A forma's plan, with the details that are shown to the user.
#[derive(Clone, Debug)]
pub struct PlannedForma {
    /// The plan.
    pub plan: Arc<Plan>,
    /// The hash that identifies the plan for approval.
    pub hash: PlanHash,
    /// One change per resource and target, in the order of the plan.
    pub changes: Vec<PlanChange>,
    /// The policies and descriptions that it adds, changes or removes.
    pub settings: Vec<SettingChange>,
    /// The warnings.
    pub warnings: Vec<Diagnostic>,
    /// The drift that the plan would overwrite.
    pub drift: Vec<ResourceDrift>,
    /// The actions that the caller is not permitted to perform.
    pub unauthorized: Vec<DeniedAction>,
    /// Of a preview: the errors that its run would end with.
    pub refusals: Vec<Failure>,
    /// Whether one of them is about the plan itself.
    pub is_rejected: bool,
    /// The stacks that it affects. Empty for a plan that is not assessed.
    pub stacks: AffectedStacks,
    /// For a review: the changes that its approval covers.
    pub reviewed: ResourceChanges,
    /// The lookups that its forma was evaluated with.
    pub lookups: Vec<formwork_forma_model::Lookup>,
    /// The files of a merged forma, and those that it leaves out.
    pub composition: formwork_forma_model::Composition,
    /// The stacks outside it that use a value which it changes.
    pub users: Vec<StackUser>,
    /// The resources that it has not read, unless it was to read all.
    pub refresh: Option<RefreshReport>,
    /// How many rules have checked how many changes, if there are rules.
    pub rule_checks: Option<formwork_deploy::assess::rules::RuleChecks>,
    /// The input for writing it in Terraform's format, if its request has asked for that.
    pub snapshot: Option<Arc<formwork_forma_model::plan_export::PlanSnapshot>>,
}

impl From<ShownPlan> for PlannedForma {
    fn from(shown: ShownPlan) -> Self {
        Self {
            warnings: shown.warnings,
            drift: shown.drift,
            unauthorized: shown.unauthorized,
            refusals: shown.refusals,
            is_rejected: shown.is_rejected,
            stacks: shown.stacks,
            reviewed: shown.reviewed,
            users: shown.users,
            refresh: shown.refresh,
            rule_checks: shown.rule_checks,
            ..Self::past(shown.plan, shown.hash, shown.changes)
        }
    }
}

impl PlannedForma {
    /// A plan that is only shown, without the findings of its time.
    pub fn past(plan: Arc<Plan>, hash: PlanHash, changes: Vec<PlanChange>) -> Self {
        Self {
            settings: SettingChange::of_plan(&plan),
            plan,
            hash,
            changes,
            warnings: Vec::new(),
            drift: Vec::new(),
            unauthorized: Vec::new(),
            refusals: Vec::new(),
            is_rejected: false,
            stacks: AffectedStacks::default(),
            reviewed: ResourceChanges::default(),
            lookups: Vec::new(),
            users: Vec::new(),
            composition: formwork_forma_model::Composition::default(),
            refresh: None,
            rule_checks: None,
            snapshot: None,
        }
    }

    /// Whether applying the plan changes a resource or a setting.
    pub fn changes_anything(&self) -> bool {
        let counts = |change: &PlanChange| !change.details.shown_action.is_unchanged();
        !self.settings.is_empty() || self.changes.iter().any(counts)
    }
}

/// The result of starting an apply, a destroy or a state edit.
#[derive(Clone, Debug)]
pub struct AppliedForma {
    /// The operation to follow; `None` if there was nothing to do or the request was a simulation.
    pub operation: Option<OperationId>,
    /// The plan.
    pub planned: PlannedForma,
}
