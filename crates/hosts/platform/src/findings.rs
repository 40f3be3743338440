//! The errors and warnings of a check. Each has a diagnostic code, for templates, and a wire code, for the API.

use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Json, Path, Severity};
use formwork_store_core::DomainError;
use serde_json::{Map, json};

/// A refusal: nothing was changed.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Refusal {
    pub(crate) code: ErrorCode,
    pub(crate) message: String,
    pub(crate) meta: Option<Json>,
}

impl Refusal {
    /// The refusal of an invalid request.
    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::ValidationFailed, message)
    }

    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), meta: None }
    }

    pub(crate) fn meta(mut self, meta: Json) -> Self {
        self.meta = Some(meta);
        self
    }
}

impl From<Refusal> for DomainError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused { code: refusal.code.as_str().to_owned(), message: refusal.message, meta: refusal.meta }
    }
}

/// The diagnostics of a check, in order. Paths are relative to the properties.
#[derive(Default)]
pub(crate) struct Findings {
    list: Vec<(ErrorCode, Diagnostic)>,
}

impl Findings {
    /// An error that the wire calls `VALIDATION_FAILED`.
    pub(crate) fn error(&mut self, code: ErrorCode, path: Path, message: impl Into<String>) {
        self.coded(ErrorCode::ValidationFailed, code, path, message);
    }

    /// An error with a wire code of its own.
    pub(crate) fn coded(&mut self, wire: ErrorCode, code: ErrorCode, path: Path, message: impl Into<String>) {
        self.add(wire, Diagnostic::error(code, path, message));
    }

    /// Reports a required property that is absent.
    pub(crate) fn missing(&mut self, name: &str) {
        self.error(ErrorCode::MissingProperty, Path::of([name]), format!("`{name}` is required"));
    }

    /// Adds a complete diagnostic.
    pub(crate) fn add(&mut self, wire: ErrorCode, diagnostic: Diagnostic) {
        self.list.push((wire, diagnostic));
    }

    /// Adds the findings about a nested value, with `at` put before their paths and messages.
    pub(crate) fn nest(&mut self, at: &Path, inner: Self) {
        for (wire, mut found) in inner.list {
            found.path = at.join(&found.path);
            found.message = format!("In `{at}`: {}", found.message);
            self.list.push((wire, found));
        }
    }

    pub(crate) fn warning(&mut self, code: ErrorCode, path: Path, message: impl Into<String>) {
        self.list.push((ErrorCode::ValidationFailed, Diagnostic::warning(code, path, message)));
    }

    pub(crate) fn into_diagnostics(self) -> impl Iterator<Item = Diagnostic> {
        self.list.into_iter().map(|(_, diagnostic)| diagnostic)
    }

    pub(crate) fn has_errors(&self) -> bool {
        self.list.iter().any(|(_, found)| found.severity == Severity::Error)
    }

    /// Fails if there are errors. The refusal has the first error's code and message, and the errors as its details.
    pub(crate) fn refuse(self) -> Result<(), Refusal> {
        let mut errors = self.list.iter().filter(|(_, found)| found.severity == Severity::Error);
        let Some((code, first)) = errors.next() else { return Ok(()) };
        let refusal = Refusal::new(*code, first.message.clone());
        Err(refusal.meta(Json::Object(self.facts())))
    }

    /// The errors as a refusal's `meta`: `details`, and `left_out` for the number beyond the limit.
    pub(crate) fn facts(self) -> Map<String, Json> {
        let mut errors = Diagnostics::default();
        errors.extend(self.into_diagnostics().filter(|found| found.severity == Severity::Error));
        let details = errors.iter().map(detail).collect();
        let mut facts = Map::from_iter([("details".to_owned(), Json::Array(details))]);
        if errors.left_out() > 0 {
            facts.insert("left_out".to_owned(), errors.left_out().into());
        }
        facts
    }
}

/// A diagnostic as one of the `details` of a refusal.
fn detail(found: &Diagnostic) -> Json {
    let mut detail = json!({ "path": found.path.to_string(), "code": found.code, "message": found.message });
    if let Some(hint) = &found.hint {
        detail["hint"] = json!(hint);
    }
    detail
}
