//! Evaluates rules: Pkl modules that amend `@formae/rule.pkl`, and check the changes of a plan.

mod mentions;
mod sandbox;
#[cfg(test)]
mod tests;

use formwork_control::rule_engine::{
    BuiltInType, Finding, FindingKind, LoadedRule, Mentions, RuleChange, RuleEngine, RuleSettings,
};
use parking_lot::Mutex;
use pkl_core::{Error, ErrorCode, Evaluator, Handle, Limits, Session, from_tree};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;

/// The beginning of the message that `rule.pkl` throws for a value that cannot be read.
const HIDDEN: &str = "formwork-hidden ";

/// The text before a path without a value, in the line that the evaluator writes for the `trace` in `rule.pkl`.
const ABSENT: &str = "= \"formwork-absent ";

/// The resource type that Terraform and OpenTofu have themselves, and the type of the actions that a module invokes.
const BUILT_IN: [BuiltInType; 2] = [
    BuiltInType {
        name: "terraform_data",
        attributes: Some(&["id", "input", "output", "store", "triggers_replace"]),
    },
    BuiltInType { name: "action", attributes: None },
];

/// The most characters of a text that comes from a rule.
const MAX_TEXT: usize = 500;

/// The evaluator of rules. Its limits hold for one rule and one plan.
#[derive(Clone, Debug)]
pub struct PklRules {
    /// The time limit.
    pub time: Duration,
    /// The memory limit, in bytes.
    pub memory: usize,
}

impl Default for PklRules {
    fn default() -> Self {
        Self { time: Duration::from_secs(10), memory: 256 << 20 }
    }
}

impl RuleEngine for PklRules {
    /// Evaluates a rule's settings in a sandbox. Fails if the text is invalid, or sets neither `check` nor `checkPlan`.
    fn load(&self, source: &str) -> Result<Box<dyn LoadedRule>, String> {
        let limits =
            Limits { time: Some(self.time), memory: self.memory, output: 16 << 20, ..Limits::default() };
        let mentions = Arc::new(Mutex::new(mentions::in_text(source)));
        let traced = Arc::clone(&mentions);
        // `rule.pkl` traces each path that it finds no value for, which reveals the paths that a rule computes.
        let trace = move |line: &str| {
            if let Some((path, _)) = line.split_once(ABSENT).and_then(|(_, rest)| rest.split_once('"')) {
                mentions::add_path(&mut traced.lock(), path);
            }
        };
        let evaluator = sandbox::evaluator(source, limits, Arc::new(trace));
        let tree =
            evaluator.evaluate_expression(&sandbox::entry(), "settings").map_err(|error| describe(&error))?;
        let checks: Checks = from_tree(&tree).map_err(|error| error.to_string())?;
        if !checks.checks_changes && !checks.checks_plan {
            return Err("A rule must set `check` or `checkPlan`.".to_owned());
        }
        let mut settings: RuleSettings = from_tree(&tree).map_err(|error| error.to_string())?;
        settings.description = shortened(&settings.description);
        // A rule for everything, such as a freeze, must stop a destroy too. A delete has no new values to judge.
        if settings.types.is_empty() && settings.actions.is_empty() && !mentions::reads_new_values(source) {
            settings.actions = ["create", "update", "replace", "adopt", "delete"].map(str::to_owned).into();
        }
        Ok(Box::new(Rule { evaluator, settings, checks, mentions }))
    }

    /// The resource types that exist without any provider.
    fn built_in_types(&self) -> &'static [BuiltInType] {
        &BUILT_IN
    }
}

/// The checks that a rule sets.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Checks {
    checks_changes: bool,
    checks_plan: bool,
}

/// A violation that a rule's check returns.
#[derive(Deserialize)]
struct Problem {
    change: Option<usize>,
    path: Option<String>,
    message: String,
}

/// A loaded rule, with its evaluator.
struct Rule {
    evaluator: Evaluator,
    settings: RuleSettings,
    checks: Checks,
    mentions: Arc<Mutex<Mentions>>,
}

impl LoadedRule for Rule {
    fn settings(&self) -> &RuleSettings {
        &self.settings
    }

    /// Runs the rule's `check` on each change, and then its `checkPlan` on all of them.
    fn judge(&self, changes: &[&RuleChange]) -> Vec<Finding> {
        let mut findings = Vec::new();
        let ended = self.evaluator.session(&sandbox::entry(), |session| {
            let mut parsed = Vec::with_capacity(changes.len());
            for change in changes {
                let text = session.string(&serde_json::to_string(change).unwrap_or_default());
                let value = session.call_method(session.module(), "parse", &[text])?;
                if self.checks.checks_changes {
                    findings.extend(run(session, "judgeChange", value, Some(change.index))?);
                }
                parsed.push(value);
            }
            if self.checks.checks_plan {
                let all = session.list(&parsed);
                findings.extend(run(session, "judgePlan", all, None)?);
            }
            Ok(())
        });
        findings.extend(ended.err().map(|error| failure(None, describe(&error))));
        findings
    }

    /// The paths in the rule's text, and the computed paths for which it has found no value so far.
    fn mentions(&self) -> Mentions {
        self.mentions.lock().clone()
    }
}

/// Runs one check. Only a limit ends the evaluation: after any other error, the remaining changes are still judged.
fn run(
    session: &mut Session<'_, '_>,
    method: &str,
    argument: Handle,
    change: Option<usize>,
) -> Result<Vec<Finding>, Error> {
    let result =
        session.call_method(session.module(), method, &[argument]).and_then(|value| session.export(value));
    let finding = |problem: Problem| Finding {
        change: problem.change.or(change),
        path: problem.path.as_deref().map(shortened),
        kind: FindingKind::Problem(shortened(&problem.message)),
    };
    Ok(match result.map(|tree| from_tree::<Vec<Problem>>(&tree)) {
        Ok(Ok(problems)) => problems.into_iter().map(finding).collect(),
        Ok(Err(error)) => vec![failure(change, error.to_string())],
        Err(error) if error.code == ErrorCode::LimitExceeded => return Err(error),
        Err(error) => vec![hidden(&error).unwrap_or_else(|| failure(change, describe(&error)))],
    })
}

/// The finding for a rule that could not be evaluated.
fn failure(change: Option<usize>, message: String) -> Finding {
    Finding { change, path: None, kind: FindingKind::Failed(message) }
}

/// The finding for an error that `rule.pkl` throws when a rule reads a value that is secret or not known yet. Its
/// message has the reason, the change and the path. `None` for any other error.
fn hidden(error: &Error) -> Option<Finding> {
    let (reason, rest) = error.message.strip_prefix(HIDDEN)?.split_once(' ')?;
    let (index, path) = rest.split_once(' ')?;
    let kind = match reason {
        "unnamed" => FindingKind::Unnamed,
        "secret" => FindingKind::Secret(shortened(path)),
        _ => FindingKind::Unknown(shortened(path)),
    };
    Some(Finding { change: index.parse().ok(), path: path.strip_prefix("after.").map(shortened), kind })
}

/// An error on one line, with its line in the rule.
fn describe(error: &Error) -> String {
    let message = shortened(&error.message.split_whitespace().collect::<Vec<_>>().join(" "));
    match error.trace.iter().find(|frame| &*frame.place.uri == sandbox::RULE) {
        Some(frame) => format!("line {}: {message}", frame.place.line),
        None => message,
    }
}

fn shortened(text: &str) -> String {
    formwork_core_model::shortened(text, MAX_TEXT)
}
