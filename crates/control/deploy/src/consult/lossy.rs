//! Finds the updates that would drop a part of an object.
//!
//! A user consents to that for a plan that they see. It does not cover what a stack policy finds later, such as a column that was added by
//! hand, even if that is still empty.

use crate::authorise::AuthorisedCaller;
use crate::consult::ProviderPlanner;
use formwork_core_model::{Action, Observation, Row, RowId, Step};
use formwork_engine::ReviewPlan;
use formwork_planner::PlanOutput;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

impl ProviderPlanner {
    /// The rows whose updates may lose data and of which their plugins warn, each with the first warning.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub async fn lossy_updates(
        &self,
        caller: &AuthorisedCaller,
        planning: &PlanOutput,
        rows: &[Row],
        observed: &BTreeMap<RowId, Observation>,
    ) -> Result<BTreeMap<RowId, String>, ControlError> {
        let plan = &planning.plan;
        let may_lose = |step: &&Step| {
            step.action == Action::Update
                && self.services.catalog.hints().loss_consent(&step.type_name).is_some()
        };
        let steps: Vec<&Step> = plan.steps.iter().filter(may_lose).collect();
        if steps.is_empty() {
            return Ok(BTreeMap::new());
        }
        let request = ReviewPlan {
            actor: &caller.actor,
            trace: caller.trace.as_deref(),
            plan,
            steps: &steps,
            rows,
            observed,
            secrets: &planning.secrets,
        };
        // Ask the plugins for their warnings, within the caller's limit on concurrent calls.
        let reviews = self.handler_limits.enter(&caller.owner)?.read_batch(self.engine.review(request)).await;
        let lossy = steps.iter().filter_map(|step| {
            let warning = reviews.get(&step.id)?.warnings.first()?;
            Some((step.row.existing()?.clone(), warning.clone()))
        });
        Ok(lossy.collect())
    }
}
