//! Rules judge the changes of a plan: those that an admin has stored, and those that a request brings from its project.
//!
//! [`Starter::start`] enforces them, and a preview reports the same verdict. Neither can be left to
//! [`Assessor::check`]: a new formation gets its name, and a plan the lines of its properties, only after that.

mod stored;
mod subjects;
mod verdict;

pub use stored::StoredRule;
pub(crate) use stored::{MAX_RULES, StoredRules, check_rule};

use super::history::Notes;
use super::{PreparedPlan, StackConventions};
use crate::blocking::BlockingPool;
use crate::rule_engine::{LoadedRule, RuleEngine};
use crate::services::Services;
use crate::{ControlError, Principal};
use formwork_core_model::{Diagnostic, Diagnostics, Failure, Path, Plan, WireCode};
use formwork_store_core::Reader;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time after which no further rule of one kind is run for a plan.
const TIME_FOR_ALL: Duration = Duration::from_secs(60);

/// The member of a preview's refusal that has the diagnostics of rules.
pub const REFUSAL_DIAGNOSTICS: &str = "diagnostics";

/// The evaluator of rules, and the processors that it may use.
pub(crate) struct RuleRunner {
    reader: Arc<dyn Reader>,
    conventions: &'static dyn StackConventions,
    engine: Option<Arc<dyn RuleEngine>>,
    for_stored: BlockingPool,
    /// Apart from the other, so that a caller's slow rules do not delay the operations of others.
    for_sent: BlockingPool,
}

impl RuleRunner {
    pub(crate) fn new(services: &Services, conventions: &'static dyn StackConventions) -> Self {
        Self {
            reader: services.reader.clone(),
            conventions,
            engine: services.rules.clone(),
            for_stored: BlockingPool::default(),
            for_sent: BlockingPool::default(),
        }
    }

    fn load(&self, source: &str) -> Result<Box<dyn LoadedRule>, String> {
        self.engine.as_ref().ok_or("this server cannot evaluate rules")?.load(source)
    }
}

/// The verdict of all rules on a plan.
#[derive(Default)]
pub(super) struct Judgement(Diagnostics);

impl Judgement {
    pub(super) fn warnings(&self) -> Vec<Diagnostic> {
        self.0.warnings().cloned().collect()
    }

    /// The error that keeps the plan from starting.
    pub(super) fn rejection(&self) -> Option<ControlError> {
        let first = self.0.errors().next()?;
        let place = first.place.as_ref().map(|it| format!(" ({}:{})", it.file, it.line)).unwrap_or_default();
        let more = match self.0.error_count() - 1 {
            0 => String::new(),
            count => format!(", and {count} more"),
        };
        let error = ControlError::validation(format!("{}{place}{more}", first.message));
        Some(error.with_diagnostics(self.0.errors().cloned()))
    }

    /// The rejection as a preview reports it.
    pub(super) fn refusal(&self) -> Option<Failure> {
        let ControlError { message, diagnostics, .. } = self.rejection()?;
        let meta = serde_json::json!({ REFUSAL_DIAGNOSTICS: diagnostics });
        Some(Failure::new(WireCode::ValidationFailed, message).meta(meta))
    }
}

/// Fails if a rule is among the reasons why a previewed plan would not start.
pub(crate) fn demand_none_rejects(refusals: &[Failure]) -> Result<(), ControlError> {
    for refusal in refusals {
        if let Some(found) = refusal.meta.as_ref().and_then(|meta| meta.get(REFUSAL_DIAGNOSTICS)) {
            let found: Vec<Diagnostic> = serde_json::from_value(found.clone()).unwrap_or_default();
            return Err(ControlError::validation(&refusal.message).with_diagnostics(found));
        }
    }
    Ok(())
}

impl RuleRunner {
    /// Runs the stored rules and the request's own over a plan.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if the request's rules exceed a limit.
    pub(super) async fn judge_by_rules(
        &self,
        p: &Principal,
        prepared: &PreparedPlan,
    ) -> Result<Judgement, ControlError> {
        let stored = StoredRules::load(&*self.reader, &prepared.plan.project).await?.rules;
        let mut sent: Vec<(&str, &str)> = p
            .via
            .project_rules
            .iter()
            .flat_map(|all| all.iter())
            .map(|(name, it)| (&**name, &**it))
            .collect();
        if sent.len() > MAX_RULES {
            return Err(ControlError::validation(format!("A project can have at most {MAX_RULES} rules.")));
        }
        sent.iter().try_for_each(|(name, source)| check_rule(name, source))?;
        sent.retain(|(name, source)| stored.get(*name).is_none_or(|it| it.source != *source));
        let mut judgement = Judgement::default();
        if stored.is_empty() && sent.is_empty() {
            return Ok(judgement);
        }
        let subjects = subjects::subjects(self.conventions, &prepared.plan);
        if subjects.is_empty() {
            return Ok(judgement);
        }
        let stored: Vec<(&str, &str)> = stored.iter().map(|(name, it)| (&**name, &*it.source)).collect();
        for (rules, is_stored) in [(stored, true), (sent, false)] {
            let pool = if is_stored { &self.for_stored } else { &self.for_sent };
            let mut spent = Duration::ZERO;
            for (name, source) in rules {
                let run = || {
                    let began = Instant::now();
                    let loaded = if spent < TIME_FOR_ALL {
                        self.load(source)
                    } else {
                        Err(format!("the rules before it took over {} s", TIME_FOR_ALL.as_secs()))
                    };
                    let found =
                        loaded.map(|rule| verdict::verdict((name, &*rule), &subjects, &prepared.notes).1);
                    spent += began.elapsed();
                    found
                };
                let found =
                    pool.run(run).await.unwrap_or_else(|error| vec![unusable(name, is_stored, &error)]);
                let origin = if is_stored {
                    "the rule is stored on the server"
                } else {
                    "the rule is in the project's `rules` folder"
                };
                judgement.0.extend(found.into_iter().map(|it| it.note(origin)));
            }
        }
        Ok(judgement)
    }

    /// Loads a rule that a caller has sent.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if it is not a valid rule.
    pub(crate) async fn load_rule(
        &self,
        name: &str,
        source: &str,
    ) -> Result<Box<dyn LoadedRule>, ControlError> {
        check_rule(name, source)?;
        let loaded = self.for_sent.run(|| self.load(source)).await;
        loaded.map_err(|error| {
            ControlError::validation(format!("The rule `{name}` cannot be evaluated: {error}"))
        })
    }

    /// The number of changes in a past plan that a rule judges, and its diagnostics.
    pub(crate) async fn replay_rule(
        &self,
        rule: (&str, &dyn LoadedRule),
        plan: &Plan,
    ) -> (usize, Vec<Diagnostic>) {
        let run = || verdict::verdict(rule, &subjects::subjects(self.conventions, plan), &Notes::default());
        self.for_sent.run(run).await
    }
}

/// The error for a rule that cannot be loaded. Its level is not known then, so it stops the plan.
fn unusable(name: &str, is_stored: bool, error: &str) -> Diagnostic {
    let hint = if is_stored {
        format!(
            "an admin can replace it with `formwork rules add FILE`, or run `formwork rules remove {name}`"
        )
    } else {
        format!("correct or delete `rules/{name}.pkl`")
    };
    verdict::undecided(Path::root(), format!("The rule `{name}` cannot be evaluated: {error}")).hint(hint)
}
