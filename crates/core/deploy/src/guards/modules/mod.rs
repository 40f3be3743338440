//! Checks the objects inside [groups](formwork_core_model::group), such as Terraform modules:
//!
//! - `protect` and `retain` cover them;
//! - no object is deleted through one resource while another one has it or creates it;
//! - no object that a killed run left behind is created again.
//!
//! A group deletes its objects by itself, so the engine cannot look for their other owners before each delete.

mod objects;
mod owners;
mod safeguards;
mod unsaved;

pub use safeguards::{check_declared_protection, prevents_destroy};
pub use unsaved::ModuleDecisions;

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::assess::prepared::PreparedPlan;
use crate::effects::Clearance;
use crate::stages::Assessor;
use formwork_core_model::{Action, Certainty, Diagnostics, Row, RowRef, Step};
use formwork_services::error::ControlError;

/// Checks the safeguards of groups, and the objects that a group shares with another resource.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let mut found = Diagnostics::default();
    found.extend(safeguards::violations(context.prepared));
    found.extend(context.assessor.shared_with_groups(context.clearance, context.prepared).await?);
    assessment.report(&found);
    Ok(())
}

impl Assessor {
    /// Reads the groups that the plan deletes after an unsuccessful run, so that these checks see all of their objects.
    pub(crate) async fn observe_unsettled(
        &self,
        clearance: &Clearance,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        let unsettled = unsettled(prepared);
        if unsettled.is_empty() {
            return Ok(());
        }
        // Authorise the plan here, because this read comes before the guard that normally does so.
        clearance.authorise_plan(&prepared.plan, &prepared.rows).await?;
        let seen =
            self.observer.observe(clearance, &prepared.plan.project, &unsettled, &prepared.rows).await?;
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
    let rows = prepared.plan.steps.iter().filter(deletes).filter_map(|step| match &step.row {
        RowRef::Existing(id) if !prepared.observed.contains_key(id) => {
            prepared.rows.iter().find(|row| row.id == *id)
        }
        _ => None,
    });
    let is_unsettled = |row: &&Row| {
        row.current
            .as_ref()
            .is_some_and(|object| object.certainty != Certainty::Certain || row.intent.is_some())
    };
    rows.filter(is_unsettled).cloned().collect()
}
