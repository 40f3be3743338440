//! A preview agrees with the run: it reports why the run would be refused, as far as that is known already.
//!
//! Most reasons make planning itself fail. The ones here leave a plan that is worth reading, so they are returned with it:
//!
//! - another operation holds one of the locks;
//! - a create of unknown outcome, also inside a module, needs a decision, or a decision cannot be used;
//! - a type of the platform rejects a change;
//! - unfinished work needs an object that it deletes;
//! - a rule rejects a change;
//! - a target does not say where it leads.
//!
//! A lack of permission is not a reason, because another principal may run the plan. Neither are drift and dependents
//! in other stacks: the plan is how a user decides whether to allow them, and it says which flag does.

use crate::deploy::decisions::decided_steps;
use crate::deploy::{Assessor, Decisions, ModuleDecisions, PreparedPlan};
use crate::{ControlError, Principal};
use formwork_core_model::{
    Action, Condition, Diagnostic, DiagnosticCode, ErrorCode, Failure, ImmutableRule, Patch, Path, Plan, Row,
    RowId, RowRef, Step, WireCode,
};
use formwork_engine_core::{is_decidable, needs_decision, shortest_name};
use formwork_rules::shell_word;
use serde_json::json;
use std::collections::HashMap;

/// The run that a preview stands for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Run<'a> {
    /// Its decisions about unknown outcomes; `None` if they are given only later, as with a plan file.
    pub(crate) decisions: Option<&'a Decisions>,
    /// Whether it starts an operation. One that starts none needs no lock.
    pub(crate) starts: bool,
}

/// The findings of a preview beyond its plan.
#[derive(Debug, Default)]
pub(crate) struct Forecast {
    pub(crate) warnings: Vec<Diagnostic>,
    /// The errors that the run would end with.
    pub(crate) refusals: Vec<Failure>,
}

impl Assessor {
    /// Finds the reasons why a plan would not run. Nothing is written.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` for a decision that does not name one create of unknown outcome.
    pub(crate) async fn forecast_prepared(
        &self,
        p: &Principal,
        prepared: &PreparedPlan,
        run: Run<'_>,
    ) -> Result<Forecast, ControlError> {
        let _timer = super::Timer::start();
        let modules = ModuleDecisions::of(prepared, run.decisions.unwrap_or(&Decisions::new()))?;
        let rest = Run { decisions: run.decisions.and(Some(&modules.others)), ..run };
        let mut forecast = self.forecast(p, (&prepared.plan, &prepared.rows), rest).await?;
        for refusal in modules.refusals {
            if run.decisions.is_some() {
                forecast.refusals.push(refusal.into());
            } else {
                let warning =
                    Diagnostic::warning(DiagnosticCode::OutcomeUnknown, Path::root(), refusal.message);
                forecast.warnings.push(warning);
            }
        }
        forecast.refusals.extend(super::place::unverified_calls(prepared));
        forecast.warnings.extend(self.approvals.approval_warning(p, prepared).await?);
        let judgement = self.rules.judge_by_rules(p, prepared).await?;
        forecast.warnings.extend(judgement.warnings());
        forecast.refusals.extend(judgement.refusal());
        Ok(forecast)
    }

    /// [`forecast_prepared`](Self::forecast_prepared) for a plan whose targets were not contacted.
    ///
    /// # Errors
    /// The same.
    pub(crate) async fn forecast(
        &self,
        p: &Principal,
        (plan, rows): (&Plan, &[Row]),
        run: Run<'_>,
    ) -> Result<Forecast, ControlError> {
        let none = Decisions::new();
        let decided = decided_steps(plan, rows, run.decisions.unwrap_or(&none))?;
        let mut forecast = Forecast::default();
        if let Some(holder) = self.locks.blocker(plan, rows).await? {
            forecast.note_holder(self.locks.held(p, &holder).await, self.engine.is_alive(&holder), run);
            // The rest would judge the calls that this operation has yet to finish.
            return Ok(forecast);
        }
        for (step, row) in unknown_creates(plan, rows).filter(|(step, _)| !decided.contains_key(&step.id)) {
            forecast.note_unknown_create(plan, step, row, run);
        }
        if let Err(error) = self.engine.check_decisions(plan, rows, &p.actor, decided).await {
            forecast.refusals.push(self.locks.not_begun(p, error, plan).await.into());
        }
        let of_platform =
            |step: &&Step| step.action == Action::Update && !self.catalog.is_outside(&step.type_name);
        forecast
            .refusals
            .extend(plan.steps.iter().filter(of_platform).filter_map(|step| rejected_update(plan, step)));
        forecast.refusals.extend(self.deletes_in_use(plan, rows).await?.into_iter().map(Failure::from));
        Ok(forecast)
    }
}

impl Forecast {
    fn note_holder(&mut self, held: ControlError, is_alive: bool, run: Run<'_>) {
        // The error has the id only if the caller may know it.
        let id = held.meta.as_ref().and_then(|meta| meta["operation_id"].as_str());
        let operation =
            id.map_or_else(|| "Another operation".to_owned(), |id| format!("The operation `{id}`"));
        let (state, hint) = if is_alive {
            ("is in progress", "plan again when it has ended")
        } else {
            ("was interrupted", "the next command that changes something finishes it first")
        };
        let message = format!("{operation} {state}, so this plan may show its unfinished work");
        let warning = Diagnostic::warning(DiagnosticCode::PlanOutdated, Path::root(), message);
        self.warnings.push(warning.refined(ErrorCode::UnfinishedOperation).hint(hint));
        if is_alive && run.starts {
            self.refusals.push(held.into());
        }
    }

    fn note_unknown_create(&mut self, plan: &Plan, step: &Step, row: &Row, run: Run<'_>) {
        let name = shortest_name(plan, step);
        let word = shell_word(&name);
        let flags = format!("`--adopt {word}=ID` if it exists, or `--discard {word}` if it does not");
        let is_stuck = needs_decision(plan, row);
        let first = if is_stuck { "Look" } else { "Formwork tries to find it first. If that fails, look" };
        let message = format!(
            "The outcome of an earlier create of `{name}` is unknown, so its object may exist. {first} for it at the \
             provider, and pass {flags}"
        );
        let declared =
            plan.steps.iter().filter(|other| other.row == step.row).find_map(|other| other.place.clone());
        self.warnings
            .push(Diagnostic::warning(DiagnosticCode::OutcomeUnknown, Path::root(), message).at(declared));
        if is_stuck && run.decisions.is_some() {
            let message = format!("`{name}` needs a decision: pass {flags}.");
            let meta =
                json!({ "logical_id": step.label, "resource_type": step.type_name, "unknown_outcome": name });
            self.refusals.push(Failure::new(WireCode::OutcomeUnknown, message).meta(meta));
        }
    }
}

/// The steps that resolve a create of unknown outcome, with their rows.
fn unknown_creates<'p>(plan: &'p Plan, rows: &'p [Row]) -> impl Iterator<Item = (&'p Step, &'p Row)> {
    let is_open = |row: &&Row| row.intent.as_ref().is_some_and(is_decidable);
    let open: HashMap<&RowId, &Row> = rows.iter().filter(is_open).map(|row| (&row.id, row)).collect();
    plan.steps.iter().filter(|step| step.action == Action::Resolve).filter_map(move |step| match &step.row {
        RowRef::Existing(id) => Some((step, *open.get(id)?)),
        RowRef::New(_) => None,
    })
}

/// The failure of an update that certainly changes a property which its type never changes.
fn rejected_update(plan: &Plan, step: &Step) -> Option<Failure> {
    let rule = &plan.types.get(&step.type_name)?.capabilities.on_immutable;
    let (ImmutableRule::Refuse { .. }, Patch::Final(patch), Condition::Always) =
        (rule, &step.patch, &step.when)
    else {
        return None;
    };
    let change = patch.iter().find(|change| change.immutable && change.after.is_some())?;
    let message = format!(
        "`{}.{}` cannot change after creation. Revert it, or declare a new resource.",
        step.label, change.path
    );
    let meta = json!({ "logical_id": step.label, "resource_type": step.type_name });
    Some(Failure::new(WireCode::ValidationFailed, message).meta(meta))
}
