//! Reads the groups whose rows may not list all of their objects, before the guards judge their deletion.

use super::Assessor;
use crate::authorise::AuthorisedCaller;
use crate::prepare::PreparedPlan;
use formwork_core_model::{Action, Certainty, Row, Step};
use formwork_services::error::ControlError;

impl Assessor {
    /// Reads the groups that the plan deletes after an unsuccessful run, so that the guards see all of their objects.
    pub(crate) async fn observe_unsettled(
        &self,
        caller: &AuthorisedCaller,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        let unsettled = unsettled(prepared);
        if unsettled.is_empty() {
            return Ok(());
        }
        // Authorise the plan here, because this read comes before the guard that normally does so.
        caller.authorise_plan(&prepared.plan, &prepared.rows).await?;
        let seen = self.observer.observe(caller, &prepared.plan.project, &unsettled, &prepared.rows).await?;
        prepared.observed.extend(seen);
        Ok(())
    }
}

/// The state records of the groups that a plan deletes without having read them, although their last runs did not
/// succeed. Those records do not list the objects of such runs.
fn unsettled(prepared: &PreparedPlan) -> Vec<Row> {
    let deletes = |step: &&Step| {
        prepared.plan.is_group(&step.type_name) && matches!(step.action, Action::Delete { .. })
    };
    let is_unread = |step: &&Step| step.row.existing().is_some_and(|id| !prepared.observed.contains_key(id));
    let unread = prepared.plan.steps.iter().filter(deletes).filter(is_unread);
    let is_unsettled = |row: &&Row| {
        row.current
            .as_ref()
            .is_some_and(|object| object.certainty != Certainty::Certain || row.intent.is_some())
    };
    unread.filter_map(|step| step.row_in(&prepared.rows)).filter(is_unsettled).cloned().collect()
}
