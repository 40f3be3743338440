//! Refuses a review that gives a target with secrets a configuration that cannot connect.
//!
//! An approver sees only `(secret)`, and so cannot tell a wrong or empty password from the right one. The configuration
//! is tried at the submission if the submitter may connect with it, and again before the run.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::shared::request::Intent;
use crate::shared::targets::adjustment::only_adjusts;
use formwork_core_model::{
    Action, Digest, InputLeaf, Inputs, Observation, Plan, Row, SecretSlots, Step, Stored, StoredLeaf,
    digests_in,
};
use formwork_engine::Endpoint;
use formwork_services::error::ControlError;

/// The most objects that are read to try a configuration.
const MAX_PROBED: usize = 3;

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, .. } = *context;
    if context.intent != Intent::Review && context.options.review_id.is_none() {
        return Ok(());
    }
    for step in &plan.steps {
        if !step.is_target() || step.action != Action::Update || sets_its_secret(plan, step) {
            continue;
        }
        let Some(target) = step.row_in(&prepared.rows) else {
            continue;
        };
        if target.current.as_ref().is_some_and(|object| digests_in(&object.sent).next().is_some())
            && let Some(endpoint) = planned_endpoint(step, target, &prepared.secrets)
            && (caller.may_connect() || only_adjusts(target, &endpoint.row))
            && let Some(failure) = failure_at(context, &endpoint).await?
        {
            let message = format!(
                "The target `{}` cannot connect with its new settings, so nothing was changed: {}. Check that its \
                 secrets are right and not empty, and submit the plan again.",
                step.label,
                failure.trim_end_matches('.')
            );
            assessment.refuse(RefusalKind::Rejected, ControlError::validation(message).about(step));
        }
    }
    Ok(())
}

/// Whether the plan gives an object one of a target's secrets, which then works only after the run.
fn sets_its_secret(plan: &Plan, target: &Step) -> bool {
    let secrets = secrets_of(target);
    let writes = plan.steps.iter().filter(|step| !step.is_target() && step.action.has_effect());
    writes.flat_map(secrets_of).any(|secret| secrets.contains(&secret))
}

fn secrets_of(step: &Step) -> Vec<Digest> {
    let leaves = step.inputs.iter().flat_map(Inputs::leaves);
    leaves
        .filter_map(|leaf| if let InputLeaf::Secret { digest, .. } = leaf { Some(*digest) } else { None })
        .collect()
}

/// A stored target as a step leaves it; `None` if only the run knows a value, or a secret comes from a resource.
fn planned_endpoint(step: &Step, target: &Row, slots: &SecretSlots) -> Option<Endpoint> {
    let mut row = target.clone();
    let object = row.current.as_mut()?;
    let after = step.after.as_ref()?;
    let mut secrets = SecretSlots::new();
    let sent = step.inputs.as_ref()?.try_map(&mut |path, leaf| {
        let value = match leaf {
            InputLeaf::Secret { slot, digest } => {
                if let Some(secret) = slots.get(slot) {
                    secrets.insert(slot.clone(), secret.clone());
                }
                Some(Stored::Leaf(StoredLeaf::Sealed { slot: slot.clone(), digest: *digest }))
            }
            InputLeaf::Kept(_) => object.sent.at(path),
            _ => after.at(path).ok_or(())?.into_plain().map(Stored::Plain),
        };
        value.map(Some).ok_or(())
    });
    object.sent = sent.ok()??;
    Some(Endpoint { row, secrets })
}

/// Why a target's objects cannot be reached at an endpoint; `None` if they can, or if it has none.
async fn failure_at(context: &GuardContext<'_>, endpoint: &Endpoint) -> Result<Option<String>, ControlError> {
    let GuardContext { plan, caller, assessor, .. } = *context;
    let mut objects = assessor.locator.resources_at(&plan.project, &endpoint.row).await?;
    if objects.is_empty() {
        return Ok(None);
    }
    if let Err(failure) = assessor.locator.scope(&plan.project, endpoint).await {
        return Ok(Some(failure.message));
    }
    // A plugin may know its scope without connecting.
    objects.retain(|row| {
        row.current.is_some()
            && assessor.locator.can_be_read(row)
            && !assessor.services.registry.is_group(&row.type_name)
    });
    objects.truncate(MAX_PROBED);
    let seen = assessor.observer.read_at(caller, &plan.project, &objects, endpoint).await?;
    let all_failed = !seen.is_empty() && seen.iter().all(Observation::is_failed);
    // The objects may be of stacks that the caller may not see, so their errors are not quoted.
    Ok(all_failed.then(|| "its objects cannot be read".to_owned()))
}
