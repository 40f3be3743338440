//! Goes on with a check that has stopped at a value which the editor lacks, such as a secret.

use super::{Check, Finding, Warnings};
use formwork_client::error::LoadError;
use formwork_client::forma::{self, Checked};
use formwork_core_model::{Diagnostic, DiagnosticCode, Severity};
use formwork_forma::variables::holds_for_any_value;
use std::sync::Arc;

impl Check<'_> {
    /// Adds the findings of a check with stand-ins, except those that a stand-in may have caused. Returns whether that
    /// check has covered the whole forma.
    pub(super) fn add_with_stand_ins(&self, failure: &LoadError, findings: &mut Vec<Finding>) -> bool {
        let warnings = Arc::new(Warnings::default());
        let context = self.confined.clone().with_observer(warnings.clone());
        let Some(checked) = forma::check_with_stand_ins(&context, &self.input, failure) else { return false };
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
    matches!(
        error.code,
        DiagnosticCode::InvalidExpression | DiagnosticCode::UnknownReference | DiagnosticCode::DuplicateKey
    )
}
