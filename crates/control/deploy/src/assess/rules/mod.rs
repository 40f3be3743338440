//! Runs the plan rules, which are checks written in Pkl that can reject or warn of a plan's changes. An admin stores
//! some on the server, and a request brings others from its project.

mod known_types;
mod names;
mod properties;
mod rule_context;
mod sides;
mod stored;
mod subjects;
mod verdict;

pub use rule_context::RuleContext;
pub(crate) use stored::check_rule;
pub use stored::{MAX_RULES, StoredRule, StoredRules};

use crate::prepare::PreparedPlan;
use crate::shared::history::Notes;
use crate::shared::request::options::RequestOptions;
use formwork_core_model::{Diagnostic, Diagnostics, Path, Plan, Severity};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_services::services::blocking::BlockingPool;
use formwork_services::services::rule_engine::{LoadedRule, RuleChange};
use known_types::KnownTypes;
use names::NameCheck;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use verdict::RuleInputs;

/// The time after which no further rule of one kind is run for a plan.
const TOTAL_TIME_LIMIT: Duration = Duration::from_secs(60);

/// The extent to which rules have checked a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleChecks {
    /// The number of rules.
    pub rules: usize,
    /// The number of changes that at least one of them has judged.
    pub changes: usize,
}

/// The result of all rules for one plan.
#[derive(Default)]
pub(crate) struct RuleResults {
    pub(crate) found: Diagnostics,
    /// `None` if there are no rules.
    pub(crate) checks: Option<RuleChecks>,
}

/// The evaluator of rules, and the processors that it may use.
pub struct RuleRunner {
    services: Arc<Services>,
    for_stored: BlockingPool,
    /// A separate pool for the rules that requests send, so that a caller's slow rules do not delay the operations of
    /// others.
    for_sent: BlockingPool,
}

impl RuleRunner {
    pub(crate) fn new(services: &Arc<Services>) -> Self {
        Self {
            services: services.clone(),
            for_stored: BlockingPool::default(),
            for_sent: BlockingPool::default(),
        }
    }

    /// Evaluates a rule's source. The error is a message for the user.
    fn load(&self, source: &str) -> Result<Box<dyn LoadedRule>, String> {
        self.services.rules.as_ref().ok_or("this server cannot evaluate rules")?.load(source)
    }

    /// The types that rules can name.
    pub fn known_types(&self) -> KnownTypes<'_> {
        KnownTypes::new(
            &self.services.catalog,
            self.services.rules.as_ref().map_or_default(|engine| engine.built_in_types()),
        )
    }

    /// Runs the stored rules and the request's own over a plan.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if the request's rules exceed a limit.
    pub(crate) async fn judge(
        &self,
        prepared: &PreparedPlan,
        options: &RequestOptions,
        is_emergency: bool,
    ) -> Result<RuleResults, ControlError> {
        let stored = StoredRules::load(&*self.services.reader, &prepared.plan.project).await?.rules;
        let mut sent: Vec<(&str, &str)> =
            options.project_rules.iter().map(|(name, source)| (&**name, &**source)).collect();
        if sent.len() > MAX_RULES {
            return Err(ControlError::validation(format!("A project can have at most {MAX_RULES} rules.")));
        }
        sent.iter().try_for_each(|(name, source)| check_rule(name, source))?;
        // A rule that is also stored, with the same text, runs only once.
        sent.retain(|(name, source)| stored.get(*name).is_none_or(|rule| rule.source != *source));
        if stored.is_empty() && sent.is_empty() {
            return Ok(RuleResults::default());
        }
        let known = self.known_types();
        // The changes of the plan, in the form that rules get.
        let mut subjects =
            subjects::subjects(self.services.conventions, &known, &prepared.plan, Some(prepared));
        let renames = self.services.conventions.renamed_stacks(&prepared.plan);
        let mut rule_context = self.rule_context_for(&prepared.plan.project, &subjects, &renames).await?;
        let planned_for = || prepared.notes.planned_from.as_ref()?.environment.clone();
        rule_context.selected_environment =
            options.environment.as_ref().map(ToString::to_string).or_else(planned_for);
        rule_context.is_emergency = is_emergency;
        rule_context.add_to(&mut subjects, &renames);
        let inputs = RuleInputs { subjects: &subjects, notes: &prepared.notes, known: &known };
        let mut all_found = Diagnostics::default();
        let mut rule_count = 0;
        let mut judged = BTreeSet::new();
        let stored: Vec<(&str, &str)> = stored.iter().map(|(name, rule)| (&**name, &*rule.source)).collect();
        for (rules, is_stored) in [(stored, true), (sent, false)] {
            let pool = if is_stored { &self.for_stored } else { &self.for_sent };
            let mut spent = Duration::ZERO;
            for (name, source) in rules {
                let run = || {
                    let began = Instant::now();
                    let loaded = if spent < TOTAL_TIME_LIMIT {
                        self.load(source)
                    } else {
                        Err(format!("the rules before it took over {} s", TOTAL_TIME_LIMIT.as_secs()))
                    };
                    let verdict = loaded.map(|rule| inputs.verdict(name, &*rule));
                    spent += began.elapsed();
                    verdict
                };
                let found = match pool.run(run).await {
                    Ok(verdict) => {
                        rule_count += 1;
                        judged.extend(verdict.judged);
                        [verdict.diagnostics, verdict.of_names].concat()
                    }
                    // Its level is not known, so it stops every plan that has a change.
                    Err(error) => {
                        vec![verdict::with_level(unusable(name, is_stored, &error), !subjects.is_empty())]
                    }
                };
                let origin = if is_stored {
                    "the rule is stored on the server"
                } else {
                    "the rule is in the project's `rules` folder"
                };
                all_found.extend(found.into_iter().map(|diagnostic| diagnostic.note(origin)));
            }
        }
        Ok(RuleResults {
            found: all_found,
            checks: Some(RuleChecks { rules: rule_count, changes: judged.len() }),
        })
    }

    /// Loads a rule that a caller has sent.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if it is not a valid rule.
    pub async fn load_rule(&self, name: &str, source: &str) -> Result<Box<dyn LoadedRule>, ControlError> {
        check_rule(name, source)?;
        let loaded = self.for_sent.run(|| self.load(source)).await;
        loaded.map_err(|error| {
            ControlError::validation(format!("The rule `{name}` cannot be evaluated: {error}"))
        })
    }

    /// The warnings of the types and the properties that a rule names and no schema has.
    pub async fn check_names(&self, name: &str, rule: &dyn LoadedRule) -> Vec<Diagnostic> {
        let run = || {
            let settings = rule.settings();
            // A change without properties reveals the paths that the rule computes.
            let nothing = serde_json::json!({ "p": {} });
            let change = RuleChange {
                action: "create",
                type_name: settings.types.first().cloned().unwrap_or_default(),
                stack: Some(String::new()),
                after: nothing.clone(),
                before: nothing,
                ..RuleChange::default()
            };
            rule.judge(&[&change]);
            let mentions = &rule.mentions();
            NameCheck { name, settings, mentions, judged: None, known: &self.known_types() }.run()
        };
        self.for_sent.run(run).await
    }

    /// The number of changes in a past plan that a rule judges, and its diagnostics.
    pub async fn replay_rule(
        &self,
        name: &str,
        rule: &dyn LoadedRule,
        known: &KnownTypes<'_>,
        plan: &Plan,
        rule_context: &RuleContext,
    ) -> (usize, Vec<Diagnostic>) {
        let run = || {
            let mut subjects = subjects::subjects(self.services.conventions, known, plan, None);
            rule_context.add_to(&mut subjects, &self.services.conventions.renamed_stacks(plan));
            let verdict =
                RuleInputs { subjects: &subjects, notes: &Notes::default(), known }.verdict(name, rule);
            // A test has the warnings of names once, and not for each plan.
            let stopping = verdict.of_names.into_iter().filter(|found| found.severity == Severity::Error);
            (verdict.judged.len(), verdict.diagnostics.into_iter().chain(stopping).collect())
        };
        self.for_sent.run(run).await
    }
}

/// The error for a rule that cannot be loaded.
fn unusable(name: &str, is_stored: bool, error: &str) -> Diagnostic {
    let hint = if is_stored {
        format!(
            "an admin can replace it with `formwork rules add FILE`, or run `formwork rules remove {name}`"
        )
    } else {
        format!("correct `{name}.pkl`, or move it out of the `rules` folder")
    };
    verdict::undecided(Path::root(), format!("The rule `{name}` cannot be evaluated: {error}")).hint(hint)
}
