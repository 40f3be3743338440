//! Leaves the resources out of a policy's plan that only a user can return to their declarations.

use super::{FormaPlanInput, FormaPlanner};
use formwork_core_model::{Desired, Diagnostic, ErrorCode, RowId};
use formwork_deploy::authorise::Clearance;
use formwork_planner::PlanOutput;
use formwork_services::error::ControlError;
use std::collections::BTreeMap;

impl FormaPlanner {
    /// Plans without the resources that lack a secret, and then without those whose update may lose data.
    pub(super) async fn plan_restorable(
        &self,
        clearance: &Clearance,
        input: &mut FormaPlanInput,
    ) -> Result<PlanOutput, ControlError> {
        let output = match self.consulted_plan(clearance, input).await {
            Err(error) if leave_out_lost(&mut input.desired, &error) => {
                self.consulted_plan(clearance, input).await
            }
            planned => planned,
        }?;
        let lossy =
            self.pipeline.consultant.lossy_updates(clearance, &output, &input.rows, &input.observed).await?;
        if lossy.is_empty() {
            return Ok(output);
        }
        leave_out_lossy(&mut input.desired, &lossy);
        self.consulted_plan(clearance, input).await
    }
}

/// Removes the resources that need an unavailable secret, so that they do not keep the others from being restored.
/// Returns whether there were any.
fn leave_out_lost(desired: &mut Desired, error: &ControlError) -> bool {
    let lost: Vec<&Diagnostic> = error
        .diagnostics
        .iter()
        .filter(|diagnostic| diagnostic.code == ErrorCode::SecretUnavailableDiagnostic)
        .collect();
    for diagnostic in &lost {
        tracing::warn!(
            reason = diagnostic.message,
            "skipping a resource that only applying its forma can restore"
        );
    }
    for stack in &mut desired.stacks {
        stack
            .resources
            .retain(|resource| lost.iter().all(|diagnostic| !resource.path.contains(&diagnostic.path)));
    }
    !lost.is_empty()
}

/// Removes the resources that cannot be restored without a loss of data. Their drift stays for a user to see.
fn leave_out_lossy(desired: &mut Desired, lossy: &BTreeMap<RowId, String>) {
    for stack in &mut desired.stacks {
        stack.resources.retain(|resource| {
            let reason = resource.handling.follows.as_ref().and_then(|row| lossy.get(row));
            if let Some(reason) = reason {
                tracing::warn!(label = %resource.label, reason, "skipping a resource whose update may lose data");
            }
            reason.is_none()
        });
    }
}
