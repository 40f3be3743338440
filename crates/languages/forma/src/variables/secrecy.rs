//! Evaluates a forma so that nothing that depends on a secret variable is shown or stored.
//!
//! In Pkl a secret is an ordinary value, so that constraints and functions work. To find what depends on it, the forma
//! is evaluated again with a dummy value for each secret and the same answers to all reads. A value that differs becomes a
//! secret, a label that differs is an error, and a message that differs is masked.

use super::findings::findings;
use super::held::Holding;
use super::masks::{Masks, without_credentials};
use super::replay::{Record, Replaying, Shared};
use crate::lower::thrown::Thrown;
use crate::lower::{evaluate, evaluate_partly};
use crate::{Expander, Forma, FormaError, FormaRequest, Invalid};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Path};
use pkl_core::{DetailedError, Evaluator, EvaluatorBuilder, ModuleSource};
use std::sync::Arc;

/// The number of dummy values that are tried if one breaks the forma. Each is more like the secret than the one before. The
/// further ones of `@formae` keep so much of it that a part, such as a password in a document, would not be noticed.
const DUMMY_VALUES: u8 = 3;

type EvaluationResult = Result<(Forma, Diagnostics), FormaError>;

/// The link between an evaluator and the protection of its forma's secret variables.
#[derive(Clone)]
pub struct Secrecy {
    record: Shared,
    trace: Arc<dyn Fn(&str) + Send + Sync>,
}

impl Secrecy {
    /// `trace` receives the lines of Pkl's `trace`.
    pub fn new(trace: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self { record: Shared::default(), trace: Arc::new(trace) }
    }

    /// Connects an evaluator. Call it after all resource readers have been added.
    pub fn attach(&self, builder: EvaluatorBuilder) -> EvaluatorBuilder {
        let Self { record, trace } = self.clone();
        let traced = move |line: &str| {
            let mut record = record.lock();
            if record.has_secrets {
                record.traces.push(line.to_owned());
            } else {
                drop(record);
                trace(line);
            }
        };
        builder
            .map_resource_readers(|reader| Box::new(Replaying { reader, record: self.record.clone() }))
            .trace(Arc::new(traced))
    }

    /// From now on the evaluator is that of a forma: once it meets a secret, only [`Self::evaluate`] shows its traces.
    pub fn activate(&self) {
        let mut record = self.record.lock();
        *record = Record::default();
        record.is_active = true;
    }

    /// Like [`evaluate`], with everything that depends on a secret variable marked as secret or masked. `repeating`
    /// runs the function that it is given, during which lookups must get their earlier answers.
    ///
    /// # Errors
    /// As [`evaluate`]; also if something that cannot be secret, such as a label, depends on a secret variable.
    pub fn evaluate(
        &self,
        evaluator: &Evaluator,
        request: &FormaRequest<'_>,
        repeating: impl FnMut(&mut dyn FnMut()),
    ) -> EvaluationResult {
        let result = self.evaluate_variables(evaluator, request, repeating);
        let record = self.record.lock();
        let environment = record.environment();
        let (mut forma, warnings) = result.map_err(|error| without_credentials(error, &environment))?;
        forma.mark_copies(&environment);
        Ok((forma, warnings))
    }

    /// Like [`Self::evaluate`], without the secrets that come from environment variables.
    fn evaluate_variables(
        &self,
        evaluator: &Evaluator,
        request: &FormaRequest<'_>,
        mut repeating: impl FnMut(&mut dyn FnMut()),
    ) -> EvaluationResult {
        let holding = request.expander.map(|expander| Holding::new(expander, &self.record));
        let request =
            &FormaRequest { expander: holding.as_ref().map(|holding| holding as &dyn Expander), ..*request };
        self.activate();
        let mut real = evaluate(evaluator, request);
        // Sources such as charts were held back. See their settings with dummy values, then evaluate again to expand them.
        if let Some(holding) = holding.as_ref().filter(|holding| holding.awaits_dummy_values()) {
            repeating(&mut || {
                for dummy_value in (0..DUMMY_VALUES).take_while(|_| holding.awaits_dummy_values()) {
                    self.record.lock().rewind(dummy_value);
                    drop(evaluate_partly(evaluator, request));
                }
            });
            holding.release();
            self.activate();
            real = evaluate(evaluator, request);
        }
        if !self.record.lock().has_secrets || is_over_limit(&real) {
            return real;
        }
        // Evaluate with dummy values, and mark the values that differ.
        let traces = std::mem::take(&mut self.record.lock().traces);
        let forma = real.as_ref().ok().map(|(forma, _)| forma);
        let mut compared = (Err(FormaError::NotAForma), None);
        repeating(&mut || compared = self.compare(evaluator, request, forma));
        let (other, concealed) = compared;
        let other_traces = std::mem::take(&mut self.record.lock().traces);
        self.record.lock().dummy_value = None;

        // Fetching the secrets takes another evaluation, so skip it if there is no text to mask.
        let is_silent = traces.is_empty() && real.as_ref().is_ok_and(|(_, found)| found.iter().len() == 0);
        let secrets = if is_silent { Vec::new() } else { findings(evaluator, request.module).secrets };
        let masks = Masks::new(&secrets);
        for (at, line) in traces.iter().enumerate() {
            (self.trace)(&masks.text(line, other_traces.get(at).map_or("", String::as_str)));
        }
        let none = Diagnostics::default();
        let others = other.as_ref().map_or(&none, |(_, found)| found);
        match (real, concealed) {
            (Ok((_, warnings)), Some(Ok(forma))) => Ok((forma, masks.diagnostics(&warnings, others))),
            // The forma is valid, but its secrets could not be marked.
            (Ok((forma, _)), refused) => {
                let source_map = formwork_forma_model::conceal::concealed(forma.redacted_source());
                let mut found = Diagnostics::default();
                found.extend(
                    refused.and_then(Result::err).unwrap_or_else(|| vec![untraceable(other.as_ref().err())]),
                );
                Err(FormaError::Invalid(Box::new(Invalid { found, source_map })))
            }
            (Err(FormaError::Invalid(mut invalid)), _) => {
                invalid.found = masks.diagnostics(&invalid.found, others);
                Err(FormaError::Invalid(invalid))
            }
            (Err(FormaError::Evaluate(mut error)), _) => {
                let other = match &other {
                    Err(FormaError::Evaluate(other)) if other.place() == error.place() => Some(other),
                    _ => None,
                };
                masks.mask_error(&mut error, other.map(|other| &**other));
                Err(FormaError::Evaluate(error))
            }
            (Err(error), _) => Err(error),
        }
    }

    /// The text of an expression in a forma's module, with a mask for everything that depends on a secret variable.
    /// `repeating` is as for [`Self::evaluate`].
    ///
    /// # Errors
    /// The expression cannot be evaluated.
    pub fn expression(
        &self,
        evaluator: &Evaluator,
        module: &ModuleSource,
        expression: &str,
        repeating: impl FnOnce(&mut dyn FnMut()),
    ) -> Result<String, FormaError> {
        self.activate();
        let real = expression_text(evaluator, module, expression);
        if !self.record.lock().has_secrets {
            return real.map_err(FormaError::Evaluate);
        }
        let mut other = Ok(String::new());
        repeating(&mut || {
            for dummy_value in 0..DUMMY_VALUES {
                self.record.lock().rewind(dummy_value);
                other = expression_text(evaluator, module, expression);
                if other.is_ok() == real.is_ok() {
                    break;
                }
            }
        });
        self.record.lock().dummy_value = None;
        let secrets = findings(evaluator, module).secrets;
        let masks = Masks::new(&secrets);
        match real {
            Ok(text) => Ok(masks.lines(&text, &other.unwrap_or_default())),
            Err(mut error) => {
                let other = other.err().filter(|other| other.place() == error.place());
                masks.mask_error(&mut error, other.as_deref());
                Err(FormaError::Evaluate(error))
            }
        }
    }

    /// Masks the secret variables of the last evaluation in a text that it did not produce, such as a provider's error.
    pub fn masked(&self, evaluator: &Evaluator, module: &ModuleSource, text: &str) -> String {
        if !self.record.lock().has_secrets {
            return text.to_owned();
        }
        let secrets = findings(evaluator, module).secrets;
        let whole = secrets.iter().filter(|secret| !secret.is_empty());
        let text = whole.fold(text.to_owned(), |text, secret| text.replace(secret.as_str(), "(secret)"));
        Masks::new(&secrets).text(&text, &text)
    }

    /// Evaluates with dummy values. Returns that outcome, and `real` with its secrets marked, if both have a forma. A dummy value
    /// that breaks the forma, as by a constraint of a schema, is followed by one that is more like the secret.
    fn compare(
        &self,
        evaluator: &Evaluator,
        request: &FormaRequest<'_>,
        real: Option<&Forma>,
    ) -> (EvaluationResult, Option<Result<Forma, Vec<Diagnostic>>>) {
        let mut dummy_value = 0;
        loop {
            self.record.lock().rewind(dummy_value);
            let other = evaluate_partly(evaluator, request);
            let both = real.zip(other.as_ref().ok());
            let concealed = both.map(|(real, (other, _))| real.with_secrets_unlike(other));
            let is_broken = other.as_ref().map_or(!is_over_limit(&other), |(_, found)| found.has_errors());
            dummy_value += 1;
            if real.is_none() || matches!(concealed, Some(Ok(_))) || !is_broken || dummy_value == DUMMY_VALUES
            {
                return (other, concealed);
            }
        }
    }
}

/// Evaluates an expression in a forma's module, whose variables have their given values.
fn expression_text(
    evaluator: &Evaluator,
    module: &ModuleSource,
    expression: &str,
) -> Result<String, Box<DetailedError>> {
    let text = evaluator.detailed_session(module, |session| {
        let current = session.property(session.module(), "$current")?;
        let value = session.evaluate_in(current, expression)?;
        let show = session.property(current, "$shown")?;
        let shown = session.call(show, &[value])?;
        session.text_of(shown)
    });
    text.map_err(Box::new)
}

/// Whether an evaluation was stopped by a limit, such as that on time or memory.
fn is_over_limit(outcome: &EvaluationResult) -> bool {
    matches!(outcome, Err(FormaError::Evaluate(error)) if error.code == pkl_core::ErrorCode::LimitExceeded)
}

/// The error for a forma that cannot be evaluated with any dummy value. The message of `cause` may quote one.
fn untraceable(cause: Option<&FormaError>) -> Diagnostic {
    let message = "The forma can be evaluated only with the real values of its secret variables, so they cannot be protected";
    let error = Diagnostic::error(ErrorCode::EvaluationFailed, Path::root(), message)
        .hint("use a secret only in the values of properties, not in a `for`, a `when` or a lookup");
    match cause {
        Some(FormaError::Evaluate(cause))
            if matches!(Thrown::from_error(cause), Some(Thrown::UnprotectableVariable(_))) =>
        {
            Diagnostic { message: cause.message.clone(), detail: crate::detail_of(cause), ..error }
                .hint("loosen its constraint, or remove `@Sensitive`")
        }
        Some(FormaError::Evaluate(cause)) => {
            let own =
                cause.trace.iter().map(|frame| &frame.place).find(|place| place.uri.starts_with("file:"));
            own.into_iter().fold(error, |error, at| {
                error.note(format!("another value fails at {}, line {}", at.uri, at.line))
            })
        }
        _ => error,
    }
}
