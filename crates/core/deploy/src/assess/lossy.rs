//! Finds the updates that would lose data, and that rely on a property by which the declaration consents to such a
//! loss.
//!
//! A user gave that consent for a plan that they saw. It does not cover what a stack policy finds later, such as a
//! column that was added by hand.

use crate::effects::Clearance;
use crate::stages::Assessor;
use formwork_control_core::error::ControlError;
use formwork_core_model::{Action, Json, Observation, Path, Planned, Row, RowId, Step};
use formwork_engine::ReviewPlan;
use formwork_planner::PlanOutput;
use std::collections::BTreeMap;

impl Assessor {
    /// The rows whose updates may lose data and of which their plugins warn, each with the first warning.
    ///
    /// # Errors
    /// `RATE_LIMITED`.
    pub async fn lossy_updates(
        &self,
        clearance: &Clearance,
        planning: &PlanOutput,
        rows: &[Row],
        observed: &BTreeMap<RowId, Observation>,
    ) -> Result<BTreeMap<RowId, String>, ControlError> {
        let plan = &planning.plan;
        let consents = |step: &&Step| {
            let name = self.catalog.hints().loss_consent(&step.type_name);
            let consent = name.and_then(|name| step.after.as_ref()?.at(&Path::of([name])));
            step.action == Action::Update
                && !matches!(consent, None | Some(Planned::Plain(Json::Null | Json::Bool(false))))
        };
        let steps: Vec<&Step> = plan.steps.iter().filter(consents).collect();
        if steps.is_empty() {
            return Ok(BTreeMap::new());
        }
        let request = ReviewPlan {
            actor: &clearance.actor,
            trace: clearance.trace.as_deref(),
            plan,
            steps: &steps,
            rows,
            observed,
            secrets: &planning.secrets,
        };
        // Ask the plugins for their warnings, within the caller's limit on concurrent calls.
        let reviews =
            self.handler_limits.enter(&clearance.owner)?.read_batch(self.engine.review(request)).await;
        let lossy = steps.iter().filter_map(|step| {
            let warning = reviews.get(&step.id)?.warnings.first()?;
            Some((step.row.existing()?.clone(), warning.clone()))
        });
        Ok(lossy.collect())
    }
}
