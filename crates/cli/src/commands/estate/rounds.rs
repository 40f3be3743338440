//! Shows, confirms and applies the plan of some roots, and then that of the roots that have waited for it.

use super::request::Request;
use super::saved::SavedPlan;
use super::{IS_ASKING, documents};
use crate::args::{self, Consumer};
use crate::commands::answer::print_output;
use crate::commands::apply_report::{ApplyReport, Outcome, PlannedStacks};
use crate::commands::forma::selection::{drift_error, force_flags};
use crate::commands::{confirmation, refusals};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::activity::{self, Phase};
use crate::ui::progress::Progress;
use crate::ui::{notice, plan, plan_report, prompt, say};
use formwork_api::view::{FormaResult, decode};
use formwork_api::{ErrorDetail, ShownAction};
use formwork_core_model::ErrorCode;
use formwork_estate::{Applied, Change, Estate, Planned, Purpose, RootPlan, Runner};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// One plan of several roots.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Round {
    /// The plans of the roots, each after those that it depends on.
    pub(super) plans: Vec<RootPlan>,
    /// The roots that it leaves out, in the same order and in the form of the API.
    pub(super) waiting: Vec<Value>,
    /// The remarks on the selection of the roots.
    pub(super) notes: Vec<String>,
    pub(super) warnings: Vec<String>,
    /// The problems of the links that may change the order.
    pub(super) unresolved: Vec<String>,
}

impl Round {
    pub(super) fn has_changes(&self) -> bool {
        self.plans.iter().any(|plan| !plan.changes.is_empty())
    }

    pub(super) fn print_remarks(&self) {
        self.notes.iter().for_each(|note| say(format_args!("note: {}", formwork_diagnostics::clean(note))));
        self.warnings.iter().chain(&self.unresolved).for_each(|warning| notice::warn(warning));
    }

    /// The ways past the drift that stops this plan; `None` if none does.
    fn advice_on_drift(&self) -> Option<String> {
        let stopping = self.plans.iter().flat_map(|plan| {
            plan.drift
                .iter()
                .filter(|own| own.stops())
                .map(move |own| format!("{}/{}", plan.name, own.address))
        });
        let names: Vec<String> = stopping.collect();
        let flags = force_flags(&names.iter().map(String::as_str).collect::<Vec<_>>());
        let advice = format!(
            "update the code, or plan again with {flags} to overwrite the changes. `--on-drift keep` leaves out the objects \
             that you have not edited"
        );
        (!names.is_empty()).then_some(advice)
    }
}

/// One command.
pub(super) struct Job<'a> {
    pub(super) estate: &'a Estate,
    pub(super) runner: &'a Runner<'a>,
    pub(super) request: &'a Request<'a>,
    pub(super) progress: args::Progress,
    /// The working directory, in the repository.
    pub(super) directory: &'a Path,
}

impl Job<'_> {
    /// Plans some roots. If any fails, there is no plan: an apply of the others could be what breaks it.
    pub(super) async fn plan(
        &self,
        roots: &BTreeSet<usize>,
        notes: Vec<String>,
    ) -> Result<Round, CommandError> {
        let _phase = activity::enter(Phase::PlanningRoots);
        let mut round = Round { notes, ..Round::default() };
        let mut failures = Vec::new();
        for (at, planned) in self.runner.plan(roots).await {
            let name = self.estate.name(at);
            round.notes.extend(self.estate.outside_reads(at));
            round.unresolved.extend(self.estate.unresolved_reads(at));
            match planned {
                Planned::Plan(mut plan) => {
                    round.warnings.extend(plan.warnings.iter().map(|text| format!("`{name}`: {text}")));
                    round.unresolved.append(&mut plan.unresolved);
                    let creates = |own: &Change| own.action == ShownAction::Create;
                    let is_destroy = self.request.purpose == Purpose::Destroy;
                    if plan.changes.is_empty() == is_destroy
                        && plan.unchanged.is_empty()
                        && plan.drift.is_empty()
                        && plan.changes.iter().all(creates)
                    {
                        let place = self
                            .estate
                            .workspace()
                            .map_or_default(|name| format!(" in the workspace `{name}`"));
                        round.notes.push(format!("`{name}` has no objects{place}"));
                    }
                    round.plans.push(*plan);
                }
                Planned::Waits(awaited, error) => {
                    let awaited = awaited.iter().map(
                        |(other, output)| json!({ "stack": self.estate.name(*other), "output": output }),
                    );
                    round.waiting.push(
                        json!({ "source": name, "stacks": [name], "waits_for": awaited.collect::<Value>() }),
                    );
                    round.warnings.extend(
                        error.map(|text| format!("`{name}` waits, since it may need a new object: {text}")),
                    );
                }
                Planned::Failed(failure) => failures.push(failure),
                Planned::Skipped => {}
            }
        }
        if self.runner.is_stopped() {
            return Err(CommandError::Interrupted);
        }
        let joined = failures.into_iter().reduce(|mut all, next| {
            all.message = format!("{}\n{}", all.message, next.message);
            all
        });
        let Some(failure) = joined else { return Ok(round) };
        round.print_remarks();
        Err(failure.into())
    }

    /// Shows a plan, and saves or applies it as the request says.
    pub(super) async fn run(&self, round: Round) -> Result<Exit, CommandError> {
        if self.request.only_looks {
            return self.preview(round);
        }
        let mut report = ApplyReport::default();
        let exit =
            Box::pin(self.run_rounds(round, &mut report)).await.inspect_err(|_| report.print_stacks())?;
        if exit == Exit::Interrupted {
            report.print_stacks();
        }
        let advice = match self.request.plan {
            Some(_) => "plan them with the same options".to_owned(),
            None => "to continue, repeat the command".to_owned(),
        };
        report.conclude(exit, self.request.output, &advice)
    }

    fn preview(&self, round: Round) -> Result<Exit, CommandError> {
        let (document, planned) = self.show(&round)?;
        if let Some(advice) = round.advice_on_drift() {
            say(format_args!("apply: would fail with exit code 3 because of drift: {advice}"));
        }
        if let Some(path) = self.request.plan_out {
            SavedPlan::write(path, self, round)?;
        }
        print_output(self.request.output, &document, || Ok(()))?;
        Ok(if planned.changes_required { Exit::Changes } else { Exit::Done })
    }

    fn is_machine(&self) -> bool {
        self.request.output.output_consumer == Consumer::Machine
    }

    fn show(&self, round: &Round) -> Result<(Value, FormaResult), CommandError> {
        let document = documents::plan(round);
        let planned: FormaResult = decode(&document)?;
        round.print_remarks();
        if !self.is_machine() {
            let options = plan::Options { source: None, all_properties: self.request.all_properties };
            plan_report::show(&planned, options, self.request.output.plan_format)?;
        }
        Ok((document, planned))
    }

    async fn run_rounds(&self, mut round: Round, report: &mut ApplyReport) -> Result<Exit, CommandError> {
        let mut exit = Exit::Done;
        loop {
            let (document, planned) = self.show(&round)?;
            if !self.confirm(&round, &planned)? {
                say(format_args!("{}: this plan was not applied", self.request.verb()));
                return Ok(Exit::Failed);
            }
            report.begin(PlannedStacks::from_plan(&planned.plan), None);
            report.set_document(document);
            let (mut failed, failures) = self.apply(&round.plans, report).await?;
            if let Some(code) = refusals::report(&failures, &Arc::default()).filter(|_| exit == Exit::Done) {
                exit = code;
            }
            if self.runner.is_stopped() {
                return Ok(Exit::Interrupted);
            }
            // A saved plan allows no other.
            if self.request.plan.is_some() {
                if round.has_changes() && report.is_unchanged() {
                    say(format_args!("\napply: these changes were already made, so nothing was done"));
                }
                return Ok(exit);
            }
            let mut next = BTreeSet::new();
            for name in round.waiting.iter().filter_map(|own| own["source"].as_str()) {
                let at = self.estate.named(name)?;
                if self.runner.before(at).is_disjoint(&failed) {
                    next.insert(at);
                } else {
                    failed.insert(at);
                    report.skip(name);
                }
            }
            if next.is_empty() {
                return Ok(exit);
            }
            say(format_args!("\napply: planning the roots that have waited\n"));
            round = self.plan(&next, Vec::new()).await?;
        }
    }

    /// Refuses a plan that must not be applied, and asks about any other that changes something.
    fn confirm(&self, round: &Round, planned: &FormaResult) -> Result<bool, CommandError> {
        let verb = self.request.verb();
        if !round.has_changes() {
            return Ok(true);
        } else if !round.unresolved.is_empty() && round.plans.len() + round.waiting.len() > 1 {
            let message =
                format!("the order of the roots is not known, so none was changed: {}", round.unresolved[0]);
            return Err(ErrorDetail::new(ErrorCode::ValidationFailed, message, None).into());
        } else if let Some(advice) = round.advice_on_drift() {
            return Err(drift_error(format!("Drift stops this plan: {advice}.")));
        } else if self.request.yes {
            return Ok(true);
        }
        confirmation::require_terminal(verb)?;
        if self.is_machine() {
            plan::print_summary(&planned.plan);
        }
        IS_ASKING.store(true, Ordering::SeqCst);
        let answer = prompt::answers_yes(if self.request.purpose == Purpose::Destroy {
            "Destroy these resources?"
        } else {
            "Apply this plan?"
        });
        IS_ASKING.store(false, Ordering::SeqCst);
        Ok(answer?)
    }

    /// Applies the plans, and records their outcomes. Returns the roots that are not finished, and the errors.
    async fn apply(
        &self,
        plans: &[RootPlan],
        report: &mut ApplyReport,
    ) -> Result<(BTreeSet<usize>, Vec<ErrorDetail>), CommandError> {
        let _phase = activity::enter(Phase::Applying);
        let mut progress = Progress::new(if self.progress == args::Progress::Auto {
            args::Progress::Plain
        } else {
            self.progress
        });
        let (sender, mut steps) = tokio::sync::mpsc::unbounded_channel();
        let applying = async move { self.runner.apply(plans, &|step| _ = sender.send(step)).await };
        let showing = async {
            loop {
                tokio::select! {
                    step = steps.recv() => match step {
                        Some(step) => progress.event(&step),
                        None => break,
                    },
                    () = progress.tick() => {}
                }
            }
        };
        let (applied, ()) = tokio::join!(applying, showing);
        let (mut unfinished, mut failures) = (BTreeSet::new(), Vec::new());
        for (at, applied) in applied? {
            let error = if let Applied::Failed(failure) = &applied { Some(failure.clone()) } else { None };
            let outcome = match applied {
                Applied::Unchanged => Outcome::Unchanged,
                Applied::Finished => Outcome::Finished,
                Applied::Skipped => Outcome::Skipped,
                Applied::Stopped => Outcome::Stopped,
                Applied::Failed(_) => Outcome::Failed,
            };
            unfinished.extend((!matches!(outcome, Outcome::Unchanged | Outcome::Finished)).then_some(at));
            report.set_outcome(self.estate.name(at), outcome, error.as_ref());
            failures.extend(error);
        }
        Ok((unfinished, failures))
    }
}
