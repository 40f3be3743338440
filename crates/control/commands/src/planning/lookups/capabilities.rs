//! The lookup with which a source, such as a chart, learns what its target offers.
//!
//! No forma asks for it, so its failure stops no command: the target may not exist yet. The source then guesses, and a plan
//! that would lose one of its objects by that is rejected.
//!
//! A source is a part of a forma that the client expands into resources.

use super::{DataLookups, LookUp};
use formwork_core_model::{Action, Diagnostic, ErrorCode, Path, Plan, ProjectId, Row, Step};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::shared::steps::stack_name;
use formwork_forma_model::{Annotations, Forma, Lookup};
use formwork_services::error::ControlError;
use serde_json::json;

impl DataLookups {
    /// Reads a target's capabilities, or another data source for sources. If that fails, the values have the reason.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if the request is malformed, or no plugin has the type.
    pub async fn read_capabilities(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        request: &LookUp,
    ) -> Result<Lookup, ControlError> {
        let asked = self.data_question(project, request)?.asked;
        self.check_data_source(&asked)?;
        let values = match Box::pin(self.read_data(caller, project, request)).await {
            Ok(answer) => answer.values,
            Err(error) => {
                let reason = error.diagnostics.first().map_or(&error.message, |first| &first.message);
                json!({ Lookup::FAILURE: reason })
            }
        };
        // Without references, a plan may change the resources that lead to the target, such as its credentials.
        Ok(Lookup { values, references: Vec::new(), ..asked })
    }
}

/// Rejects a plan that deletes or replaces an object of a source which had to guess what its target offers.
///
/// # Errors
/// `VALIDATION_FAILED`.
pub(crate) fn check_no_loss_by_guess(forma: &Forma, plan: &Plan, rows: &[Row]) -> Result<(), ControlError> {
    for lookup in forma.lookups.iter().filter(|lookup| lookup.values.get(Lookup::GUESSING_SOURCES).is_some())
    {
        let target = lookup.target.as_deref().unwrap_or_default();
        let is_replaced =
            |step: &Step| step.is_target() && step.action == Action::Replace && step.label.as_str() == target;
        // Replacing the target loses its objects in any case, so the guess is not the cause.
        if plan.steps.iter().any(is_replaced) {
            continue;
        }
        let losing = plan.steps.iter().filter(|step| {
            step.target.name.as_str() == target
                && matches!(step.action, Action::Delete { .. } | Action::Replace)
        });
        for step in losing {
            // Another file may have a source of the same label.
            if !forma.lookups_of(stack_name(plan, &step.stack)).contains(lookup) {
                continue;
            }
            let row = rows.iter().find(|row| {
                row.stack == step.stack && row.label == step.label && row.type_name == step.type_name
            });
            let source = row.and_then(|row| Annotations::of_row(row).group);
            if let Some(source) = source.filter(|source| lookup.is_guessed_by(source)) {
                let message = format!(
                    "The plan would delete `{}`, but its source `{source}` had to guess what the target `{target}` offers",
                    step.label
                );
                let error = Diagnostic::error(ErrorCode::EvaluationFailed, Path::root(), message)
                    .refined(ErrorCode::LookupFailed)
                    .hint("remove the cause that the source's warning names, or apply other resources with `--only`");
                return Err(ControlError::validation("Nothing was changed.").with_diagnostics([error]));
            }
        }
    }
    Ok(())
}

/// Rejects a plan that deletes an object which a source omits only because it already exists.
///
/// The client recognises a source's own objects by the names of their stack and target. So it mistakes an object that has
/// moved, or that it may not list, for one that belongs to something else.
///
/// # Errors
/// `VALIDATION_FAILED`.
pub(crate) fn check_no_loss_by_sight(forma: &Forma, plan: &Plan, rows: &[Row]) -> Result<(), ControlError> {
    for lookup in forma.lookups.iter().filter(|lookup| lookup.is_of_capabilities()) {
        let Some(relied_on) = lookup.values.get(Lookup::RELIED_ON) else { continue };
        for step in plan.steps.iter().filter(|step| step.action == Action::Delete { replacing: false }) {
            let Some(ids) = relied_on.get(step.type_name.as_str()) else { continue };
            let Some(row) = rows.iter().find(|row| step.row.existing() == Some(&row.id)) else { continue };
            let Some(object) = &row.current else { continue };
            let Some(source) = ids[object.native_id.as_str()].as_str() else { continue };
            let target = object.target.name.as_str();
            // A target that the forma has stopped using may be the source's under its earlier label.
            let is_elsewhere = lookup.target.as_deref() != Some(target)
                && Annotations::of_row(row).group.as_deref() != Some(source)
                && forma.resources.iter().any(|resource| resource.target.as_str() == target);
            if !is_elsewhere {
                let message = format!(
                    "The plan would delete `{}`, which the source `{source}` leaves out only because it exists",
                    step.label
                );
                let error = Diagnostic::error(ErrorCode::EvaluationFailed, Path::root(), message)
                    .refined(ErrorCode::LookupFailed)
                    .hint(
                        "first move it to the source's stack with `formwork state mv`, and allow the caller \
                         `stacks:ListStacks` on that stack. To leave it unmanaged, run `formwork state rm LABEL`",
                    );
                return Err(ControlError::validation("Nothing was changed.").with_diagnostics([error]));
            }
        }
    }
    Ok(())
}
