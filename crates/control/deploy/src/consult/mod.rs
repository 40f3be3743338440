//! Plans in rounds when providers must be consulted: the planner returns its questions, the engine asks them in
//! parallel, and the planner runs again. Each round settles at least one more resource, and a plan without changes
//! needs only one.
//!
//! A provider's answer is an opinion. Reading a row's object may be deferred until a round shows that the plan
//! needs it.

pub mod limits;
mod lossy;
pub(crate) mod provider_checks;
pub(crate) mod provider_validation;
pub mod refresh;
pub(crate) mod shown_reads;

use crate::authorise::AuthorisedCaller;
use crate::authorise::host::HostChecker;
use crate::consult::limits::Unapplied;
use crate::consult::refresh::DeferredReads;
use crate::consult::shown_reads::{ShownReads, TargetRead};
use crate::locate::Locator;
use crate::sent_code::SentCode;
use crate::shared::handler_limits::HandlerLimits;
use crate::shared::request::AskedQuestions;
use crate::shared::versions::VersionKeeper;
use formwork_core_model::{Diagnostics, Label, RowId};
use formwork_engine::{AskRequest, Engine, FreshPrivate};
use formwork_planner::{Opinions, PlanOutput, PlanRequest, Round, plan_with};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::services::Services;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The providers' answers during one planning.
#[derive(Debug, Default)]
pub struct ProviderPlanCache {
    pub opinions: Opinions,
    /// The private bytes that came with observations, imports and data sources.
    pub fresh: Arc<FreshPrivate>,
    pub deferred: DeferredReads,
    /// Whether it plans the request of an approved review again, or a restore, which its apply covers.
    pub is_approved: bool,
    /// Whether plugins are asked for their [reports](formwork_core_model::report).
    pub wants_reports: bool,
    /// Whether the inputs of its data sources count as applied, as those of a rollback or a repeated lookup do.
    pub has_applied_inputs: bool,
    /// The resources whose actions depend on questions that were [withheld](limits), by the reason.
    pub unasked: BTreeMap<Unapplied, BTreeSet<Label>>,
    /// Its questions that not everybody may ask.
    pub asked: AskedQuestions,
    /// Those of the review that its plan is compared with.
    pub repeatable: AskedQuestions,
    /// The files that its plan carries, by their places. At first, those that the approved plan was shown with.
    pub files: BTreeMap<std::path::PathBuf, formwork_core_model::FileContent>,
    target_reads: Vec<TargetRead>,
}

/// The result of asking the providers.
pub enum Consulted {
    /// The plan, or the planner's errors.
    Done(Box<Result<PlanOutput, Diagnostics>>),
    /// These rows cannot be trusted. The caller [takes](ProviderPlanCache::take_deferred) and reads them, and consults
    /// again.
    NeedsReads(BTreeSet<RowId>),
}

/// Asks plugins to validate declarations and to take part in planning.
pub struct ProviderPlanner {
    pub(crate) services: Arc<Services>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) sent_code: Arc<SentCode>,
    pub(crate) versions: Arc<VersionKeeper>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) handler_limits: Arc<HandlerLimits>,
    pub(crate) shown_reads: ShownReads,
}

impl ProviderPlanner {
    /// Plans until no question is open, or a deferred read is needed.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub async fn consult(
        &self,
        caller: &AuthorisedCaller,
        request: &PlanRequest<'_>,
        provider_plan_cache: &mut ProviderPlanCache,
    ) -> Result<Consulted, ControlError> {
        let _stage = Stage::for_desired("consult", request.desired);
        loop {
            let Round { mut result, mut questions } = plan_with(request, &provider_plan_cache.opinions);
            if let Some(rows) = provider_plan_cache.after_round(request, &result, &mut questions) {
                return Ok(Consulted::NeedsReads(rows));
            }
            if questions.is_empty() {
                if let Some(rows) = provider_plan_cache.postponed_reads(result.is_err()) {
                    return Ok(Consulted::NeedsReads(rows));
                }
                if let Ok(PlanOutput { plan, attachments, warnings, .. }) = &mut result {
                    warnings.extend(formwork_platform::models::ignored_temperatures(request.desired));
                    // The run needs the providers' private data from these reads.
                    provider_plan_cache.fresh.hand_over(plan, attachments);
                }
                return Ok(Consulted::Done(Box::new(result)));
            }
            drop(result);
            Box::pin(self.limit_questions(caller, request, provider_plan_cache, &mut questions)).await?;
            if questions.is_empty() {
                continue;
            }
            // Asking starts providers on the server's machine, so check first that the caller may use these targets.
            self.host
                .check_host_for_questions(caller, &request.desired.project, &questions, request.rows)
                .await?;
            // The sender of a review's code is its submitter, who was checked then.
            let sender = if provider_plan_cache.is_approved { None } else { Some(&**caller) };
            self.sent_code.check_questions(sender, request.desired, &questions).await?;
            let asked = AskRequest {
                project: &request.desired.project,
                actor: &caller.actor,
                trace: caller.trace.as_deref(),
                questions: &questions,
                desired: Some(request.desired),
                rows: request.rows,
                types: request.catalog,
                fresh: &provider_plan_cache.fresh,
                wants_reports: provider_plan_cache.wants_reports,
                members: &[],
            };
            let answers = self.handler_limits.enter(&caller.owner)?.read_batch(self.engine.ask(asked)).await;
            provider_plan_cache.opinions.answers.extend(answers);
            self.review_confined_answers(request, provider_plan_cache, &questions);
            provider_plan_cache.withhold_dummy_value_outputs(request.desired, &questions);
            // Remember the reads of data sources that targets refer to, so that an approved plan can reuse them.
            for question in &questions {
                let Some(opinion) = provider_plan_cache.opinions.answers.get(&question.key) else { continue };
                let read = TargetRead::new(request.desired, question, opinion, &provider_plan_cache.fresh);
                provider_plan_cache.target_reads.extend(read);
            }
        }
    }
}
