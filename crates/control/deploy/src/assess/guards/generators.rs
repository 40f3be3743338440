//! Checks the steps of generators. Only a forma may declare one, and a plan that generates a new value must include
//! every resource that uses it.
//!
//! Planning adds those resources. A saved plan or a review lacks the ones that have been bound since.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::secrets::users::with_users;
use formwork_core_model::generator::{draws_again, is_generator};
use formwork_core_model::{ErrorCode, RowId};
use formwork_services::error::ControlError;
use std::collections::BTreeSet;

/// Rejects a generator in a template, and a plan that generates a new value but omits a resource that uses it.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, assessor, .. } = *context;
    for step in &plan.steps {
        if !is_generator(&step.type_name) {
            continue;
        }
        if !assessor.services.conventions.shares_targets(&step.stack) {
            let message = format!("`{}` is a generator, which only a forma can declare.", step.label);
            assessment.refuse(RefusalKind::Invalid, ControlError::validation(message).about(step));
            continue;
        }
        let Some(generator) = step.row.existing() else { continue };
        if !draws_again(step) {
            continue;
        }
        let users =
            with_users(&assessor.services, &plan.project, BTreeSet::from([generator.clone()])).await?;
        let planned: BTreeSet<&RowId> = plan.steps.iter().filter_map(|step| step.row.existing()).collect();
        if users.keys().any(|row| !planned.contains(row)) {
            let message = format!(
                "A resource has been bound to `{}` since this plan was made. Plan again.",
                step.label
            );
            return Err(ControlError::new(ErrorCode::PlanOutdated, message));
        }
    }
    Ok(())
}
