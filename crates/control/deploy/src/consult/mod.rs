//! Plans in rounds when providers must be consulted: the planner returns its questions, the engine asks them in
//! parallel, and the planner runs again. Each round settles at least one more resource, and a plan without changes
//! needs only one.
//!
//! A provider's answer is an opinion. Reading a row's object may be deferred until a round shows that the plan
//! needs it.

mod declared_roots;
pub mod limits;
mod lossy;
pub(crate) mod provider_checks;
pub(crate) mod provider_validation;
pub mod refresh;
pub mod root_validation;
pub(crate) mod shown_reads;

pub use declared_roots::is_root_of;

use crate::authorise::Clearance;
use crate::authorise::host::HostChecker;
use crate::consult::limits::Unapplied;
use crate::consult::refresh::{DeferredReads, NextStep};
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
pub struct Consultation {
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
    target_reads: Vec<TargetRead>,
}

/// The result of a consultation.
pub enum Consulted {
    /// The plan, or the planner's errors.
    Done(Box<Result<PlanOutput, Diagnostics>>),
    /// These rows cannot be trusted. The caller [takes](Consultation::take_deferred) and reads them, and consults
    /// again.
    NeedsReads(BTreeSet<RowId>),
}

/// Asks plugins to validate declarations and to take part in planning.
pub struct Consultant {
    pub(crate) services: Arc<Services>,
    pub(crate) locator: Arc<Locator>,
    pub(crate) sent_code: Arc<SentCode>,
    pub(crate) versions: Arc<VersionKeeper>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) handler_limits: Arc<HandlerLimits>,
    pub(crate) shown_reads: ShownReads,
}

impl Consultant {
    /// Plans until no question is open, or a deferred read is needed.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub async fn consult(
        &self,
        clearance: &Clearance,
        request: &PlanRequest<'_>,
        consultation: &mut Consultation,
    ) -> Result<Consulted, ControlError> {
        let _stage = Stage::for_desired("consult", request.desired);
        loop {
            let Round { mut result, mut questions } = plan_with(request, &consultation.opinions);
            if let NextStep::Read(rows) = consultation.after_round(request, &result, &mut questions) {
                return Ok(Consulted::NeedsReads(rows));
            }
            if questions.is_empty() {
                if let Some(rows) = consultation.postponed_reads(result.is_err()) {
                    return Ok(Consulted::NeedsReads(rows));
                }
                if let Ok(PlanOutput { plan, handover, warnings, .. }) = &mut result {
                    warnings.extend(formwork_platform::models::ignored_temperatures(request.desired));
                    // The run needs the providers' private data from these reads.
                    consultation.fresh.hand_over(plan, handover);
                }
                return Ok(Consulted::Done(Box::new(result)));
            }
            drop(result);
            Box::pin(self.limit_questions(clearance, request, consultation, &mut questions)).await?;
            if questions.is_empty() {
                continue;
            }
            // Asking starts providers on the server's machine, so check first that the caller may use these targets.
            self.host
                .check_host_for_questions(clearance, &request.desired.project, &questions, request.rows)
                .await?;
            // The sender of a review's code is its submitter, who was checked then.
            let sender = if consultation.is_approved { None } else { Some(&**clearance) };
            self.sent_code.check_questions(sender, request.desired, &questions).await?;
            let asked = AskRequest {
                project: &request.desired.project,
                actor: &clearance.actor,
                trace: clearance.trace.as_deref(),
                questions: &questions,
                desired: Some(request.desired),
                rows: request.rows,
                types: request.catalog,
                fresh: &consultation.fresh,
                wants_reports: consultation.wants_reports,
                members: &[],
            };
            let answers =
                self.handler_limits.enter(&clearance.owner)?.read_batch(self.engine.ask(asked)).await;
            consultation.opinions.answers.extend(answers);
            self.review_confined_answers(request, consultation, &questions);
            consultation.withhold_stand_in_outputs(request.desired, &questions);
            // Remember the reads of data sources that targets refer to, so that an approved plan can reuse them.
            for question in &questions {
                let Some(opinion) = consultation.opinions.answers.get(&question.key) else { continue };
                let read = TargetRead::of(request.desired, question, opinion, &consultation.fresh);
                consultation.target_reads.extend(read);
            }
        }
    }
}
