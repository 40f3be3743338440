//! Checks the steps of generators. Only a forma may declare one, and a plan that generates a new value must include
//! every resource that uses it.
//!
//! Planning adds those resources. A saved plan or a review lacks the ones that have been bound since.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_control_core::error::ControlError;
use formwork_core_model::generator::{draws_again, is_generator};
use formwork_core_model::{Row, RowId, WireCode, target_stack};
use std::collections::BTreeSet;

/// Rejects a generator in a template, and a plan that generates a new value but omits a resource that uses it.
pub(super) async fn check(context: &GuardContext<'_>, _: &mut Assessment) -> Result<(), ControlError> {
    let GuardContext { plan, assessor, .. } = *context;
    for step in &plan.steps {
        if !is_generator(&step.type_name) {
            continue;
        }
        if !assessor.conventions.shares_targets(&step.stack) {
            let message = format!("`{}` is a generator, which only a forma can declare.", step.label);
            return Err(ControlError::validation(message));
        }
        let Some(generator) = step.row.existing() else { continue };
        if !draws_again(step) {
            continue;
        }
        // The possible users: the resources of the generator's stack, and those of other stacks that refer to it.
        let mut users = assessor.reader.rows(&step.stack).await?;
        for (referrer, referred) in assessor.reader.inbound(&step.stack).await? {
            if referred == *generator {
                users.extend(assessor.reader.row(&referrer).await?);
            }
        }
        let targets = assessor.reader.rows(&target_stack(&plan.project)).await?;
        // A resource whose target was given up as unreachable is not managed any more, so the plan need not have it.
        let is_reaped = |row: &Row| {
            let name = row.target().map_or("", |name| name.as_str());
            row.is_reaped()
                || targets.iter().any(|target| target.is_reaped() && target.label.as_str() == name)
        };
        let planned: BTreeSet<&RowId> = plan.steps.iter().filter_map(|step| step.row.existing()).collect();
        if users
            .iter()
            .any(|row| row.takes_secret_of(generator) && !planned.contains(&row.id) && !is_reaped(row))
        {
            let message = format!(
                "A resource has been bound to `{}` since this plan was made. Plan again.",
                step.label
            );
            return Err(ControlError::new(WireCode::PlanOutdated, message));
        }
    }
    Ok(())
}
