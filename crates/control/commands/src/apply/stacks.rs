//! An apply's work on the records of stacks: TTLs that have run out, and the files that they were applied from.

use super::ApplyForma;
use super::phases::ApplyPlanner;
use crate::records::stacks::expiry::end;
use crate::records::stacks::policies::{effective, named_policies, rewrite};
use crate::records::stacks::settings::SettingChange;
use crate::records::stacks::{NamedStack, inputs_digest, stacks_labelled};
use formwork_core_model::{Diagnostic, ErrorCode, Mode, Path, ProjectId};
use formwork_forma_model::Forma;
use formwork_services::error::ControlError;
use formwork_store_core::ObjectChange;

impl ApplyPlanner {
    /// The changes that record the file of a reconcile on the stacks that were last applied from another one, and that end
    /// the protection of their rollbacks.
    pub(crate) async fn file_changes(
        &self,
        project: &ProjectId,
        request: &ApplyForma,
        warnings: &[Diagnostic],
    ) -> Result<Vec<ObjectChange>, ControlError> {
        let forma = &request.forma;
        let is_whole = forma.selection.only.is_empty() && !forma.leaves_out();
        let is_warned =
            warnings.iter().any(|warning| warning.precise_code == Some(ErrorCode::StackAppliedElsewhere));
        let mut changes = Vec::new();
        if request.mode != Mode::Reconcile || !is_whole {
            return Ok(changes);
        }
        let labels = forma.resources.iter().map(|resource| resource.stack.to_string()).collect();
        for stack in stacks_labelled(&self.services, project, &labels).await? {
            let origin = request.origin_of(&stack.label);
            let Some(mut record) = stack.record else { continue };
            let is_other_file = is_warned && origin.is_other_file(&record.doc);
            if is_other_file {
                record.doc.source_file.clone_from(&origin.file);
                record.doc.resources_file.clone_from(&origin.file);
                record.doc.source_inputs = inputs_digest(&self.services, forma.inputs_of(&stack.label));
            }
            if is_other_file || !record.doc.rolled_back.is_empty() {
                record.doc.rolled_back.clear();
                changes.push(rewrite(&*self.services.reader, project, &record).await?);
            }
        }
        Ok(changes)
    }

    /// A warning for each stack that gets a TTL which has already run out.
    pub(crate) async fn overdue_stacks(
        &self,
        project: &ProjectId,
        forma: &Forma,
        stacks: &[NamedStack],
        settings: &[SettingChange],
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let changes: Vec<_> = settings.iter().filter(|change| change.kind == "policy").collect();
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        let mut shared = named_policies(&self.services, project).await?;
        shared.extend(forma.policies.iter().map(|policy| (policy.label.to_string(), policy.config.clone())));
        let now = self.services.clock.now();
        let overdue = changes.into_iter().filter_map(|change| {
            let stack = stacks.iter().find(|stack| Some(&stack.label) == change.stack.as_ref())?;
            let created_at = stack.created_at().unwrap_or(now);
            let policies = effective(std::slice::from_ref(change.after.as_ref()?), &shared);
            end(&policies, created_at).filter(|end| end.at <= now)?;
            let message = format!(
                "The TTL of stack `{}` has already run out, so an agent will destroy the stack as soon as this is applied",
                stack.label
            );
            let warning = Diagnostic::warning(ErrorCode::InvalidValue, Path::of(["Stacks"]), message)
                .refined(ErrorCode::TtlExpired);
            Some(warning.at(change.place.clone()).hint("a TTL counts from the stack's creation: set a longer one"))
        });
        Ok(overdue.collect())
    }
}
