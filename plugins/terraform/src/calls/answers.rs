//! Decodes a provider's responses: their values, diagnostics and errors.

use super::Copies;
use crate::failure::Failure;
use crate::provider::{Process, ProviderError, printable};
use crate::schema::{Block, Type};
use crate::secrets::Secrets;
use crate::value::paths::declared_path;
use crate::value::{Malformed, Value, msgpack, state_json};
use crate::wire::Method;
use crate::wire::messages::{Diagnostic, Encoded};
use formwork_model::Path;
use formwork_plugin::PropertyProblem;

/// The most errors, and the most warnings, that are kept of one answer.
const MAX_DIAGNOSTICS: usize = 50;

pub(super) fn encode(value: &Value, value_type: &Type) -> Encoded {
    Encoded { msgpack: msgpack::encode(value, value_type), json: Vec::new() }
}

/// Decodes responses, collects their warnings, and redacts the secrets in their messages.
pub(super) struct ResponseReader<'a> {
    pub(super) process: &'a Process,
    /// The block that diagnostics' paths refer to.
    pub(super) block: &'a Block,
    pub(super) secrets: &'a Secrets,
    pub(super) copies: Option<&'a Copies>,
    pub(super) warnings: &'a mut Vec<String>,
}

impl ResponseReader<'_> {
    /// The failure for a call that got no usable response, with secrets redacted from its message.
    pub(super) fn broken(&self, error: &ProviderError) -> Failure {
        Failure::Broken(self.shown(&error.to_string()))
    }

    /// A provider's text, made fit for a message: redacted, shortened and printable.
    fn shown(&self, text: &str) -> String {
        // Bounds the redactor's work. The shown text ends long before the cut.
        let end = text.char_indices().nth(64 * 1024).map_or(text.len(), |(end, _)| end);
        let text = &text[..end];
        let named = self.copies.map(|copies| copies.with_names(text));
        printable(&self.secrets.redact(named.as_deref().unwrap_or(text)))
    }

    /// Decodes a value in the response to `method`, from MessagePack or JSON. A missing value is null.
    pub(super) fn decode(
        &self,
        method: Method,
        encoded: Option<&Encoded>,
        value_type: &Type,
    ) -> Result<Value, Failure> {
        let decoded = match encoded {
            Some(Encoded { msgpack, .. }) if !msgpack.is_empty() => msgpack::decode(msgpack, value_type),
            Some(Encoded { json, .. }) if !json.is_empty() => serde_json::from_slice(json)
                .map_err(|_| Malformed("invalid JSON".to_owned()))
                .and_then(|json| state_json::decode(&json, value_type)),
            _ => Ok(Value::Null),
        };
        decoded.map_err(|error| self.broken(&self.process.invalid(method, error.0)))
    }

    /// Keeps the warnings and returns the errors.
    pub(super) fn errors(&mut self, diagnostics: &[Diagnostic]) -> Vec<PropertyProblem> {
        let problem = |diagnostic: &Diagnostic| PropertyProblem {
            path: diagnostic.path.as_ref().map_or_else(Path::root, |path| declared_path(self.block, path)),
            message: self.shown(&diagnostic.text()),
        };
        let of_severity = |is_error: bool| -> Vec<PropertyProblem> {
            let chosen = diagnostics.iter().filter(|diagnostic| diagnostic.is_error() == is_error);
            chosen.take(MAX_DIAGNOSTICS).map(problem).collect()
        };
        let errors = of_severity(true);
        let warnings = of_severity(false);
        for warning in warnings {
            let text = Failure::Rejected(vec![warning]).to_string();
            if !self.warnings.contains(&text) {
                self.warnings.push(text);
            }
        }
        errors
    }

    /// Keeps the warnings, and fails if there is any error.
    pub(super) fn check(&mut self, diagnostics: &[Diagnostic]) -> Result<(), Failure> {
        let errors = self.errors(diagnostics);
        if errors.is_empty() { Ok(()) } else { Err(Failure::Rejected(errors)) }
    }
}
