//! Refuses the direct writes that would change an object of a stack or formation which requires approval.

use super::Resources;
use formwork_core_model::{Json, ProjectId};
use formwork_deploy::approval::RefusedChange;
use formwork_identity::Principal;
use formwork_platform::shown_properties;
use formwork_services::error::ControlError;
use formwork_store_core::StoredObject;
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;

impl Resources {
    /// Refuses a write if one of the ids that it names is that of a guarded stack or formation, or of one of its objects.
    /// The refusal is audited with `action`.
    ///
    /// # Errors
    /// `APPROVAL_REQUIRED`, or `FORBIDDEN` if the caller lacks the action too.
    pub fn check_no_approval_needed<'a>(
        &'a self,
        principal: &'a Principal,
        action: &'a str,
        ids: &'a [String],
    ) -> BoxFuture<'a, Result<(), ControlError>> {
        Box::pin(async move {
            for id in ids {
                let Some(object) = self.services.reader.object(id).await? else { continue };
                // Skip an object that no guarded stack has.
                if self.pipeline.approvals.guardian_of(principal, &object).await?.is_none() {
                    continue;
                }
                // An approval would not help a caller who lacks the permission.
                if let Ok(access) = self.access(&object.type_name.as_str().into()) {
                    let request = access.taking(principal, action.to_owned(), &object);
                    self.authoriser.permit(principal, &request, id).await.map(drop)?;
                }
                self.pipeline.approvals.check_object(principal, action, &object).await?;
            }
            Ok(())
        })
    }

    /// Refuses the delete of a guarded object, and one that would take such an object along or detach it.
    pub(super) async fn check_deletion_needs_no_approval(
        &self,
        principal: &Principal,
        action: &str,
        object: &StoredObject,
        force: bool,
    ) -> Result<(), ControlError> {
        let approvals = &self.pipeline.approvals;
        approvals.check_object(principal, action, object).await?;
        let Some(project) = &object.project else { return Ok(()) };
        let stacks = approvals.reached_by_deletion(project, &[object.id.as_str().into()], force).await?;
        let subjects = vec![object.id.as_str()];
        approvals.refuse_write(principal, RefusedChange { project, action, stacks: &stacks, subjects }).await
    }

    /// Refuses prices for a model that has a guarded one. They would overwrite it, or take its place.
    pub(super) async fn check_prices_need_no_approval(
        &self,
        principal: &Principal,
        action: &str,
        project: &ProjectId,
        prices: &[Json],
    ) -> Result<(), ControlError> {
        let approvals = &self.pipeline.approvals;
        let mut stacks = BTreeSet::new();
        for (id, stack) in approvals.guarded_objects(project).await? {
            let object =
                self.services.reader.object(&id).await?.filter(|object| object.type_name == "project_price");
            let Some(guarded) = object.as_ref().map(shown_properties) else { continue };
            if prices.iter().any(|price| ["provider", "model"].iter().all(|key| price[*key] == guarded[*key]))
            {
                stacks.insert(stack);
            }
        }
        let subjects = vec![project.as_str()];
        approvals.refuse_write(principal, RefusedChange { project, action, stacks: &stacks, subjects }).await
    }
}
