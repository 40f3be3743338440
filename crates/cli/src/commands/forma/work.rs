//! The flow shared by commands that change resources: plan, show, confirm, start and follow.
//!
//! A request is usually sent twice: once to get the plan, and after the confirmation again with that plan's hash. The
//! server then starts an operation.

use super::options::{RequestOptions, RequestSource};
use super::parked::Parked;
use super::refresh::RefreshOption;
use super::template::FormationChange;
use super::{plan_file, plan_scope, selection, terraform_json};
use crate::args::{
    Consumer, FormaApply, FormaDecisions, FormaDestroy, FormaOutput, Layout, StateApproval, StateScope,
};
use crate::commands::answer::{print_output, response_body, send_request};
use crate::commands::applied_outputs;
use crate::commands::apply_report::{ApplyReport, PlannedStacks};
use crate::commands::confirmation::require_terminal;
use crate::commands::deploy::{follow_to_end, unknown_outcomes};
use crate::commands::{refusals, restore};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::session::lock_wait::{self, NEVER, OUTDATED};
use crate::session::supervision::ReviewRequest;
use crate::ui::activity::{self, Phase};
use crate::ui::hint;
use crate::ui::machine::print;
use crate::ui::progress::NextStep;
use crate::ui::prompt::{answers_yes, is_attended};
use crate::ui::{declared_values, error, plan, plan_report, plan_stacks, say};
use formwork_api::view::{FormaResult, decode};
use formwork_api::{
    ErrorDetail, FormaCommand, Operation, Rollback, Rotation, ShownAction, StateCommand, StateMove,
    TransportError,
};
use formwork_client::project::id::Source;

use formwork_core_model::{ErrorCode, OperationStatus, Severity, SourceMap};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// The API route that receives a request.
pub(super) enum Route {
    /// `/commands`, with the request unchanged.
    Commands,
    /// `/rollback`, `/rotate`, or a path under `/state`. Only the request's `simulate` and `plan_hash` are used.
    State(StateEdit),
    /// The formation routes. Only the request's `simulate`, `plan_out` and `plan_hash` are used.
    Formation(FormationChange),
}

/// A change that is planned from the state alone.
#[derive(Clone)]
pub(super) enum StateEdit {
    Move(StateMove),
    Remove(StateCommand),
    RollBack(Rollback),
    Rotate(Rotation),
}

impl StateEdit {
    /// Returns the edit's path and body, with the request's `simulate` and `plan_hash`.
    fn into_request(self, request: &FormaCommand) -> (&'static str, Value) {
        let simulate = request.simulate;
        let plan_hash = request.plan_hash.clone();
        match self {
            Self::Move(body) => ("/state/move", json!(StateMove { simulate, plan_hash, ..body })),
            Self::Remove(body) => ("/state/remove", json!(StateCommand { simulate, plan_hash, ..body })),
            Self::RollBack(body) => ("/rollback", json!(Rollback { simulate, plan_hash, ..body })),
            Self::Rotate(body) => ("/rotate", json!(Rotation { simulate, plan_hash, ..body })),
        }
    }

    /// The edit as the body of a request that submits it for review.
    fn proposal(&self) -> Value {
        match self {
            Self::Move(body) => json!({ "state_move": body }),
            Self::Remove(body) => json!({ "state_remove": body }),
            Self::RollBack(body) => json!({ "rollback": body }),
            Self::Rotate(body) => json!({ "rotation": body }),
        }
    }
}

/// The response to a request to run a plan.
#[derive(Default)]
struct StartedRequest {
    response: Value,
    /// The stacks whose outputs the command may end with.
    stacks: BTreeSet<String>,
    planned: PlannedStacks,
}

impl StartedRequest {
    fn new(request: &FormaCommand, planned: &FormaResult, response: Value) -> Self {
        let mut stacks = applied_outputs::stacks_of(request, planned);
        // The outputs of a whole project would bury those that have changed.
        if !planned.plan.parts.is_empty() {
            let changed = plan_stacks::changed(&planned.plan);
            stacks.retain(|stack| changed.contains(stack.as_str()));
        }
        Self { response, stacks, planned: PlannedStacks::from_plan(&planned.plan) }
    }
}

/// The options for planning, confirming and running one request.
pub(super) struct PlanWorkflow<'a> {
    /// The command's name, for messages. It also selects a few notes that only one command prints.
    pub(super) verb: &'static str,
    /// The confirmation prompt.
    pub(super) question: &'static str,
    /// Whether the plan is made but not run.
    pub(super) simulate: bool,
    /// Whether the plan is then submitted for review. It implies `simulate`.
    pub(super) submits: bool,
    /// The file to save the plan to.
    pub(super) plan_out: Option<&'a Path>,
    /// Whether to run without confirmation.
    pub(super) yes: bool,
    pub(super) route: Route,
    /// How the plan is shown.
    pub(super) shown: plan::Options<'a>,
    pub(super) options: RequestOptions<'a>,
    pub(super) output: &'a FormaOutput,
    pub(super) layout: Layout,
    /// The forma's description, which is shown above the plan and may need a confirmation of its own.
    pub(super) confirm: Option<&'a formwork_forma::Description>,
    /// The command to suggest after a failure; `None` suggests repeating the same one.
    pub(super) again: Option<String>,
}

impl<'a> PlanWorkflow<'a> {
    /// A workflow that sends its request to `/commands`, and asks before it runs the plan.
    pub(super) fn new(verb: &'static str, options: RequestOptions<'a>, output: &'a FormaOutput) -> Self {
        Self {
            verb,
            question: "Apply this plan?",
            simulate: false,
            submits: false,
            plan_out: None,
            yes: false,
            route: Route::Commands,
            shown: plan::Options::default(),
            options,
            output,
            layout: Layout::Summary,
            confirm: None,
            again: None,
        }
    }

    /// The workflow that the flags of `apply` ask for.
    pub(super) fn for_apply(
        arguments: &'a FormaApply,
        source: RequestSource<'a>,
        refresh: RefreshOption,
    ) -> Self {
        let options = RequestOptions::new(&arguments.decisions, source, arguments.take_over);
        Self {
            shown: plan::Options { source: None, all_properties: arguments.all_properties },
            simulate: arguments.only_looks(),
            submits: arguments.submit,
            plan_out: arguments.plan_out.as_deref(),
            yes: arguments.yes,
            layout: arguments.watch.status_output_layout,
            ..Self::new("apply", RequestOptions { refresh, ..options }, &arguments.output)
        }
    }

    /// The workflow that the flags of `destroy` ask for, except for `--plan-out`.
    pub(super) fn for_destroy(arguments: &'a FormaDestroy, source: RequestSource<'a>) -> Self {
        let options = RequestOptions::new(&arguments.decisions, source, arguments.take_over);
        Self {
            question: "Destroy these resources?",
            simulate: arguments.simulate || arguments.submit,
            submits: arguments.submit,
            yes: arguments.yes,
            layout: arguments.watch.status_output_layout,
            ..Self::new("destroy", options, &arguments.output)
        }
    }

    /// The workflow for a change that is planned from the state alone. Its source is the working directory.
    pub(super) fn for_state_edit(
        verb: &'static str,
        edit: StateEdit,
        approval: &StateApproval,
        scope: &'a StateScope,
    ) -> Result<Self, CommandError> {
        let source = RequestSource::new(Source::of_working_directory()?, None);
        let options = RequestOptions::new(FormaDecisions::NONE, source, approval.take_over);
        Ok(Self {
            route: Route::State(edit),
            simulate: approval.simulate || approval.submit,
            submits: approval.submit,
            yes: approval.yes,
            ..Self::new(verb, options, &scope.output)
        })
    }

    /// Plans the request and shows the plan. Then saves it, submits it for review, or confirms and runs it, as the
    /// options say. `sources` has the files that errors quote.
    pub(super) async fn run(
        &self,
        session: &Session,
        request: FormaCommand,
        sources: Arc<SourceMap>,
    ) -> Result<Exit, CommandError> {
        let mut report = ApplyReport::default();
        let exit = Box::pin(self.run_round(session, request, sources, &mut report)).await?;
        // Here, only a saved plan can leave stacks waiting.
        let all = if report.is_of_one_forma() { "" } else { " --all" };
        let advice = format!("to plan them, run `{} plan{all}` with the same options", hint::program());
        report.conclude(exit, self.output, &advice)
    }

    /// Like [`run`](Self::run), for a command that may run further plans. The result is added to `report`, not printed.
    pub(super) async fn run_round(
        &self,
        session: &Session,
        mut request: FormaCommand,
        sources: Arc<SourceMap>,
        report: &mut ApplyReport,
    ) -> Result<Exit, CommandError> {
        if let (Some(forma), Some(file)) = (&mut request.forma, &self.options.source.file) {
            forma["SourceFile"] = file.as_str().into();
        }
        if let Some(supervision) = session.supervision() {
            return Box::pin(self.plan_for_assistant(session, supervision, request, &sources)).await;
        }
        if let Some(exit) = Box::pin(self.resume_saved(session, &request, report)).await? {
            return Ok(exit);
        }
        // A large forma's resources wait on disk between the requests, to save memory.
        let parked = if matches!(self.route, Route::Commands) {
            request.forma.as_mut().and_then(Parked::take)
        } else {
            None
        };
        let parked = parked.as_ref();
        // With no question to ask, one request can both plan and start.
        if self.yes && !self.simulate && !matches!(self.route, Route::Formation(_)) {
            let started = self.plan_and_start(session, &mut request, parked, &sources).await?;
            return self.finish(session, &request, started, report).await;
        }
        // Request the plan and show it.
        let mut response = self.submit(session, &request, parked, &sources).await?;
        let mut planned = self.decode_result(&mut response)?;
        let submits_recording = self.submits && records_with_approval(&planned);
        let skips_deploy = self.is_needless_guarded_deploy(&planned);
        // In these cases the advice to submit the plan for approval is pointless.
        if self.submits || skips_deploy {
            planned
                .plan
                .warnings
                .retain(|warning| warning.precise_code() != Some(ErrorCode::NeedsApproval.as_str()));
        }
        let changed = self.show(&request, &planned, &sources)?;
        // Unless forced, reject a plan for which live objects could not be read. A rollback has its `--force` in its
        // own request body, which `is_forced` does not see.
        let is_forced_rollback = self.verb == "rollback"
            && planned.plan.warnings.iter().any(|warning| warning.path == selection::FORCED);
        if !(is_forced_rollback || selection::is_forced(&request, &planned))
            && (self.simulate || matches!(self.route, Route::Formation(_)))
        {
            crate::commands::unread::reject_blind_plan(&planned.plan.warnings)?;
        }
        // Refusals are the errors that the run would end with. With `--yes`, the run reports them itself. Some stop
        // only one step, so the user may still go on.
        let refused = if self.simulate || !self.yes {
            self.report_refusals(&request, &planned, &sources)
        } else {
            None
        };
        // The text of the plan file is left out of machine output.
        if let Some(members) = response.as_object_mut() {
            members.shift_remove("plan_file");
        }
        if let Some(path) = &self.output.terraform_json {
            terraform_json::write(path, &mut response)?;
        }
        if refused.is_none()
            && let Some(path) = self.plan_out
        {
            self.save_plan(session, path, &planned)?;
        }
        // The deploy of a template is an operation even without a change, so it can be reviewed for a takeover alone.
        let is_reviewable = changed
            || submits_recording
            || matches!(self.route, Route::Formation(_)) && takes_target_over(&planned);
        if self.submits && is_reviewable && refused.is_none() {
            let review = self.review_request(session, request, parked, &planned)?;
            Box::pin(crate::commands::review::submit(
                session,
                &review.body,
                &review.query(),
                self.output,
                &sources,
            ))
            .await?;
            return Ok(Exit::Changes);
        }
        if self.submits && refused.is_none() {
            self.report_unsubmitted(&planned)?;
            if self.verb == "apply" {
                // Tell the server even so: the author may have reverted a change whose review is approved.
                let review = self.review_request(session, request.clone(), parked, &planned)?;
                let body = review.body.clone();
                Box::pin(crate::commands::review::submit_unchanged(session, body, &review.query(), &sources))
                    .await?;
            }
        }
        if self.simulate {
            return self.end_preview(response, &planned, changed).map(|exit| refused.unwrap_or(exit));
        }
        if let Route::Formation(change) = &self.route {
            change.reject_drift(&planned)?;
        }
        if skips_deploy {
            return self.report_undeployed(session, &response).await;
        }
        // Nobody is asked about a plan that drift will stop. A saved plan has its own consent, and lists such a refusal.
        if !self.yes && is_attended() && !matches!(self.route, Route::Formation(_)) {
            if request.plan.is_some() {
                if planned.plan.refusals.iter().any(|refusal| refusal.code == ErrorCode::Drifted.as_str()) {
                    return Ok(Exit::Drifted);
                }
            } else if let Some(advice) = self.advice_on_drift(&request, &planned) {
                return Err(selection::drift_error(format!("Drift stops this plan: {advice}.")));
            }
        }
        if changed && !self.ask_confirmation(&planned, refused.is_some())? {
            say(format_args!("{}: nothing was done", self.verb));
            return Ok(Exit::Failed);
        }
        let mut started = StartedRequest::new(&request, &planned, Value::Null);
        // The hash makes the server reject any plan but the one that was shown.
        request.simulate = false;
        request.plan_hash = planned.plan.plan_hash;
        // Drift is found only by a read, so a plan that overwrites some needs all of its reads again.
        let reads_less = changed && !self.yes && planned.drift.is_empty();
        // The plan may be large, so free it before the operation runs.
        drop((planned.plan.changes, response));
        started.response = self.start_shown(session, &request, parked, &sources, reads_less).await?;
        self.finish(session, &request, started, report).await
    }

    /// Finishes the operation of a saved plan, if its command was killed. Returns `None` if there is no such operation.
    async fn resume_saved(
        &self,
        session: &Session,
        request: &FormaCommand,
        report: &mut ApplyReport,
    ) -> Result<Option<Exit>, CommandError> {
        let hash = match &self.route {
            Route::Formation(change) => change.saved_hash().map(str::to_owned),
            _ => request.plan.as_deref().and_then(plan_file::hash),
        };
        let Some(hash) = hash.filter(|_| !self.simulate) else { return Ok(None) };
        let Some(operation) = session.repeatable(&hash).await? else { return Ok(None) };
        if !self.yes {
            say(format_args!("operation {operation} was interrupted while it applied this plan"));
            if !is_attended() || !answers_yes("Apply its remaining steps?")? {
                return Err(CommandError::Argument("nothing was done. Pass `--yes` to go on".to_owned()));
            }
        }
        let response = json!({ "command_id": operation });
        let started = StartedRequest { response, ..StartedRequest::default() };
        self.finish(session, request, started, report).await.map(Some)
    }

    /// Starts the plan that was shown, and whose hash the request has.
    ///
    /// With `reads_less`, the server first reads only the objects that the plan changes or refers to. That finds all drift
    /// which the plan could overwrite. A refusal has changed nothing and may be due to a skipped read, so the request is then
    /// sent with the reads that the plan was shown with.
    async fn start_shown(
        &self,
        session: &Session,
        request: &FormaCommand,
        parked: Option<&Parked>,
        sources: &Arc<SourceMap>,
        reads_less: bool,
    ) -> Result<Value, CommandError> {
        if reads_less && self.options.refresh.narrow() {
            let answer = self.send(session, request, parked, sources).await;
            self.options.refresh.widen();
            match answer {
                Err(CommandError::Refused { error, .. }) if error.status < 500 => {}
                answer => return answer,
            }
        }
        self.submit(session, request, parked, sources).await
    }

    /// Ends a command that only plans. A forma that waits counts as a change.
    fn end_preview(
        &self,
        mut response: Value,
        planned: &FormaResult,
        changed: bool,
    ) -> Result<Exit, CommandError> {
        let is_waiting = !planned.plan.waiting.is_empty();
        if is_waiting {
            response["changes_required"] = true.into();
        }
        self.print_for_machine(&response)?;
        Ok(if changed || is_waiting { Exit::Changes } else { Exit::Done })
    }

    /// Ends the apply of a template that needs no deploy.
    async fn report_undeployed(&self, session: &Session, response: &Value) -> Result<Exit, CommandError> {
        say(format_args!("{}: nothing changes, so nothing was deployed", self.verb));
        if self.is_machine() {
            print(response, self.output.output_schema)?;
        } else if let Route::Formation(change) = &self.route
            && let Some(id) = change.updated_id()
        {
            applied_outputs::print(&Box::pin(applied_outputs::of_formation(session, id)).await, false);
        }
        Ok(Exit::Done)
    }

    /// Writes a plan to its file, and says how to apply it.
    fn save_plan(&self, session: &Session, path: &Path, planned: &FormaResult) -> Result<(), CommandError> {
        if let Route::Formation(change) = &self.route {
            change.reject_drift(planned)?;
        }
        plan_file::save(self.verb, path, &plan_text(session, planned)?)
    }

    /// Whether this deploys an unchanged template to a formation that requires approval. The server would refuse that
    /// operation, and `--submit` finds nothing to review.
    fn is_needless_guarded_deploy(&self, planned: &FormaResult) -> bool {
        matches!(&self.route, Route::Formation(change) if change.updated_id().is_some())
            && warns_of(planned, ErrorCode::NeedsApproval)
            && planned.plan.refusals.is_empty()
            && self.options.decisions.is_empty()
            && !planned.changes_required
            && !self.options.take_over
            && !takes_target_over(planned)
            && !records_with_approval(planned)
    }

    /// Says that a plan without changes is not submitted. That is an error if it was to take a target over.
    fn report_unsubmitted(&self, planned: &FormaResult) -> Result<(), CommandError> {
        if takes_target_over(planned) {
            return Err(CommandError::Argument(format!(
                "the plan has no change to review, so the takeover was not submitted; run `{} apply --take-over`",
                hint::program()
            )));
        }
        if !self.is_machine() {
            say(format_args!("{}: nothing changes, so nothing was submitted", self.verb));
        }
        Ok(())
    }

    /// Builds the request that submits the plan for review, that is, for approval.
    pub(super) fn review_request(
        &self,
        session: &Session,
        mut request: FormaCommand,
        parked: Option<&Parked>,
        planned: &FormaResult,
    ) -> Result<ReviewRequest, CommandError> {
        let mut body = match &self.route {
            Route::Formation(change) => {
                change.reject_drift(planned)?;
                change.proposal()
            }
            Route::State(edit) => edit.proposal(),
            Route::Commands => {
                if let Some(parked) = parked {
                    let read = parked.put_back(request.forma.get_or_insert_default());
                    read.map_err(CommandError::reading(std::env::temp_dir()))?;
                }
                json!({ "command": request })
            }
        };
        body["plan_hash"] = planned.plan.plan_hash.clone().into();
        let mut query: Vec<_> = session
            .in_environment(&self.options.query())
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        if self.submits && matches!(self.route, Route::Commands) {
            let imports = unknown_outcomes(&self.options.decisions.adopt, &[], "LABEL=ID")?;
            query.extend(imports.map(|imports| ("unknown_outcomes".to_owned(), imports.to_string())));
        }
        Ok(ReviewRequest { body, query })
    }

    /// Prints the errors that a plan's run would end with, and returns its exit code. `plan --plan` shows a plan file
    /// whether or not it is outdated, and so only warns of drift.
    fn report_refusals(
        &self,
        request: &FormaCommand,
        planned: &FormaResult,
        sources: &Arc<SourceMap>,
    ) -> Option<Exit> {
        let all = &planned.plan.refusals;
        let only_shows = request.plan.is_some() && self.output.plan_format.is_some();
        if !only_shows || all.iter().any(|refusal| refusal.code != ErrorCode::Drifted.as_str()) {
            return refusals::report(all, sources);
        }
        for refusal in all {
            crate::ui::notice::warn(&format!("this plan is outdated: {}", refusal.message));
        }
        all.first().map(|_| Exit::Drifted)
    }

    /// Prints a saved plan that can no longer be applied, with the reason.
    pub(super) fn show_outdated(
        &self,
        request: &FormaCommand,
        mut response: Value,
        reason: &ErrorDetail,
    ) -> Result<Exit, CommandError> {
        response["plan"]["refusals"] = json!([reason]);
        self.show(request, &decode(&response)?, &Arc::default())?;
        self.print_for_machine(&response)?;
        crate::ui::notice::warn(&format!("this plan is outdated, and cannot be applied: {}", reason.message));
        Ok(Exit::Done)
    }

    /// Plans and starts with one request, so that each object is read once, and shows the plan that was started.
    async fn plan_and_start(
        &self,
        session: &Session,
        request: &mut FormaCommand,
        parked: Option<&Parked>,
        sources: &Arc<SourceMap>,
    ) -> Result<StartedRequest, CommandError> {
        request.simulate = false;
        let answer = self.submit(session, request, parked, sources).await;
        request.simulate = true;
        let failure = match answer {
            Ok(mut response) => {
                // The operation runs while its plan is printed.
                session.set_started(response["command_id"].as_str());
                let planned = self.decode_result(&mut response)?;
                self.show(request, &planned, sources)?;
                return Ok(StartedRequest::new(request, &planned, response));
            }
            Err(failure) => failure,
        };
        let refusal = match &failure {
            CommandError::Refused { error, .. } if error.status < 500 => &error.body,
            _ => return Err(failure),
        };
        // A rejection carries no plan, so fetch one to show the drift or the dependents. Only an invalid request cannot
        // be planned at all.
        let has_decisions = !self.options.decisions.is_empty();
        if refusal.code != ErrorCode::ValidationFailed.as_str() || has_decisions {
            self.show(request, &decode(&self.submit(session, request, parked, sources).await?)?, sources)?;
        }
        Err(failure)
    }

    /// Decodes a response. Its changes may be large, so they are moved out of it unless machine output needs them.
    fn decode_result(&self, answer: &mut Value) -> Result<FormaResult, CommandError> {
        let changes = answer.pointer_mut("/plan/changes").and_then(Value::as_array_mut);
        let changes = if self.is_machine() { None } else { changes.map(std::mem::take) };
        let mut result: FormaResult = decode(answer)?;
        for change in changes.into_iter().flatten() {
            result.plan.changes.push(decode(&change)?);
        }
        declared_values::fill_in(&mut result.plan);
        Ok(result)
    }

    /// Prints a plan with its warnings and drift. Returns whether it changes anything.
    fn show(
        &self,
        request: &FormaCommand,
        planned: &FormaResult,
        sources: &Arc<SourceMap>,
    ) -> Result<bool, CommandError> {
        let _phase = activity::enter(Phase::Printing);
        error::print_details_in(&planned.plan.warnings, Severity::Warning, sources);
        if self.is_machine() {
            return Ok(planned.changes_required);
        }
        if let Some(description) = self.confirm.filter(|description| !description.text.is_empty()) {
            say(format_args!("{}\n", crate::ui::text::lines(&description.text)));
        }
        let changed = plan_report::show(planned, self.shown, self.output.plan_format)?;
        if self.verb == "destroy" && request.query.is_some() {
            note_unmatched_query(planned);
        }
        if self.simulate
            && let Some(advice) = self.advice_on_drift(request, planned)
        {
            say(format_args!("{}: would fail with exit code 3 because of drift: {advice}", self.verb));
        }
        Ok(changed)
    }

    /// The ways past the drift that would stop this plan; `None` if none would.
    fn advice_on_drift(&self, request: &FormaCommand, planned: &FormaResult) -> Option<String> {
        if !selection::is_stopped_by_drift(request, planned) {
            return None;
        }
        let names = selection::names_to_force(planned);
        let flags = selection::force_flags(&names.iter().map(String::as_str).collect::<Vec<_>>());
        match self.verb {
            "apply" => Some(format!("update the source, or pass {flags} to overwrite the changes")),
            "rollback" => {
                Some(format!("keep the changes with `--exclude LABEL`, or pass {flags} to overwrite them"))
            }
            "rotate" => Some("apply the source first, or pass `--force` to overwrite the changes".to_owned()),
            _ => None,
        }
    }

    /// Follows the operation that a request started, if any, and adds the result to `report`.
    async fn finish(
        &self,
        session: &Session,
        request: &FormaCommand,
        StartedRequest { response: started, stacks, planned }: StartedRequest,
        report: &mut ApplyReport,
    ) -> Result<Exit, CommandError> {
        let machine = self.is_machine();
        report.begin(planned, started["command_id"].as_str());
        // Without an id, there was nothing to do, and no operation was started.
        let Some(operation) = &started["command_id"].as_str().map(str::to_owned) else {
            decode::<FormaResult>(&started)?;
            self.print_outputs(session, request, &stacks, None).await;
            report.set_document(started);
            return Ok(report.settle_without_operation());
        };
        drop(started);
        let followed =
            follow_to_end(session, operation, Some(self.retry_advice(request)), &report.labels()).await?;
        let Some(mut outcomes) = followed else { return Ok(Exit::Interrupted) };
        if !machine && self.layout == Layout::Detailed {
            crate::commands::command::print_detailed(session, operation).await?;
        }
        // An operation comes with its whole plan and all its events, so fetch it only if some of it is needed.
        if outcomes.error.is_none()
            && outcomes.is_success()
            && !machine
            && !matches!(self.route, Route::Formation(_))
        {
            self.print_outputs(session, request, &stacks, None).await;
            return Ok(report.settle(session, &outcomes));
        }
        let ended = restore::fetch_ended(session, operation, &mut outcomes, machine, report).await?;
        let Some(Operation { operation, formation_id, .. }) = &ended else { return Ok(Exit::Interrupted) };
        if operation.status == OperationStatus::Succeeded {
            self.print_outputs(session, request, &stacks, Some(formation_id)).await;
        }
        Ok(report.settle(session, &outcomes))
    }

    /// Ends an apply or a rollback with the outputs of its stacks, or for a template with those of its formation.
    async fn print_outputs(
        &self,
        session: &Session,
        request: &FormaCommand,
        stacks: &BTreeSet<String>,
        formation_id: Option<&str>,
    ) {
        if !matches!(self.verb, "apply" | "rollback") {
            return;
        }
        let project = match &self.route {
            Route::State(StateEdit::RollBack(rollback)) => rollback.project_id.as_deref(),
            _ => request.project_id.as_deref(),
        };
        let outputs = match (&self.route, formation_id) {
            (Route::Formation(_), Some(id)) if !self.is_machine() => {
                Box::pin(applied_outputs::of_formation(session, id)).await
            }
            (Route::Formation(_), _) => Vec::new(),
            _ => Box::pin(applied_outputs::of_stacks(session, project, stacks)).await,
        };
        applied_outputs::print(&outputs, self.is_machine());
    }

    /// Sends the request, and again after each wait for a lock that it needs. A plan that was shown or saved is named by
    /// its hash, so waiting never applies another.
    pub(super) async fn submit(
        &self,
        session: &Session,
        request: &FormaCommand,
        parked: Option<&Parked>,
        sources: &Arc<SourceMap>,
    ) -> Result<Value, CommandError> {
        // An outdated plan is made again only if the user has neither seen nor saved it.
        let is_fixed = request.simulate || request.plan_hash.is_some() || request.plan.is_some();
        let replans = if is_fixed || matches!(self.route, Route::Formation(_)) { NEVER } else { OUTDATED };
        loop {
            let send = async || self.send(session, request, parked, sources).await;
            let response = match lock_wait::retry(session, replans, send).await {
                Err(error) if self.options.source.finds_moved(&error) => continue,
                response => response?,
            };
            // A preview reports a lock among its refusals, and may show the holder's unfinished work.
            let refusal =
                response.pointer("/plan/refusals/0").and_then(|refusal| decode::<ErrorDetail>(refusal).ok());
            match refusal {
                Some(refusal) if lock_wait::wait_for_holder(session, &refusal).await? => {}
                _ => return Ok(response),
            }
        }
    }

    /// Sends the request once. Ctrl-C cancels the operation that it starts.
    async fn send(
        &self,
        session: &Session,
        request: &FormaCommand,
        parked: Option<&Parked>,
        sources: &Arc<SourceMap>,
    ) -> Result<Value, CommandError> {
        let response = Box::pin(self.post(session, request, parked, sources));
        if request.simulate { response.await } else { session.start(response).await }
    }

    /// Sends the request with the user's decisions and its project.
    async fn post(
        &self,
        session: &Session,
        request: &FormaCommand,
        parked: Option<&Parked>,
        sources: &Arc<SourceMap>,
    ) -> Result<Value, CommandError> {
        if let Route::Formation(change) = &self.route {
            return Box::pin(change.submit(session, request, &self.options, sources)).await;
        }
        let FormaDecisions { adopt, discard } = self.options.decisions;
        let outcomes = unknown_outcomes(adopt, discard, "LABEL=ID")?.map(|outcomes| outcomes.to_string());
        let mut query = self.options.query();
        query.extend(outcomes.as_deref().map(|outcomes| ("unknown_outcomes", outcomes)));
        if self.output.terraform_json.is_some() {
            query.push((terraform_json::PARAMETER, "true"));
        }
        let query = session.in_environment(&query);
        if let Route::State(edit) = &self.route {
            let (path, body) = edit.clone().into_request(request);
            return send_request(session, formwork_api::HttpMethod::Post, path, &query, Some(&body), sources)
                .await;
        }
        let client = session.client().clone().with_timeout(None);
        let response = if let Some(parked) = parked {
            let mut whole = request.clone();
            let read = parked.put_back(whole.forma.get_or_insert_default());
            read.map_err(CommandError::reading(std::env::temp_dir()))?;
            client.submit_owned_command(whole, &query).await
        } else {
            client.submit_command_with_query(request, &query).await
        };
        response_body(response, sources)
    }

    fn is_machine(&self) -> bool {
        self.output.output_consumer == Consumer::Machine
    }

    fn print_for_machine(&self, response: &Value) -> Result<(), CommandError> {
        print_output(self.output, response, || Ok(()))
    }

    /// The next step to suggest if the operation fails.
    fn retry_advice(&self, request: &FormaCommand) -> NextStep<'_> {
        // A partly applied plan is outdated.
        if request.plan.is_some() {
            return NextStep::SaveAgain;
        }
        self.again.as_deref().map_or(NextStep::Same, NextStep::Command)
    }

    /// Asks for confirmation, unless `--yes` was passed. The plan's summary is the last thing before the question.
    fn ask_confirmation(
        &self,
        planned: &FormaResult,
        has_printed_errors: bool,
    ) -> Result<bool, CommandError> {
        if self.yes {
            return Ok(true);
        }
        require_terminal(self.verb)?;
        if has_printed_errors || self.is_machine() {
            plan::print_summary(&planned.plan);
        }
        // A description that the forma's author marked for confirmation gets its own prompt.
        let confirms = self.confirm.is_some_and(|description| description.confirm);
        Ok((!confirms || answers_yes("Do you accept the description above?")?) && answers_yes(self.question)?)
    }
}

/// The text of a plan's file.
pub(super) fn plan_text(session: &Session, planned: &FormaResult) -> Result<String, CommandError> {
    let text =
        planned.plan_file.as_deref().ok_or(TransportError::Unexpected { status: 200, source: None })?;
    Ok(plan_scope::with_header(session, text))
}

/// Says so if the query of a destroy has found nothing, which "No changes" does not tell.
fn note_unmatched_query(planned: &FormaResult) {
    if !planned.plan.changes.is_empty()
        || !planned.plan.settings.is_empty()
        || !planned.plan.refusals.is_empty()
    {
        return;
    }
    let context = crate::context::context();
    let scope = context.environment().map_or_default(|name| format!(" in the environment `{name}`"));
    say(format_args!("note: the query matches no resource{}", formwork_diagnostics::clean(&scope)));
}

/// Whether the plan warns that a target leads to another cluster or account than before.
fn takes_target_over(planned: &FormaResult) -> bool {
    warns_of(planned, ErrorCode::WrongCluster)
}

/// Whether a plan needs approval and updates only the stored record of an object that already matches its declaration.
/// That is not shown as a change.
fn records_with_approval(planned: &FormaResult) -> bool {
    let changes = &planned.plan.changes;
    warns_of(planned, ErrorCode::NeedsApproval)
        && changes
            .iter()
            .any(|change| change.action == "no-op" && change.effect.shown_action == ShownAction::Record)
}

/// Whether the plan has a warning with this precise code.
pub(super) fn warns_of(planned: &FormaResult, code: ErrorCode) -> bool {
    planned.plan.warnings.iter().any(|warning| warning.precise_code() == Some(code.as_str()))
}
