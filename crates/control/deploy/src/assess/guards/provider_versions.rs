//! Checks that the versions of a plan's providers are installed, and that none is older than the one that wrote its
//! state.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use formwork_services::error::ControlError;

pub(super) async fn check(context: &GuardContext<'_>, _: &mut Assessment) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, assessor, .. } = *context;
    assessor.versions.check_plan(plan, &prepared.rows, prepared.state_edit.is_some()).await
}
