//! Stacks that a forma declares without resources.
//!
//! If the stack's resources came from the same file, the last of them was removed there, and is deleted like any other.
//! Another file may declare the stack only for its policies, and leaves the resources alone.

use super::FormaStacks;
use super::left_behind::destroy_command;
use super::stacks::NamedStack;
use crate::{ApplyForma, ControlError};
use formwork_core_model::{
    Desired, Diagnostic, DiagnosticCode, ErrorCode, Matching, Mode, Ownership, ProjectId, StackDesired,
    StackKey,
};
use formwork_store_core::HistoryKey;

impl FormaStacks {
    /// Adds the stacks that a reconcile empties to its desired state.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if that is in doubt: another file was applied since, or an earlier release wrote the record.
    pub(super) async fn add_emptied(
        &self,
        request: &ApplyForma,
        stacks: &[NamedStack],
        desired: &mut Desired,
    ) -> Result<(), ControlError> {
        if request.mode != Mode::Reconcile {
            return Ok(());
        }
        let origin = request.origin();
        for declared in &request.forma.stacks {
            let Some(stack) = stacks.iter().find(|stack| stack.label == *declared.label) else { continue };
            let Some(doc) = stack.doc() else { continue };
            if desired.stacks.iter().any(|other| other.id == stack.id) {
                continue;
            }
            let had_resources = origin.has_declared_resources(doc);
            let may_have_had = doc.resources_file.is_none()
                && origin.has_applied(doc)
                && !self.last_changed_only_settings(&desired.project, stack).await?;
            if had_resources && origin.has_applied(doc) {
                let key = StackKey::new(desired.project.clone(), stack.label.as_str());
                let emptied =
                    StackDesired::nothing(stack.id.clone(), key, Ownership::Full, Matching::TypeLabelTarget);
                desired.stacks.push(StackDesired { on_failure: request.on_failure, ..emptied });
            } else if had_resources || may_have_had {
                let message =
                    format!("The stack `{}` is declared without resources, but still has some", stack.label);
                let hint = format!(
                    "to delete them, run `{}`. To keep them, apply this file with `--mode patch`",
                    destroy_command(&stack.label, request.project_id.as_ref())
                );
                let error =
                    Diagnostic::error(DiagnosticCode::BlockedDeletion, declared.path.clone(), message)
                        .refined(ErrorCode::EmptyStack)
                        .at(request.forma.source_map.place(&declared.path))
                        .hint(hint);
                return Err(ControlError::validation("Nothing was changed.").with_diagnostics([error]));
            }
        }
        Ok(())
    }

    /// Whether a stack's last operation planned none of its resources, as that of a file with only policies does.
    async fn last_changed_only_settings(
        &self,
        project: &ProjectId,
        stack: &NamedStack,
    ) -> Result<bool, ControlError> {
        let key = HistoryKey::of_stack(project, &stack.label);
        let Some(last) = self.reader.history(&key, None, 1).await?.pop() else { return Ok(false) };
        let plan = self.reader.plan_outline(&last.operation?.id).await?;
        Ok(plan.is_some_and(|plan| plan.steps.iter().all(|step| step.stack != stack.id)))
    }
}
