//! Goes on with a check that has stopped at a value which the editor lacks, such as a secret.

use super::{Check, Finding, Warnings};
use formwork_client::error::LoadError;
use formwork_client::forma::{self, Checked};
use formwork_core_model::{Diagnostic, Severity};
use formwork_forma::variables::holds_for_any_value;
use std::sync::Arc;

impl Check<'_> {
    /// Adds the findings of a check with stand-ins, except those that a stand-in may have caused. Returns whether that
    /// check has covered the whole forma.
    pub(super) fn add_with_stand_ins(&self, failure: &LoadError, findings: &mut Vec<Finding>) -> bool {
        let warnings = Arc::new(Warnings::default());
        let context = self.confined.clone().with_observer(warnings.clone());
        let (found, map, is_whole) = match forma::check_with_stand_ins(&context, &self.input, failure) {
            Some(Ok(Checked { evaluated: Some(evaluated), .. })) => {
                let errors = self.errors_without_state(&evaluated.forma);
                let is_whole = errors.is_some();
                ([warnings.take(), errors.unwrap_or_default()].concat(), evaluated.drawn, is_whole)
            }
            Some(Err(LoadError::Invalid { diagnostics, map })) => {
                (diagnostics.iter().cloned().collect(), Arc::new(*map), false)
            }
            _ => return false,
        };
        let (certain, doubtful): (Vec<Diagnostic>, Vec<Diagnostic>) =
            found.into_iter().partition(|diagnostic| holds_for_any_value(diagnostic, &map));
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
