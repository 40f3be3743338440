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

pub(super) use owners::deletes_or_changes_group;
pub use safeguards::{check_declared_protection, prevents_destroy};
pub use unsaved::ModuleDecisions;

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_core_model::Diagnostics;
use formwork_services::error::ControlError;

/// Checks the safeguards of groups, and the objects that a group shares with another resource.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let mut found = Diagnostics::default();
    found.extend(safeguards::violations(context.prepared));
    if deletes_or_changes_group(context.plan) {
        found.extend(context.assessor.compare_with_groups(context.caller, context.prepared).await?);
    }
    assessment.report(&found);
    Ok(())
}
