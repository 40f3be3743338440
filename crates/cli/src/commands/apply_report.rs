//! The end of an apply or a destroy: its document for a machine and, for several formae, the outcome of each stack.

use super::answer::exit_code;
use crate::args::{Consumer, FormaOutput};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::plan_stacks::{self, StackLine};
use crate::ui::style::Styles;
use crate::ui::{self, machine, say};
use formwork_api::CommandStatus;
use formwork_api::view::Plan;
use formwork_core_model::ErrorCode;
use owo_colors::OwoColorize as _;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// How a command has ended for one stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Outcome {
    Unchanged,
    Finished,
    Failed,
    /// Some or all of its changes were left out, because something that they depend on has failed.
    Skipped,
    /// The operation has ended before the stack was finished.
    Stopped,
    /// Its changes were taken back. JSON has one word for this and `Stopped`.
    #[serde(rename = "stopped")]
    Undone,
    /// It is not planned yet.
    Waiting,
}

/// One stack of a command on several formae.
#[derive(Debug, Serialize)]
struct StackOutcome {
    /// `None` for a forma whose stacks are not known before its evaluation.
    stack: Option<String>,
    source: String,
    outcome: Outcome,
    /// The label of a waiting chart, which has no stack of its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    chart: Option<String>,
    /// The outputs that it waits or has waited for, in words.
    #[serde(skip)]
    waits_for: String,
}

/// The stacks of one plan. Those that it changes count as stopped until its operation has ended.
#[derive(Debug, Default)]
pub(super) struct PlannedStacks {
    stacks: Vec<StackOutcome>,
    /// Whether a failure undoes the changes of the other stacks too.
    undoes: bool,
    shortfall: Option<&'static str>,
}

/// The last line of a command whose plan warns that it leaves a part of the request undone.
pub(super) fn shortfall(planned: &Plan) -> Option<&'static str> {
    planned.warnings.iter().find_map(|warning| ErrorCode::parse(warning.precise_code()?)?.shortfall())
}

impl PlannedStacks {
    pub(super) fn from_plan(planned: &Plan) -> Self {
        let changed = plan_stacks::changed(planned);
        let mut stacks = Vec::new();
        for part in &planned.parts {
            for stack in &part.stacks {
                let outcome =
                    if changed.contains(stack.as_str()) { Outcome::Stopped } else { Outcome::Unchanged };
                stacks.push(StackOutcome {
                    stack: Some(stack.clone()),
                    source: part.source.clone(),
                    outcome,
                    chart: None,
                    waits_for: String::new(),
                });
            }
        }
        for waiting in &planned.waiting {
            let known = waiting.stacks.iter().cloned().map(Some);
            for stack in known.chain(waiting.stacks.is_empty().then_some(None)) {
                stacks.push(StackOutcome {
                    stack,
                    source: waiting.source.clone(),
                    outcome: Outcome::Waiting,
                    chart: waiting.chart.clone(),
                    waits_for: plan_stacks::waits_for(waiting),
                });
            }
        }
        Self { stacks, undoes: planned.restores || planned.rolls_back, shortfall: shortfall(planned) }
    }

    /// Makes exactly these formae wait. A review that is applied from its source has run a later plan than it shows.
    pub(super) fn with_waiting(mut self, sources: &[String]) -> Self {
        self.stacks.retain(|own| own.outcome != Outcome::Waiting || sources.contains(&own.source));
        for source in sources {
            if !self.stacks.iter().any(|own| own.outcome == Outcome::Waiting && own.source == *source) {
                self.stacks.retain(|own| own.source != *source);
                self.stacks.push(StackOutcome {
                    stack: None,
                    source: source.clone(),
                    outcome: Outcome::Waiting,
                    chart: None,
                    waits_for: "waits for an output".to_owned(),
                });
            }
        }
        self
    }

    /// Whether it is the plan of a single forma.
    pub(super) fn is_empty(&self) -> bool {
        self.stacks.iter().all(|own| own.chart.is_some())
    }
}

/// The results of the plans that one command has run.
#[derive(Debug, Default)]
pub(super) struct ApplyReport {
    stacks: Vec<StackOutcome>,
    undoes: bool,
    shortfall: Option<&'static str>,
    /// Whether no further plan may run, as after a cancellation.
    is_stopped: bool,
    plans: usize,
    operations: Vec<String>,
    document: Option<Value>,
}

impl ApplyReport {
    /// Records the stacks of a plan that was started. They take the place of the formae that have waited for it.
    pub(super) fn begin(&mut self, mut planned: PlannedStacks, operation: Option<&str>) {
        // A stack with a waiting chart is in several plans.
        for own in planned.stacks.iter_mut().filter(|own| own.outcome == Outcome::Unchanged) {
            if self.stacks.iter().any(|old| old.stack == own.stack && old.outcome == Outcome::Finished) {
                own.outcome = Outcome::Finished;
            }
        }
        let sources: BTreeSet<&String> = planned.stacks.iter().map(|own| &own.source).collect();
        self.stacks.retain(|own| own.chart.is_none() && !sources.contains(&own.source));
        self.stacks.extend(planned.stacks);
        self.undoes = planned.undoes;
        self.shortfall = planned.shortfall;
        self.plans += 1;
        self.operations.extend(operation.map(str::to_owned));
    }

    /// Whether the plans were those of a single forma.
    pub(super) fn is_of_one_forma(&self) -> bool {
        self.stacks.iter().all(|own| own.chart.is_some())
    }

    /// The labels of the stacks; none for a single forma.
    pub(super) fn labels(&self) -> Vec<String> {
        let of_formae = self.stacks.iter().filter(|own| own.chart.is_none());
        of_formae.filter_map(|own| own.stack.clone()).collect()
    }

    /// The number of plans that were started.
    pub(super) fn plans(&self) -> usize {
        self.plans
    }

    /// Records that the last plan needed no operation, and returns its exit code. There are no outcomes, so the plan decides.
    pub(super) fn settle_without_operation(&mut self) -> Exit {
        self.succeed();
        let Some(line) = self.shortfall else { return Exit::Done };
        say(format_args!("{line}"));
        Exit::Failed
    }

    fn succeed(&mut self) {
        for own in self.stacks.iter_mut().filter(|own| own.outcome == Outcome::Stopped) {
            own.outcome = Outcome::Finished;
        }
    }

    /// Records the outcomes of the last plan's operation, and returns its exit code.
    pub(super) fn settle(&mut self, session: &Session, command: &CommandStatus) -> Exit {
        if command.is_success() {
            self.succeed();
            return Exit::Done;
        }
        let shortfall = command.error.as_ref().and_then(|error| ErrorCode::parse(&error.code)?.shortfall());
        if let Some(line) = shortfall {
            say(format_args!("{line}"));
        }
        // A failure outside the steps, such as that of a hook, may concern any stack.
        let mut updates = command.resource_updates.iter().flatten();
        let has_failed_step = updates.any(|update| matches!(update.state.as_str(), "Failed" | "Left"));
        self.is_stopped =
            shortfall.is_none() && (self.undoes || command.state != "Failed" || !has_failed_step);
        for own in &mut self.stacks {
            let state = own.stack.as_ref().and_then(|stack| command.stack_states.get(stack));
            own.outcome = match (own.outcome, state.map(String::as_str)) {
                (Outcome::Stopped | Outcome::Unchanged, Some("Failed")) if has_failed_step => Outcome::Failed,
                (Outcome::Stopped, Some("Skipped")) => Outcome::Skipped,
                (Outcome::Stopped, Some("Undone")) => Outcome::Undone,
                // A stack whose only change is a setting has no part in the operation.
                (Outcome::Stopped, None) if !self.is_stopped => Outcome::Finished,
                (Outcome::Stopped, Some("Success")) => Outcome::Finished,
                (outcome, _) => outcome,
            };
        }
        exit_code(session, command)
    }

    /// Keeps the document of a plan or an operation. That of a failed operation stays, since it explains the exit code.
    pub(super) fn set_document(&mut self, document: Value) {
        if self.document.as_ref().is_none_or(|earlier| earlier["error"].is_null()) {
            self.document = Some(document);
        }
    }

    /// Records how a root on its own backend has ended, with its error.
    #[cfg(feature = "terraform")]
    pub(super) fn set_outcome(
        &mut self,
        root: &str,
        outcome: Outcome,
        error: Option<&formwork_api::ErrorDetail>,
    ) {
        self.stacks.iter_mut().filter(|own| own.source == root).for_each(|own| own.outcome = outcome);
        if let Some(document) = self.document.as_mut().filter(|own| error.is_some() && own["error"].is_null())
        {
            document["error"] = json!(error);
        }
    }

    /// Whether a forma waits, and a plan for it may follow.
    pub(super) fn may_continue(&self) -> bool {
        !self.is_stopped && self.has(Outcome::Waiting) && !self.has(Outcome::Stopped)
    }

    fn has(&self, outcome: Outcome) -> bool {
        self.stacks.iter().any(|own| own.outcome == outcome)
    }

    /// Whether one of a forma's stacks has failed or was skipped.
    pub(super) fn is_incomplete(&self, source: &str) -> bool {
        let is_incomplete = |own: &StackOutcome| matches!(own.outcome, Outcome::Failed | Outcome::Skipped);
        self.stacks.iter().any(|own| own.source == source && is_incomplete(own))
    }

    /// Records that a waiting forma is given up, because one that it depends on has failed.
    pub(super) fn skip(&mut self, source: &str) {
        for own in
            self.stacks.iter_mut().filter(|own| own.source == source && own.outcome == Outcome::Waiting)
        {
            own.outcome = Outcome::Skipped;
        }
    }

    /// Whether no stack needed a change.
    pub(super) fn is_unchanged(&self) -> bool {
        self.stacks.iter().all(|own| own.outcome == Outcome::Unchanged)
    }

    /// Prints the outcome of each stack, unless the plan has just said that all are unchanged.
    pub(super) fn print_stacks(&self) {
        if !self.is_unchanged() {
            ui::write(format_args!("{}", self.render(Styles::new())));
        }
    }

    fn render(&self, style: Styles) -> String {
        let line = |own: &StackOutcome| -> StackLine {
            let (text, tone) = match own.outcome {
                Outcome::Unchanged => ("unchanged", style.quiet),
                Outcome::Finished => ("finished", style.done),
                Outcome::Failed => ("failed", style.error),
                Outcome::Skipped => ("skipped after a failure", style.warning),
                Outcome::Stopped => ("not finished", style.warning),
                Outcome::Undone => ("undone after a failure", style.warning),
                Outcome::Waiting => (own.waits_for.as_str(), style.warning),
            };
            let kind = if own.chart.is_some() { "chart " } else { "" };
            (format!("{kind}{}", own.stack.as_ref().unwrap_or(&own.source)), text.style(tone).to_string())
        };
        plan_stacks::render("Result", &self.stacks.iter().map(line).collect::<Vec<_>>(), style)
    }

    /// Prints the report, and returns the command's exit code, which is no success while a stack waits. `advice` says how
    /// to plan such a stack.
    pub(super) fn conclude(
        self,
        exit: Exit,
        output: &FormaOutput,
        advice: &str,
    ) -> Result<Exit, CommandError> {
        let is_waiting = self.has(Outcome::Waiting);
        if exit != Exit::Interrupted {
            self.print_stacks();
            if is_waiting {
                let has_stacks =
                    self.stacks.iter().any(|own| own.outcome == Outcome::Waiting && own.chart.is_none());
                let noun = if has_stacks { "stacks" } else { "charts" };
                say(format_args!("\napply: not finished, because {noun} still wait; {advice}"));
            }
        }
        if let Some(mut document) = self.document.filter(|_| output.output_consumer == Consumer::Machine) {
            if let Some(members) =
                document.as_object_mut().filter(|_| !self.stacks.is_empty() || self.plans > 1)
            {
                members.insert("stack_outcomes".to_owned(), json!(self.stacks));
                members.insert("operation_ids".to_owned(), json!(self.operations));
            }
            machine::print(&document, output.output_schema)?;
        }
        Ok(if is_waiting && exit == Exit::Done { Exit::Failed } else { exit })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use anstream::adapter::strip_str;
    use formwork_api::view::decode;

    /// The stacks of a plan that updates `changed`, and in which `waiting` wait.
    fn planned(unchanged: &[&str], changed: &[&str], waiting: &[&str]) -> PlannedStacks {
        let change = |stack: &&str| {
            json!({ "stack": stack, "logical_id": "f", "resource_type": "File", "action": "update",
            "shown_action": "update", "destroys": false })
        };
        let part = |stack: &&str| json!({ "source": format!("{stack}.pkl"), "stacks": [stack] });
        let waits = |stack: &&str| json!({ "source": format!("{stack}.pkl"), "stacks": [], "waits_for": [{ "stack": "db", "output": "id" }] });
        let plan = json!({
            "changes": changed.iter().map(change).collect::<Vec<_>>(),
            "parts": unchanged.iter().chain(changed).map(part).collect::<Vec<_>>(),
            "waiting": waiting.iter().map(waits).collect::<Vec<_>>(),
        });
        PlannedStacks::from_plan(&decode(&plan).expect("a plan"))
    }

    #[test]
    fn a_later_plan_takes_the_place_of_the_formae_that_waited_for_it() {
        let mut report = ApplyReport::default();
        report.begin(planned(&["net"], &["db"], &["app", "cdn", "web"]), None);
        assert!(!report.may_continue(), "its operation has not ended");
        report.succeed();
        assert!(report.may_continue());
        report.skip("cdn.pkl");
        report.begin(planned(&[], &["app"], &["web"]), None);
        insta::assert_snapshot!(strip_str(&report.render(Styles::new())).to_string().trim(), @r"
        Result
          net       unchanged
          db        finished
          cdn.pkl   skipped after a failure
          app       not finished
          web.pkl   waits for the output `id` of db
        ");
    }

    #[test]
    fn the_document_of_a_failed_operation_is_not_replaced() {
        let mut report = ApplyReport::default();
        for error in [Value::Null, json!({ "code": "FAILED" }), Value::Null] {
            report.set_document(json!({ "error": error }));
        }
        assert_eq!(report.document, Some(json!({ "error": { "code": "FAILED" } })));
    }
}
