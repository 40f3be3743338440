//! Goes on with a check that has stopped at a value which the editor lacks, such as a secret.

use super::{Check, Finding, Warnings};
use formwork_client::error::LoadError;
use formwork_client::forma::{self, Checked};
use formwork_core_model::{Diagnostic, ErrorCode, Severity};
use formwork_forma::variables::holds_for_any_value;
use gen_lsp_types::DiagnosticSeverity;
use std::sync::Arc;

/// The hint in place of an error that a variable's value may cure.
const MAY_NEED_VALUE: &str = "This may need a variable that has no value here\n\
    hint: the editor tries a stand-in. You can name a file with the value in the setting `varFiles`";

impl Check<'_> {
    /// Adds the findings of a check with dummy values, except those that a dummy value may have caused. Returns whether that
    /// check has covered the whole forma.
    pub(super) fn add_with_dummy_values(&self, failure: &LoadError, findings: &mut Vec<Finding>) -> bool {
        let warnings = Arc::new(Warnings::default());
        let context = self.confined.clone().with_observer(warnings.clone());
        let Some(checked) = forma::check_with_dummy_values(&context, &self.input, failure) else {
            return false;
        };
        for error in checked.curable.iter().map(|error| self.places.finding(error)) {
            let is_same = |known: &Finding| {
                known.path == error.path && known.range == error.range && known.message == error.message
            };
            findings.retain(|known| !is_same(known));
            let message = format!(
                "{MAY_NEED_VALUE}\nwithout a value: {}",
                error.message.lines().next().unwrap_or_default()
            );
            findings.push(Finding {
                severity: DiagnosticSeverity::Hint,
                message,
                fixes: Vec::new(),
                ..error
            });
        }
        // The errors of a valid evaluation come from the empty server, which lacks the resources of other stacks.
        let knows_labels = checked.lacks_only_secrets && checked.result.is_err();
        let (found, map, is_whole) = match checked.result {
            Ok(Checked { evaluated: Some(evaluated), .. }) => {
                let errors = self.errors_without_state(&evaluated.forma);
                let is_whole = errors.is_some();
                ([warnings.take(), errors.unwrap_or_default()].concat(), evaluated.drawn, is_whole)
            }
            Err(LoadError::Invalid { diagnostics, map }) => {
                (diagnostics.iter().cloned().collect(), Arc::new(*map), false)
            }
            _ => return false,
        };
        let (certain, doubtful): (Vec<Diagnostic>, Vec<Diagnostic>) =
            found.into_iter().partition(|diagnostic| {
                holds_for_any_value(diagnostic, &map) || (knows_labels && is_about_labels(diagnostic))
            });
        for finding in certain.iter().map(|diagnostic| self.places.finding(diagnostic)) {
            let is_known = |known: &Finding| {
                known.path == finding.path
                    && known.range == finding.range
                    && known.severity == finding.severity
            };
            if !findings.iter().any(is_known) {
                findings.push(finding);
            }
        }
        is_whole && doubtful.iter().all(|diagnostic| diagnostic.severity != Severity::Error)
    }
}

/// Whether an error is about a resource that is missing or is declared twice.
fn is_about_labels(error: &Diagnostic) -> bool {
    matches!(error.code, ErrorCode::InvalidExpression | ErrorCode::UnknownReference | ErrorCode::DuplicateKey)
}
