//! Completes the hooks in the plan of a destroy. That plan is made without reading any object, and from only the rows
//! of the resources that it deletes.

use crate::authorise::AuthorisedCaller;
use crate::prepare::{PreparedPlan, Preparer};
use formwork_core_model::Row;
use formwork_services::error::ControlError;
use std::sync::Arc;

impl Preparer {
    /// Reads the resources that run hooks, whose last write may have failed, and finds the hooks again. `stacks` has
    /// the rows of the project.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RATE_LIMITED`.
    pub async fn complete_hooks(
        &self,
        caller: &AuthorisedCaller,
        prepared: &mut PreparedPlan,
        stacks: &[(String, Vec<Row>)],
    ) -> Result<(), ControlError> {
        let mut with_hooks = Vec::new();
        for step in prepared.plan.steps.iter().filter(|step| step.hooks.is_some()) {
            with_hooks.extend(step.row_in(&prepared.rows).cloned());
        }
        if with_hooks.is_empty() {
            return Ok(());
        }
        // Authorise the plan here, because this read comes before the guard that normally does so.
        caller.authorise_plan(&prepared.plan, &prepared.rows).await?;
        let observed =
            self.observer.observe(caller, &prepared.plan.project, &with_hooks, &prepared.rows).await?;
        let rows: Vec<Row> = stacks.iter().flat_map(|(_, rows)| rows).cloned().collect();
        formwork_planner::name_hooks_again(
            Arc::make_mut(&mut prepared.plan),
            &*self.services.catalog,
            &rows,
            &observed,
        );
        prepared.hash = prepared.plan.hash();
        Ok(())
    }
}
