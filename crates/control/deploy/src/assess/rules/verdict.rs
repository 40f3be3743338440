//! Runs one rule over the changes of a plan, and turns its findings into diagnostics.

use super::known_types::{KnownTypes, TypeShape};
use super::names::NameCheck;
use super::properties::{Words, names_key};
use super::subjects::JudgedChange;
use crate::shared::history::Notes;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Planned, Segment, Severity, SourceRange, Subject};
use formwork_services::services::rule_engine::{Finding, FindingKind, LoadedRule, RuleChange, RuleSettings};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The most evaluations of a rule for one plan. One is enough, unless the rule computes the names of properties.
const MAX_ROUNDS: usize = 3;

/// The changes of one plan, with the facts that every rule needs.
pub(super) struct RuleInputs<'a> {
    pub(super) subjects: &'a [JudgedChange<'a>],
    pub(super) notes: &'a Notes,
    pub(super) known: &'a KnownTypes<'a>,
}

/// The result of one rule for one plan.
pub(super) struct RuleVerdict {
    /// The indices of the changes that it has judged.
    pub(super) judged: Vec<usize>,
    pub(super) diagnostics: Vec<Diagnostic>,
    /// The diagnostics of the names that no schema has.
    pub(super) of_names: Vec<Diagnostic>,
}

impl RuleInputs<'_> {
    /// Runs a rule over the changes that it selects, and checks the names that it uses against the schemas.
    pub(super) fn verdict(&self, name: &str, rule: &dyn LoadedRule) -> RuleVerdict {
        let settings = rule.settings();
        let judged: Vec<_> = self.subjects.iter().filter(|subject| subject.is_judged_by(settings)).collect();
        let types: BTreeSet<&str> = judged.iter().map(|subject| subject.change.type_name.as_str()).collect();
        let mut findings = if judged.is_empty() { Vec::new() } else { self.findings(rule, &judged, &types) };
        findings.extend(self.subjects.iter().filter_map(|subject| {
            let kind = subject.hidden_objects(settings)?;
            Some(Finding { change: Some(subject.change.index), path: None, kind })
        }));
        let describe = |finding: &Finding| {
            let subject = finding.change.and_then(|index| self.subjects.get(index));
            let found = diagnostic(name, settings, &finding.kind, subject);
            let Some(subject) = subject else { return found };
            let declared = place(subject, finding.path.as_deref(), self.notes);
            found.about(Subject::from_step(subject.step)).at(declared)
        };
        // An import and the update that follows it have the same declaration.
        let mut seen = HashSet::new();
        let is_new = |found: &Diagnostic| seen.insert((found.message.clone(), found.place.clone()));
        let diagnostics = findings.iter().map(describe).filter(is_new).collect();
        let mentions = &rule.mentions();
        let of_names = NameCheck { name, settings, mentions, judged: Some(&types), known: self.known }.run();
        RuleVerdict {
            judged: judged.iter().map(|subject| subject.change.index).collect(),
            diagnostics,
            of_names,
        }
    }

    /// Evaluates a rule, and repeats that if it turns out to read properties that it was not given.
    fn findings(
        &self,
        rule: &dyn LoadedRule,
        judged: &[&JudgedChange<'_>],
        types: &BTreeSet<&str>,
    ) -> Vec<Finding> {
        let shapes: BTreeMap<&str, TypeShape> =
            types.iter().filter_map(|name| Some((*name, self.known.shape(name)?))).collect();
        let changes_for = |words: &BTreeSet<String>| {
            let words = Words::new(words);
            let change = |subject: &&JudgedChange<'_>| {
                let shape = shapes.get(subject.change.type_name.as_str());
                change_for(subject, rule.settings(), &words, shape)
            };
            judged.iter().map(change).collect::<Vec<_>>()
        };
        let mut words = rule.mentions().words;
        let mut changes = changes_for(&words);
        let mut findings = rule.judge(&Vec::from_iter(&changes));
        for _ in 1..MAX_ROUNDS {
            // A computed name may be a forma's spelling, or that of a default.
            let more_words = rule.mentions().words;
            if more_words == words {
                break;
            }
            words = more_words;
            let more = changes_for(&words);
            if more == changes {
                break;
            }
            changes = more;
            findings = rule.judge(&Vec::from_iter(&changes));
        }
        findings
    }
}

/// A change with the properties that a rule gets.
fn change_for(
    subject: &JudgedChange<'_>,
    rule: &RuleSettings,
    words: &Words,
    shape: Option<&TypeShape>,
) -> RuleChange {
    let RuleChange { action, type_name, .. } = &subject.change;
    // A rule for many types may mean another type's property, which is an output of this one.
    let has_new_outputs =
        matches!(*action, "create" | "replace") && !subject.is_inner && rule.types.contains(type_name);
    let pending = match shape {
        Some(shape) if has_new_outputs => shape.outputs.as_slice(),
        _ => &[],
    };
    RuleChange {
        after: subject.after.for_rule(words, shape, pending),
        before: subject.before.for_rule(words, shape, &[]),
        ..subject.change.clone()
    }
}

/// Words one finding of a rule, as an error or a warning.
fn diagnostic(
    name: &str,
    rule: &RuleSettings,
    kind: &FindingKind,
    subject: Option<&JudgedChange<'_>>,
) -> Diagnostic {
    let about =
        subject.map_or_else(|| "the plan".to_owned(), |subject| format!("`{}`", subject.change.label));
    let path = subject.map_or_else(Path::root, |subject| Path::of(["resources", &subject.change.label]));
    let cannot_judge = |why: &str| format!("The rule `{name}` cannot judge {about}: {why}");
    let (rejects, message) = match kind {
        FindingKind::Problem(problem) => {
            let verb = if rule.rejects { "rejects" } else { "warns of" };
            let message = format!("The rule `{name}` {verb} {about}: {problem}");
            let found = Diagnostic::error(ErrorCode::InvalidValue, path, message);
            return with_level(found.refined(ErrorCode::RuleViolated), rule.rejects).hint(&rule.description);
        }
        FindingKind::Unknown(value) => {
            (rule.rejects_unknown, cannot_judge(&format!("`{value}` is not known until the apply")))
        }
        FindingKind::Secret(value) => (rule.rejects_unknown, cannot_judge(&format!("`{value}` is secret"))),
        // Only a warning: the deploy supplies the name, and the rule runs again before that starts.
        FindingKind::Unnamed => {
            (false, cannot_judge("the new formation has no name yet. The rule runs again before the deploy"))
        }
        FindingKind::Unrecorded => (false, cannot_judge("the stored plan does not list its objects")),
        FindingKind::Failed(error) => (rule.rejects, cannot_judge(&format!("it fails: {error}"))),
    };
    with_level(undecided(path, message), rejects).hint(&rule.description)
}

/// The error for a rule without a verdict.
pub(super) fn undecided(path: Path, message: String) -> Diagnostic {
    Diagnostic::error(ErrorCode::EvaluationFailed, path, message).refined(ErrorCode::RuleUndecided)
}

/// Makes a diagnostic an error if `rejects`, and otherwise a warning.
pub(super) fn with_level(found: Diagnostic, rejects: bool) -> Diagnostic {
    Diagnostic { severity: if rejects { Severity::Error } else { Severity::Warning }, ..found }
}

/// The source location of a declared property, of the nearest one around it, or else of the resource.
fn place(subject: &JudgedChange<'_>, path: Option<&str>, notes: &Notes) -> Option<SourceRange> {
    let step = subject.step;
    if let Some(declared) = &subject.declaration {
        let word = path.and_then(|path| path.split('.').next()).unwrap_or_default();
        let attribute = declared.attributes.keys().find(|name| names_key(word, name));
        return Some(declared.place(attribute.map(String::as_str)));
    }
    if subject.is_inner {
        return step.place.clone();
    }
    let Some(path) = path else { return step.place.clone() };
    let patch = step.patch_operations();
    let mut path = declared_path(&subject.after.own, path);
    while !path.is_root() {
        let pointer = path.pointer();
        let changed = patch.iter().find(|change| change.after.is_some() && change.path.pointer() == pointer);
        if let Some(place) = changed.and_then(|change| change.place.clone()) {
            return Some(place);
        }
        // The notes have the lines of the innermost values, without columns.
        let is_within = |known: &str| {
            known.strip_prefix(&pointer).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        let lines = notes.lines.get(&step.id).into_iter().flatten().filter(|(known, _)| is_within(known));
        if let Some(first) = lines.map(|(_, line)| line).min_by_key(|line| line.1) {
            return Some(SourceRange {
                file: first.0.clone(),
                line: first.1,
                column: 1,
                end_line: first.1,
                end_column: 1,
            });
        }
        path.pop();
    }
    step.place.clone()
}

/// A rule's dotted path with the keys of a declaration, which a forma may spell otherwise.
fn declared_path(declared: &Planned, dotted: &str) -> Path {
    let mut path = Path::root();
    for word in dotted.split('.') {
        let value = declared.at(&path).unwrap_or_default();
        let keys = value.members().unwrap_or_default().into_iter().map(|(key, _)| key);
        let key = keys.filter(|key| names_key(word, key)).max_by_key(|key| **key == *word);
        path.push(match (key, word.parse()) {
            (Some(key), _) => Segment::Key(key),
            (None, Ok(index)) => Segment::Index(index),
            (None, Err(_)) => Segment::Key(word.into()),
        });
    }
    path
}
