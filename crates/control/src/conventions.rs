//! Tells the deploy pipeline how the stacks of formae and of formations differ.

use crate::ControlError;
use crate::deploy::StackConventions;
use crate::forma::stacks::stack_ids;
use async_trait::async_trait;
use formwork_forma_model::{is_forma_stack, stack_id};
use formwork_model::{Action, Json, ProjectId, StackId, Step};
use formwork_store_core::Reader;

/// Stacks of formae share the targets of their project and can refer to each other. A formation stands alone.
pub(crate) struct FrontEndConventions;

#[async_trait]
impl StackConventions for FrontEndConventions {
    fn shares_targets(&self, stack: &StackId) -> bool {
        is_forma_stack(stack)
    }

    async fn stacks_sharing_targets(
        &self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<Vec<StackId>, ControlError> {
        stack_ids(reader, project).await
    }

    fn stack_id(&self, project: &ProjectId, name: &str) -> StackId {
        stack_id(project, name)
    }

    /// How a forma wrote its values is left out where the plan shows the values themselves.
    fn shown_metadata(&self, step: &Step, metadata: &Json) -> Option<Json> {
        let mut metadata = metadata.clone();
        if is_forma_stack(&step.stack) && step.action != Action::Record {
            let members = metadata.as_object_mut()?;
            members.shift_remove("Values");
            return (!members.is_empty()).then_some(metadata);
        }
        Some(metadata)
    }
}
