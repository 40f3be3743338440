//! The resource reader through which one evaluator makes its lookups.
//!
//! `question` is a lookup's request, and `subject` is its name in messages.

use super::{AnswerSource, Lookups, Server};
use crate::error::LoadError;
use formwork_api::{ClientError, Detail, LookupRequest};
use formwork_core_model::{Diagnostic, DiagnosticDetail, Diagnostics, ErrorCode, Json, Path, Secret};
use formwork_forma::{Forma, Lookup, LookupKind};
use parking_lot::Mutex;
use pkl_core::host::{ReadError, Resource, ResourceReader};
use pkl_core::reader::percent_decode_strict;
use std::sync::Arc;

/// The question that only tests whether lookups are allowed.
const PROBE: &str = "needs-formwork";

/// Takes the place of a subject that may show a secret variable.
const HIDDEN: &str = "(secret)";

/// Reads `lookup:` URIs, and logs the lookups of the running evaluation.
#[derive(Clone)]
pub(crate) struct LookupReader {
    lookups: Lookups,
    log: Arc<Mutex<Log>>,
}

#[derive(Default)]
struct Log {
    made: Vec<(LookupRequest, Lookup)>,
    failure: Option<LookupFailure>,
    /// The lookups of the evaluation that the running one repeats.
    repeated: Option<Vec<(LookupRequest, Lookup)>>,
}

enum LookupFailure {
    /// Errors that are shown at the lookup's line.
    Invalid(Vec<Diagnostic>),
    Request(ClientError),
}

impl LookupFailure {
    /// A failure with a single error, "Cannot look up `subject`: `why`".
    fn new(subject: &str, why: &str, hint: &str) -> Self {
        Self::Invalid(vec![Self::diagnostic(subject, why, hint)])
    }

    fn diagnostic(subject: &str, why: &str, hint: &str) -> Diagnostic {
        let message = format!("Cannot look up {subject}: {why}");
        let error = Diagnostic::error(ErrorCode::EvaluationFailed, Path::root(), message);
        error.refined(ErrorCode::LookupFailed).hint(hint)
    }

    /// Converts a failed request. The server's own diagnostics, if it sent any, are shown at the lookup's line.
    fn of_request(error: ClientError) -> Self {
        let details = error.api().map_or_default(|refusal| refusal.body.known_meta().details);
        if details.is_empty() {
            Self::Request(error)
        } else {
            Self::Invalid(details.into_iter().map(diagnostic).collect())
        }
    }
}

/// Converts a detail of the server's error response to a diagnostic.
pub(crate) fn diagnostic(detail: Detail) -> Diagnostic {
    let code = detail.code.as_deref().and_then(ErrorCode::parse_diagnostic);
    let mut error =
        Diagnostic::error(code.unwrap_or(ErrorCode::EvaluationFailed), Path::root(), detail.message);
    error.hint = detail.hint;
    error.notes = detail.notes;
    error.precise_code = detail.precise_code.as_deref().and_then(ErrorCode::parse);
    error
}

impl LookupReader {
    pub(crate) fn new(lookups: &Lookups) -> Self {
        Self { lookups: lookups.clone(), log: Arc::default() }
    }

    /// Forgets the lookups of earlier evaluations.
    pub(crate) fn begin(&self) {
        let mut log = self.log.lock();
        log.made = Vec::new();
        log.failure = None;
    }

    /// Adds to a forma the distinct lookups that were made since [`begin`](Self::begin), with their questions.
    pub(crate) fn add_made(&self, forma: &mut Forma) {
        for (question, lookup) in &self.log.lock().made {
            if !forma.lookups.contains(lookup) {
                forma.lookups.push(lookup.clone());
                let question =
                    serde_json::json!({ "target": question.target, "arguments": question.arguments });
                forma.lookup_questions.push(Secret::new(question));
            }
        }
    }

    /// Repeats an evaluation without asking the server: its lookups get the answers of the last evaluation,
    /// whatever the configuration of its targets.
    pub(crate) fn repeating<T>(&self, evaluate: impl FnOnce() -> T) -> T {
        let earlier = self.log.lock().made.clone();
        self.log.lock().repeated = Some(earlier);
        let real = std::mem::take(&mut self.lookups.state.lock().unanswered);
        let result = evaluate();
        self.log.lock().repeated = None;
        // A subject that differs between the two evaluations depends on a secret.
        let unanswered = &mut self.lookups.state.lock().unanswered;
        let shown = |subject: String| if unanswered.contains(&subject) { subject } else { HIDDEN.to_owned() };
        *unanswered = real.into_iter().map(shown).collect();
        result
    }

    /// The error for a lookup that was made at the stored configuration of a target which the forma declares.
    pub(crate) fn misdirected(&self, forma: &Forma) -> Option<Diagnostic> {
        self.log.lock().made.iter().find_map(|(question, lookup)| {
            let label = question.target.as_ref()?.as_str()?;
            let target = forma.targets.iter().find(|target| target.label.as_str() == label)?;
            let subject = format!("{lookup} at the stored target `{label}`");
            let hint = "pass the target itself to `lookup.data`, and not its `.res`";
            let error = LookupFailure::diagnostic(&subject, "the forma declares it", hint);
            Some(error.at(forma.source_map.place(&target.path)))
        })
    }

    /// Runs `evaluate`, which evaluates a forma's properties, and returns an error if that makes a lookup. The log of
    /// earlier lookups is restored afterwards.
    pub(crate) fn made_by_properties(&self, evaluate: impl FnOnce()) -> Option<Diagnostic> {
        let earlier = std::mem::take(&mut self.log.lock().made);
        evaluate();
        let (_, lookup) = std::mem::replace(&mut self.log.lock().made, earlier).pop()?;
        let message = format!("Cannot look up {lookup} for the default of a property");
        let error = Diagnostic::error(ErrorCode::EvaluationFailed, Path::root(), message);
        let hint = "let the property be null, and write `properties.NAME ?? …` where it is used";
        Some(error.refined(ErrorCode::LookupFailed).hint(hint))
    }

    /// Replaces the error that ended an evaluation with that of the lookup which caused it, at the same line. A provider
    /// may quote a secret variable that it was sent as a plain value, so messages pass through `masked`.
    pub(crate) fn explain(&self, error: LoadError, masked: impl Fn(&str) -> String) -> LoadError {
        let failure = self.log.lock().failure.take();
        let mut found = match failure {
            None => return error,
            Some(LookupFailure::Request(error)) => return LoadError::Lookup(error),
            Some(LookupFailure::Invalid(found)) => found,
        };
        for error in &mut found {
            error.message = masked(&error.message);
            error.hint = error.hint.as_deref().map(&masked);
        }
        let (place, map) = match error {
            LoadError::Invalid { diagnostics, map } => {
                (diagnostics.errors().find_map(|error| error.place.clone()), map)
            }
            _ => (None, Box::default()),
        };
        let without_forma = "`formwork destroy --query stack:NAME` destroys a stack without its forma";
        let note = self.lookups.is_as_applied().then_some(without_forma);
        let mut diagnostics = Diagnostics::default();
        diagnostics.extend(found.into_iter().map(|error| {
            let error = error.at(place.clone());
            match note {
                Some(note) => error.note(note),
                None => error,
            }
        }));
        LoadError::Invalid { diagnostics, map }
    }

    /// Gets an answer from the server, and tells the gate what it depends on.
    fn ask(
        &self,
        server: &Server,
        kind: LookupKind,
        question: &LookupRequest,
    ) -> Result<Lookup, LookupFailure> {
        let answer = self.lookups.answer(server, question);
        let answer = answer.map_err(LookupFailure::of_request);
        if let Some(gate) = &self.lookups.gate
            && !matches!(answer, Err(LookupFailure::Request(_)))
        {
            gate.record(kind, question, answer.as_ref().ok());
        }
        answer
    }

    /// The values of a lookup; null if dummy values are to be used, and `false` if its uses are to fail.
    fn values(&self, encoded: &str) -> Result<Json, LookupFailure> {
        let question = percent_decode_strict(encoded).and_then(|text| serde_json::from_str(&text).ok());
        let question =
            question.and_then(|request: LookupRequest| Some((LookupKind::parse(&request.kind)?, request)));
        let Some((kind, question)) = question else {
            return Err(LookupFailure::new("this", "the question is malformed", "use `@formae/lookup.pkl`"));
        };
        let subject = kind.subject(&question.name);
        // Plans and stacks record the answers that a forma gets, in the clear.
        if Lookup::names_values(&question.name) {
            return Err(LookupFailure::new(&subject, "only charts read it", "use a reference (`.res`)"));
        }
        let gate = self.lookups.gate.as_deref();
        let mut planned = None;
        if let Some(gate) = gate.filter(|_| self.log.lock().repeated.is_none()) {
            let stopped =
                |_| LookupFailure::new(&subject, "they are not planned yet", "apply that stack first");
            planned = gate.admit(kind, &question).map_err(stopped)?;
        }
        // Without a server, record the lookup as unanswered, and return a dummy value or fail.
        let AnswerSource::Server(server) = &self.lookups.source else {
            let unanswered = &mut self.lookups.state.lock().unanswered;
            if unanswered.len() < Lookup::MAX_COUNT {
                unanswered.insert(subject.clone());
            }
            return match self.lookups.source {
                AnswerSource::DummyValues => Ok(Json::Null),
                AnswerSource::Failing => Ok(Json::Bool(false)),
                _ => Err(LookupFailure::new(
                    &subject,
                    "this command performs no lookups",
                    "use `formwork eval` or `plan`",
                )),
            };
        };
        if let Some(Err(reason)) = self.lookups.check.as_ref().map(|check| check(&question)) {
            let error = LookupFailure::diagnostic(&subject, &reason, "do without this lookup");
            return Err(LookupFailure::Invalid(vec![error.detail(DiagnosticDetail::DisallowedLookup)]));
        }
        let mut log = self.log.lock();
        let lookup = match (&log.repeated, planned) {
            (Some(earlier), _) => repeated(earlier, &question).ok_or_else(|| {
                LookupFailure::new(
                    &subject,
                    "its arguments differ between two evaluations",
                    "use a reference (`.res`)",
                )
            })?,
            (None, Some(planned)) => planned,
            (None, None) => self.ask(server, kind, &question)?,
        };
        let values = gate.map_or_else(|| lookup.values.clone(), |gate| gate.values_of(&lookup));
        // Log each distinct lookup once, and enforce the limits on all lookups together.
        if log.made.iter().all(|(known, _)| *known != question) {
            log.made.push((question, lookup));
            let made: Vec<Lookup> = log.made.iter().map(|(_, lookup)| lookup.clone()).collect();
            if let Some(excess) = Lookup::excess(&made) {
                return Err(LookupFailure::new(
                    &subject,
                    &excess,
                    "use references (`.res`) where no loop or condition needs the value",
                ));
            }
        }
        Ok(values)
    }
}

/// The earlier answer to a question, even if its target had another configuration.
fn repeated(earlier: &[(LookupRequest, Lookup)], question: &LookupRequest) -> Option<Lookup> {
    let label = question.target.as_ref().and_then(|target| target.as_str().or(target["Label"].as_str()));
    let is_like = |(known, lookup): &&(LookupRequest, Lookup)| {
        (&known.kind, &known.name, &known.arguments) == (&question.kind, &question.name, &question.arguments)
            && lookup.target.as_deref() == label
    };
    let found = earlier.iter().find(|(known, _)| known == question).or_else(|| earlier.iter().find(is_like));
    found.map(|(_, lookup)| lookup.clone())
}

impl ResourceReader for LookupReader {
    fn scheme(&self) -> &'static str {
        "lookup"
    }

    fn is_hierarchical(&self) -> bool {
        false
    }

    /// Performs the lookup in a `lookup:` URI, and returns its values as JSON text. A failure is logged for `explain`.
    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let question = uri.split_once(':').map_or("", |(_, rest)| rest);
        let values = if question == PROBE { Ok(Json::Null) } else { self.values(question) };
        let failure = match values {
            Ok(values) => return Ok(Some(Resource::Text(values.to_string().into()))),
            Err(failure) => failure,
        };
        let (message, hint) = match &failure {
            LookupFailure::Invalid(found) => {
                found.first().map_or_default(|error| (format!("{}.", error.message), error.hint.clone()))
            }
            LookupFailure::Request(error) => (format!("A lookup failed: {error}"), None),
        };
        let mut log = self.log.lock();
        // The caller of a repeated evaluation reports its outcome.
        if log.repeated.is_none() {
            log.failure = Some(failure);
        }
        // This is the one kind of error that a program cannot catch, and that ends the whole evaluation. A forma that
        // went on without the answer would declare too little, and its apply would delete the rest.
        Err(ReadError::Told { code: pkl_core::ErrorCode::LimitExceeded, message, hint })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forma_cannot_look_up_the_secrets_that_a_chart_gets() {
        let reader = LookupReader::new(&Lookups::standing_in());
        for (name, is_rejected) in [("K8S::Target::Outline", false), ("K8S::Target::Values", true)] {
            let question = serde_json::json!({ "kind": "data", "name": name });
            assert_eq!(reader.values(&question.to_string()).is_err(), is_rejected);
        }
    }
}
