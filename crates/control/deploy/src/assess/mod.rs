//! Runs the guards once, whether the plan is then shown, saved, submitted or started.
//!
//! **Architecture invariant:** only [`Assessor::assess`] creates an [`AssessedPlan`], and only an `AssessedPlan` can be
//! previewed or started. No front end, saved plan, state edit or stack policy can therefore bypass a guard.

pub mod assessment;
pub mod comparison;
mod dry_run;
pub(crate) mod emergency;
pub mod guards;
pub(crate) mod locks;
pub mod overwrite;
pub mod rules;
pub mod saved_plan;
mod shown_drift;
mod unsettled;

use crate::approval::Approvals;
use crate::assess::assessment::{AffectedStacks, Assessment};
use crate::assess::locks::LockChecker;
use crate::assess::overwrite::{Overwrite, find_overwrites};
use crate::assess::rules::{RuleChecks, RuleRunner};
use crate::authorise::host::HostChecker;
use crate::authorise::{AuthorisedCaller, DeniedAction};
use crate::describe::changes::PlanChange;
use crate::locate::Locator;
use crate::locate::places::Places;
use crate::observe::Observer;
use crate::observe::drift::ResourceDrift;
use crate::prepare::PreparedPlan;
use crate::prepare::unread::RefreshReport;
use crate::sent_code::SentCode;
use crate::shared::handler_limits::HandlerLimits;
use crate::shared::request::Intent;
use crate::shared::request::options::RequestOptions;
use crate::shared::restore::ReportDoc;
use crate::shared::versions::VersionKeeper;
use async_trait::async_trait;
use formwork_core_model::{Diagnostic, ErrorCode, Failure, OperationId, Plan, PlanHash, RowId};
use formwork_engine::Engine;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::log::{self, Stage};
use formwork_services::records::stack_users::StackUser;
use formwork_services::services::{Services, loaded};
use formwork_store_core::{DeletionRules, Store};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The request that a plan was made for.
#[derive(Clone, Copy)]
pub struct AssessRequest<'a> {
    /// The caller.
    pub caller: &'a AuthorisedCaller,
    pub options: &'a RequestOptions,
    pub intent: Intent,
}

/// The command that has made a plan, for the guards that apply only to some.
pub enum PlannedCommand {
    /// The apply of a forma.
    Apply,
    /// A restore or a rollback.
    Undo {
        /// The rows whose drift a restore must not overwrite.
        keeps_drift: BTreeSet<RowId>,
    },
    Rotate {
        /// The generator, as the request names it.
        generator: String,
    },
    /// An auto-reconcile policy, or the reaping of a target.
    Policy,
    /// A destroy, a state edit, a template or a saved plan.
    Other,
}

/// The checks that need a front end's source or records, which the pipeline does not know. Guards call them.
#[async_trait]
pub trait FrontEndChecks: Sync {
    /// The command that has made the plan.
    fn command(&self) -> &PlannedCommand {
        &PlannedCommand::Other
    }

    /// Adds the warnings of planning, and runs the command's own checks.
    async fn check_request(&self, _: &GuardContext<'_>, _: &mut Assessment) -> Result<(), ControlError> {
        Ok(())
    }

    /// Repeats the lookups that a saved plan assumed, and fails if one has another answer.
    async fn check_lookups(&self, _: &GuardContext<'_>) -> Result<(), ControlError> {
        Ok(())
    }

    /// Checks the owners of the stacks and targets that the plan changes.
    async fn check_environments(&self, _: &GuardContext<'_>, _: &mut Assessment) -> Result<(), ControlError> {
        Ok(())
    }

    /// The error for drift that the request may not overwrite. Only the front end knows the source and the flags.
    fn drift_error(&self, _: &GuardContext<'_>, _: &[&Overwrite]) -> ControlError {
        ControlError::new(
            ErrorCode::Drifted,
            "The plan would overwrite drift. Run `formwork drift` to see it.",
        )
    }

    /// Finds what keeps the plan from running now. The caller's permissions have been checked.
    async fn check_blockers(&self, _: &GuardContext<'_>, _: &mut Assessment) -> Result<(), ControlError> {
        Ok(())
    }
}

/// A front end that only has warnings to add.
pub struct FrontEndWarnings(pub Vec<Diagnostic>);

#[async_trait]
impl FrontEndChecks for FrontEndWarnings {
    /// Adds the warnings, and checks nothing.
    async fn check_request(
        &self,
        _: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        assessment.warn(self.0.iter().cloned());
        Ok(())
    }
}

/// Everything that a guard may look at.
pub struct GuardContext<'a> {
    /// The steps. The same as `prepared.plan`.
    pub plan: &'a Plan,
    /// The plan with the rows and observations that it was made from.
    pub prepared: &'a PreparedPlan,
    /// The caller.
    pub caller: &'a AuthorisedCaller,
    pub options: &'a RequestOptions,
    /// A guard should find the same for every intent: the kind of a refusal decides which requests it stops.
    pub intent: Intent,
    /// The store, the plugins and the earlier stages.
    pub(crate) assessor: &'a Assessor,
    pub(crate) front_end: &'a dyn FrontEndChecks,
}

/// A plan with its assessment, in which no refusal stops its request.
pub struct AssessedPlan<'a> {
    pub(crate) prepared: PreparedPlan,
    pub(crate) request: AssessRequest<'a>,
    pub(crate) assessment: Assessment,
}

/// A plan as the answer to a request shows it.
#[derive(Clone, Debug)]
pub struct ShownPlan {
    pub plan: Arc<Plan>,
    pub hash: PlanHash,
    pub changes: Vec<PlanChange>,
    pub warnings: Vec<Diagnostic>,
    pub drift: Vec<ResourceDrift>,
    pub unauthorized: Vec<DeniedAction>,
    /// The errors that its run would end with. Empty once it has started.
    pub refusals: Vec<Failure>,
    /// Whether one of them is about the plan itself.
    pub is_rejected: bool,
    pub stacks: AffectedStacks,
    pub reviewed: comparison::ResourceChanges,
    pub refresh: Option<RefreshReport>,
    pub rule_checks: Option<RuleChecks>,
    /// The stacks outside it that use a value which it changes.
    pub users: Vec<StackUser>,
}

/// A plan that is not started, with what is needed to save it.
pub struct Preview {
    pub shown: ShownPlan,
    pub prepared: PreparedPlan,
    /// Where its targets lead.
    pub places: Places,
}

/// The findings of some guards about a saved plan.
#[derive(Default)]
pub struct SavedFindings {
    pub refusals: Vec<Failure>,
    pub warnings: Vec<Diagnostic>,
    pub rule_checks: Option<RuleChecks>,
}

impl SavedFindings {
    /// Takes the refusals and warnings that a preview would show.
    fn from_assessment(mut assessment: Assessment) -> Self {
        Self {
            refusals: assessment.take_listed_refusals(),
            warnings: assessment.warnings(Intent::Preview).cloned().collect(),
            rule_checks: assessment.rule_checks,
        }
    }
}

/// Judges prepared plans, with the guards of `guards/`.
pub struct Assessor {
    pub(crate) services: Arc<Services>,
    pub(crate) sent_code: Arc<SentCode>,
    pub(crate) versions: Arc<VersionKeeper>,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) handler_limits: Arc<HandlerLimits>,
    pub(crate) locks: Arc<LockChecker>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) observer: Arc<Observer>,
    pub(crate) rules: Arc<RuleRunner>,
    pub(crate) approvals: Arc<Approvals>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) deletion_rules: &'static dyn DeletionRules,
}

impl Assessor {
    /// Runs the guards over a plan. Nothing is changed, apart from the audit record of a denied permission.
    ///
    /// # Errors
    /// The first refusal that stops the request; that of a guard on which the later ones depend, such as `FORBIDDEN`.
    pub fn assess<'s, 'a: 's>(
        &'s self,
        mut prepared: PreparedPlan,
        request: AssessRequest<'a>,
        front_end: &'s dyn FrontEndChecks,
    ) -> BoxFuture<'s, Result<AssessedPlan<'a>, ControlError>> {
        let is_preview = request.intent == Intent::Preview;
        let assessing = async move {
            let _stage = Stage::for_plan("assess", &prepared.plan);
            log::changes(&prepared.plan);
            self.observe_unsettled(request.caller, &mut prepared).await?;
            self.load_stack_secrets(request.caller, &mut prepared).await?;
            let assessment = guards::run(&self.context(&prepared, request, front_end), |_| true).await?;
            Ok(AssessedPlan { prepared, request, assessment })
        };
        // A plan that may run is judged by the present state, which may have changed while its objects were read.
        if is_preview { Box::pin(loaded::sharing(assessing)) } else { Box::pin(loaded::afresh(assessing)) }
    }

    /// Checks a saved plan against the stored state. Only a dry run also reads its objects. The full assessment is made
    /// when the plan is applied.
    ///
    /// # Errors
    /// `PLAN_OUTDATED`; the store fails.
    pub async fn check_state(
        &self,
        prepared: &PreparedPlan,
        request: AssessRequest<'_>,
    ) -> Result<SavedFindings, ControlError> {
        let front_end = FrontEndWarnings(Vec::new());
        let context = self.context(prepared, request, &front_end);
        let assessment = guards::run(&context, |guard| guard.is_repeated_for(request.options)).await?;
        Ok(SavedFindings::from_assessment(assessment))
    }

    /// Checks a saved plan against the stored plan rules and those of the request, which may be newer than the plan.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if the request's rules exceed a limit; the store fails.
    pub async fn check_rules(
        &self,
        caller: &Principal,
        prepared: &PreparedPlan,
        options: &RequestOptions,
    ) -> Result<SavedFindings, ControlError> {
        let mut assessment = Assessment::default();
        let is_emergency = guards::rules::is_emergency(self, caller, &prepared.plan, options).await?;
        guards::rules::record(self.rules.judge(prepared, options, is_emergency).await?, &mut assessment);
        Ok(SavedFindings::from_assessment(assessment))
    }

    fn context<'a>(
        &'a self,
        prepared: &'a PreparedPlan,
        request: AssessRequest<'a>,
        front_end: &'a dyn FrontEndChecks,
    ) -> GuardContext<'a> {
        let AssessRequest { caller, options, intent } = request;
        GuardContext { plan: &prepared.plan, prepared, caller, options, intent, assessor: self, front_end }
    }
}

impl GuardContext<'_> {
    /// The drift that the plan would overwrite.
    pub async fn overwrites(&self) -> Result<Vec<Overwrite>, ControlError> {
        find_overwrites(&self.assessor.services, self.prepared).await
    }
}

impl AssessedPlan<'_> {
    /// Converts the plan to the form that is shown, saved or submitted.
    pub fn preview(self) -> Preview {
        let Self { mut prepared, request, mut assessment } = self;
        let shown = ShownPlan::take(&prepared, &mut assessment, request.intent);
        // A saved plan cannot be given `--force` again.
        prepared.attachments.overwrites = assessment.facts.overwrites;
        Preview { shown, prepared, places: assessment.facts.places }
    }

    /// The stacks whose approval it needs.
    pub fn guarded_stacks(&self) -> &BTreeSet<String> {
        &self.assessment.stacks.guarded
    }

    /// The actions that the caller of a preview is not permitted to perform.
    pub fn unauthorized(&self) -> &[DeniedAction] {
        &self.assessment.unauthorized
    }

    /// The refusals that its run would meet, apart from a missing approval. A preview does not list all of them.
    pub fn into_obstacles(self) -> Vec<ControlError> {
        self.assessment.into_obstacles()
    }

    pub fn intent(&self) -> Intent {
        self.request.intent
    }

    pub fn plan(&self) -> &Plan {
        &self.prepared.plan
    }

    /// Its changes as they are shown. An unattended plan has none.
    pub fn changes(&self) -> &[PlanChange] {
        &self.assessment.changes
    }

    /// Lets a restore store its report when it begins, with the warnings of plugins about its deletes.
    pub fn add_report(&mut self, apply: &OperationId, mut report: ReportDoc) {
        for warning in self.assessment.warnings(Intent::Run) {
            if warning.precise_code == Some(ErrorCode::PluginWarning) {
                report.note_on_delete(&self.prepared.plan, warning);
            }
        }
        self.prepared.records.push(report.insertion(apply));
    }
}

impl ShownPlan {
    /// Takes all but the facts out of an assessment.
    pub(crate) fn take(prepared: &PreparedPlan, assessment: &mut Assessment, intent: Intent) -> Self {
        let is_rejected = assessment.is_rejected();
        let refusals = if intent == Intent::Run { Vec::new() } else { assessment.take_listed_refusals() };
        Self {
            plan: Arc::clone(&prepared.plan),
            hash: prepared.hash,
            changes: std::mem::take(&mut assessment.changes),
            warnings: prepared.warnings.iter().chain(assessment.warnings(intent)).cloned().collect(),
            drift: std::mem::take(&mut assessment.drift),
            unauthorized: std::mem::take(&mut assessment.unauthorized),
            refusals,
            is_rejected,
            stacks: std::mem::take(&mut assessment.stacks),
            reviewed: std::mem::take(&mut assessment.reviewed),
            users: std::mem::take(&mut assessment.users),
            refresh: prepared.refresh.clone(),
            rule_checks: assessment.rule_checks,
        }
    }
}
