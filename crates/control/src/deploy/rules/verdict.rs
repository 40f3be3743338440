//! Runs one rule over the changes of a plan, and turns its findings into diagnostics.

use super::subjects::Subject;
use crate::deploy::history::Notes;
use crate::rule_engine::{Finding, FindingKind, LoadedRule, RuleSettings};
use formwork_core_model::{Diagnostic, DiagnosticCode, ErrorCode, Patch, Path, Place, Severity};
use std::collections::HashSet;

/// The number of changes that a rule judges, and its diagnostics.
pub(super) fn verdict(
    (name, rule): (&str, &dyn LoadedRule),
    subjects: &[Subject<'_>],
    notes: &Notes,
) -> (usize, Vec<Diagnostic>) {
    let settings = rule.settings();
    let judged: Vec<_> =
        subjects.iter().filter(|it| it.is_judged_by(settings)).map(|it| &it.change).collect();
    let mut findings = if judged.is_empty() { Vec::new() } else { rule.judge(&judged) };
    findings.extend(subjects.iter().filter(|it| it.hides_objects_from(settings)).map(|it| Finding {
        change: Some(it.change.index),
        path: None,
        kind: FindingKind::Unknown("resources".to_owned()),
    }));
    let describe = |finding: &Finding| {
        let subject = finding.change.and_then(|index| subjects.get(index));
        let found = diagnostic((name, settings), &finding.kind, subject);
        found.at(subject.and_then(|subject| place(subject, finding.path.as_deref(), notes)))
    };
    // An import and the update that follows it have the same declaration.
    let mut seen = HashSet::new();
    let is_new = |it: &Diagnostic| seen.insert((it.message.clone(), it.place.clone()));
    (judged.len(), findings.iter().map(describe).filter(is_new).collect())
}

fn diagnostic(
    (name, rule): (&str, &RuleSettings),
    kind: &FindingKind,
    subject: Option<&Subject<'_>>,
) -> Diagnostic {
    let about = subject.map_or_else(|| "the plan".to_owned(), |it| format!("`{}`", it.change.label));
    let path = subject.map_or_else(Path::root, |it| Path::of(["resources", &it.change.label]));
    let cannot_judge = |why: &str| format!("The rule `{name}` cannot judge {about}: {why}");
    let (rejects, message) = match kind {
        FindingKind::Problem(problem) => {
            let verb = if rule.rejects { "rejects" } else { "warns of" };
            let message = format!("The rule `{name}` {verb} {about}: {problem}");
            let found = Diagnostic::error(DiagnosticCode::InvalidValue, path, message);
            return with_level(found.refined(ErrorCode::RuleViolated), rule.rejects).hint(&rule.description);
        }
        FindingKind::Unknown(value) => {
            (rule.rejects_unknown, cannot_judge(&format!("`{value}` is not known until the apply")))
        }
        FindingKind::Secret(value) => (rule.rejects_unknown, cannot_judge(&format!("`{value}` is secret"))),
        // The operation has the name, and is judged again before it starts.
        FindingKind::Unnamed => {
            (false, cannot_judge("the new formation has no name yet. The rule runs again before the deploy"))
        }
        FindingKind::Failed(error) => (rule.rejects, cannot_judge(&format!("it fails: {error}"))),
    };
    with_level(undecided(path, message), rejects).hint(&rule.description)
}

/// The error for a rule without a verdict.
pub(super) fn undecided(path: Path, message: String) -> Diagnostic {
    Diagnostic::error(DiagnosticCode::EvaluationFailed, path, message).refined(ErrorCode::RuleUndecided)
}

fn with_level(found: Diagnostic, rejects: bool) -> Diagnostic {
    Diagnostic { severity: if rejects { Severity::Error } else { Severity::Warning }, ..found }
}

/// The place of a declared property, of the nearest one around it, or else of the resource.
fn place(subject: &Subject<'_>, path: Option<&str>, notes: &Notes) -> Option<Place> {
    let step = subject.step;
    let Some(path) = path.filter(|_| !subject.is_inner) else { return step.place.clone() };
    let patch = if let Patch::Final(patch) = &step.patch { patch.as_slice() } else { &[] };
    let mut path = path.split('.').fold(Path::root(), |path, key| path.key(key));
    while !path.is_root() {
        let pointer = path.pointer();
        let changed = patch.iter().find(|it| it.after.is_some() && it.path.pointer() == pointer);
        if let Some(place) = changed.and_then(|it| it.place.clone()) {
            return Some(place);
        }
        // The notes have the lines of the innermost values, without columns.
        let is_within =
            |known: &str| known.strip_prefix(&pointer).is_some_and(|it| it.is_empty() || it.starts_with('/'));
        let lines = notes.lines.get(&step.id).into_iter().flatten().filter(|(known, _)| is_within(known));
        if let Some(first) = lines.map(|(_, line)| line).min_by_key(|line| line.1) {
            return Some(Place {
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
