//! Reads the content of unmanaged objects for which discovery stores none, if they cannot be declared without it.

use super::{ExtractInput, Extractor};
use formwork_core_model::{Observation, PluginHints, ProjectId, RowId, target_stack};
use formwork_deploy::authorise::{Effects, Purpose};
use formwork_deploy::shared::provisional_rows::provisional_row;
use formwork_forma_model::extract::{FoundResource, Loss, from_stored};
use formwork_identity::Principal;
use formwork_services::error::ControlError;

const NOT_ALLOWED: &str =
    "discovery stores none of its content, and reading it needs the right to apply at its target";
const NOT_RETURNED: &str = "its content is secret or too large to declare";

impl Extractor {
    /// Completes those files, if the caller may apply at their targets. Any other is reported and left out, so that the
    /// extracted code applies.
    pub(super) async fn read_withheld_files(
        &self,
        principal: &Principal,
        project: &ProjectId,
        input: &mut ExtractInput,
    ) -> Result<(), ControlError> {
        let lacks_content =
            |resource: &FoundResource| lacks_required_content(resource, self.services.catalog.hints());
        if !input.resources.iter().any(lacks_content) {
            return Ok(());
        }
        let caller = &self
            .pipeline
            .authoriser
            .authorise(principal, project, Purpose::Apply, Effects::default())
            .await?;
        let closed = caller.closed_targets(Purpose::Apply).await?;
        let stack = target_stack(project);
        let id = |position: usize| RowId::from(position.to_string());
        let mut effects = Effects::default();
        let mut probes = Vec::new();
        for (position, file) in input.resources.iter().enumerate() {
            let Some(native_id) = &file.native_id else { continue };
            if lacks_content(file) && !closed.contains(file.target.as_str()) {
                effects.add_use(file.target.as_str());
                probes.push(provisional_row(
                    id(position),
                    &stack,
                    &file.type_name,
                    &file.label,
                    &file.target,
                    native_id.clone(),
                ));
            }
        }
        caller.authorise(effects).await?;
        let mut seen = self
            .pipeline
            .observer
            .observe(caller, project, &probes, &self.services.reader.rows(&stack).await?)
            .await?;

        for (position, mut file) in std::mem::take(&mut input.resources).into_iter().enumerate() {
            // The reason is reported only if the content is still missing after the read.
            let (loss, reason) = match seen.remove(&id(position)) {
                None => (Loss::LeftOut, NOT_ALLOWED.to_owned()),
                Some(Observation::Gone { .. }) => (Loss::Gone, "it no longer exists".to_owned()),
                Some(Observation::Failed { message, .. }) => (Loss::Unreadable, message),
                Some(Observation::Present { properties, .. }) => {
                    file.properties = from_stored(&properties);
                    (Loss::LeftOut, NOT_RETURNED.to_owned())
                }
            };
            if lacks_content(&file) {
                input.reports.push(file.report(String::new(), loss, reason));
            } else {
                input.resources.push(file);
            }
        }
        Ok(())
    }
}

/// Whether an unmanaged resource has none of the properties that can hold its required content.
fn lacks_required_content(resource: &FoundResource, hints: &PluginHints) -> bool {
    let mut required = hints.contents(&resource.type_name).iter().filter(|content| content.required);
    resource.stack.is_none()
        && required
            .any(|content| content.property_paths().iter().all(|path| resource.properties.at(path).is_none()))
}
