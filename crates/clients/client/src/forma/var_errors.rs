//! Replaces the errors that a missing or invalid variable causes with one error for that variable.
//!
//! Each variable is validated separately.

use super::host::FormaHost;
use super::var_files::{GivenValue, PREFIX, Variables};
use crate::error::{EvalError, LoadError};
use crate::settings::Assignment;
use formwork_core_model::{Diagnostic, DiagnosticDetail, Diagnostics, ErrorCode, Path, Segment, Suggest};
use formwork_forma::variables::{Finding, code_at};

/// The sources of a failed evaluation's variables.
#[derive(Clone, Copy)]
pub(super) struct VariableSources<'a> {
    pub(super) host: &'a FormaHost,
    pub(super) variables: &'a Variables<'a>,
    pub(super) flags: &'a [Assignment],
}

impl VariableSources<'_> {
    /// The error to report for a failed evaluation.
    pub(super) fn explain(self, error: LoadError) -> LoadError {
        let details: Vec<DiagnosticDetail> = match &error {
            LoadError::Invalid { diagnostics, .. } => {
                diagnostics.errors().filter_map(|error| error.detail.clone()).collect()
            }
            LoadError::Eval(error @ EvalError::Evaluation(_)) => error.detail().into_iter().collect(),
            _ => return error,
        };
        let findings = causes(self.host.findings().mistakes, &details);
        if findings.is_empty() {
            return self.with_origins(error);
        }
        let mut diagnostics = Diagnostics::default();
        diagnostics.extend(
            findings
                .iter()
                .map(|finding| if finding.is_given { self.invalid(finding) } else { self.missing(finding) }),
        );
        // An editor always lacks some values, so it also needs the diagnostics that they have not caused.
        let undefined: Option<Vec<&str>> =
            findings.iter().map(|finding| finding.undefined.as_deref()).collect();
        if let (LoadError::Invalid { diagnostics: all, map }, Some(undefined)) = (error, undefined)
            && self.host.context().is_preview()
        {
            let is_explained = |other: &&Diagnostic| match &other.detail {
                Some(DiagnosticDetail::UndefinedProperty { name }) => undefined.contains(&&**name),
                // A list or a nullable variable without a value is not undefined, but empty.
                None | Some(DiagnosticDetail::UnexpectedNull | DiagnosticDetail::ViolatedConstraint) => {
                    other.code == ErrorCode::EvaluationFailed
                        && code_at(other, &map).is_some_and(|code| code.contains("properties."))
                }
                _ => false,
            };
            diagnostics.extend(all.iter().filter(|other| !is_explained(other)).cloned());
            return LoadError::Invalid { diagnostics, map };
        }
        LoadError::Invalid { diagnostics, map: Box::default() }
    }

    /// The value that a file or the environment gives a property. `None` if a command-line flag overrides it.
    fn given(&self, flag: &str) -> Option<&GivenValue<'_>> {
        if self.flags.iter().any(|assignment| assignment.name == flag) {
            return None;
        }
        self.variables.iter().find(|(name, _)| *name == flag).map(|(_, given)| given)
    }

    /// The error for a variable whose value is invalid, located in its file if it has one.
    fn invalid(self, finding: &Finding) -> Diagnostic {
        let Finding { flag, mistake, .. } = finding;
        let within = mistake.path();
        let given = self.given(flag);
        // A value from a file or the environment may be a secret that is not marked as one.
        let found = if given.is_none() { mistake.found.as_ref() } else { None };
        let found = found.map_or_default(|value| format!(", but its value is `{value}`"));
        let mut error = error(finding, &found).at(given.and_then(|given| given.place(&within)));
        // Add a hint for an unknown key of an object, or for text that should have been a list or an object.
        if let (Some(known), Some(Segment::Key(key))) = (&mistake.known, within.segments().last()) {
            let near = Suggest::default().hint(key, known.iter().map(String::as_str));
            error =
                error.hint(near.unwrap_or_else(|| format!("its properties are `{}`", known.join("`, `"))));
        } else if within.is_root() && mistake.is_unparsed && given.is_none_or(|given| given.is_text) {
            let is_list = ["List", "Set"].iter().any(|kind| finding.type_name.starts_with(kind));
            let example = if is_list { r#"["a", "b"]"# } else { r#"{"key": "value"}"# };
            error = error.hint(format!(
                "write it as JSON, as in `{example}`; in a shell, put single quotes around it"
            ));
        }
        match given {
            Some(given) if error.hint.is_none() => error.hint(origin(given)),
            Some(given) if error.place.is_none() => error.note(origin(given)),
            _ => error,
        }
    }

    /// The error for a variable without a value. It notes the values that were set under unknown names.
    fn missing(self, finding: &Finding) -> Diagnostic {
        let flag = &finding.flag;
        let variable = format!("{PREFIX}{}", flag.replace('-', "_"));
        // Other users of the machine can see a flag.
        let hint = if finding.is_secret {
            format!("it is secret: set `{variable}`, or pass it in a file with `--var-file`")
        } else {
            format!("pass it with `-p {flag}=VALUE`, `--var-file` or `{variable}`")
        };
        let flags = self
            .flags
            .iter()
            .filter(|assignment| assignment.value.is_some())
            .map(|assignment| (assignment.name.as_str(), "with `-p`".to_owned()));
        let others = self.variables.iter().filter(|(name, _)| is_like(name, flag));
        let others = others.map(|(name, given)| (name, format!("in `{}`", source(given))));
        let unknown = flags.chain(others).filter(|(name, _)| !self.host.asked_for(name));
        unknown.fold(error(finding, "").hint(hint), |error, (name, how)| {
            let near = if is_like(name, flag) { format!("; did you mean `{flag}`?") } else { String::new() };
            error.note(format!("`{name}` is set {how}, but is not a property{near}"))
        })
    }

    /// Adds a hint with the source of the value to each error about a variable that has neither a hint nor a position,
    /// as those of a `formae.Prop` do not.
    fn with_origins(self, mut error: LoadError) -> LoadError {
        if let LoadError::Invalid { diagnostics, .. } = &mut error
            && diagnostics.left_out() == 0
        {
            let hint = |diagnostic: &Diagnostic| match &diagnostic.detail {
                Some(DiagnosticDetail::Variable { name, .. })
                    if diagnostic.hint.is_none() && diagnostic.place.is_none() =>
                {
                    self.given(name).map(origin)
                }
                _ => None,
            };
            let mut hinted = Diagnostics::default();
            hinted.extend(diagnostics.iter().map(|diagnostic| match hint(diagnostic) {
                Some(text) => diagnostic.clone().hint(text),
                None => diagnostic.clone(),
            }));
            *diagnostics = hinted;
        }
        error
    }
}

/// The findings that explain an evaluation's errors. A variable without a value is no error unless something reads it.
fn causes(mut findings: Vec<Finding>, details: &[DiagnosticDetail]) -> Vec<Finding> {
    let is_read = |variable: &String| {
        details.iter().any(|detail| match detail {
            DiagnosticDetail::UndefinedProperty { name }
            | DiagnosticDetail::Variable { name, is_missing: true, .. } => **name == **variable,
            _ => false,
        })
    };
    if findings.iter().any(|finding| finding.is_given) {
        // The defaults that are computed from an invalid value fail too.
        findings.retain(|finding| finding.is_given);
    } else {
        findings.retain(|finding| finding.undefined.as_ref().is_none_or(is_read));
    }
    findings
}

/// Creates the error for a finding. `end` is appended to its message.
fn error(Finding { flag, mistake, is_given, .. }: &Finding, end: &str) -> Diagnostic {
    let message =
        format!("The property `{}` {}{end}", Path::of([flag]).join(&mistake.path()), mistake.problem);
    let detail = DiagnosticDetail::Variable {
        name: flag.as_str().into(),
        is_given: *is_given,
        is_missing: mistake.is_missing,
    };
    Diagnostic::error(ErrorCode::EvaluationFailed, Path::root(), message).detail(detail)
}

/// The file or the environment variable that a value comes from.
fn source(given: &GivenValue<'_>) -> String {
    given.file.map_or_else(|| given.key.clone(), |file| file.display().to_string())
}

/// The sentence that tells the user where a value is set.
fn origin(given: &GivenValue<'_>) -> String {
    format!("the value is set in `{}`", source(given))
}

/// Whether a name may be meant as a property's: it is near it, or one abbreviates the other.
fn is_like(name: &str, flag: &str) -> bool {
    let [name, flag] = [name, flag].map(str::to_lowercase);
    name.contains(&flag)
        || flag.contains(&name)
        || Suggest::default().nearest(&name, [flag.as_str()]).is_some()
}
