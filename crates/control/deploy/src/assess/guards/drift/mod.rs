//! Refuses a plan that would overwrite drift, unless its request allows that.

mod process_state;

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::assess::overwrite::Overwrite;
use crate::observe::drift::DriftFound;
use crate::prepare::consent::OverwriteConsent;
use crate::shared::outdated::outdated;
use crate::shared::request::Intent;
use crate::shared::steps::ResourceKey;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Subject, is_target_stack};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let Some(consent) = &context.prepared.overwrite_consent else { return Ok(()) };
    let overwrites = context.overwrites().await?;
    let causes = process_state::warnings(&context.assessor.services.catalog, context.prepared, &overwrites);
    if !overwrites.is_empty() && !context.options.force {
        let left: Vec<Overwrite> =
            overwrites.iter().filter_map(|overwrite| unforced_part(consent, overwrite)).collect();
        let unforced: Vec<&Overwrite> = left.iter().collect();
        if unforced.is_empty() {
            let noun = if overwrites.len() == 1 { "resource" } else { "resources" };
            let message = format!("This plan overwrites the drift of {} {noun}", overwrites.len());
            let path = Path::of(["Force"]);
            assessment.warn([Diagnostic::warning(ErrorCode::DriftedDiagnostic, path, message)]);
        } else {
            // What looks like drift may be the work of another operation. A run can wait for that one, and plan again.
            if context.intent == Intent::Run {
                check_no_concurrent_operation(context).await?;
            }
            let mut error = context.front_end.drift_error(context, &unforced);
            let drifted: BTreeSet<&ResourceKey> =
                unforced.iter().map(|overwrite| &overwrite.resource).collect();
            let steps = context.plan.steps.iter().filter(|step| drifted.contains(&step.key()));
            error.subjects = steps.map(Subject::from_step).collect();
            for cause in &causes {
                error.message = format!("{} {}.", error.message, cause.message);
            }
            assessment.refuse(RefusalKind::NeedsFlag, error);
        }
    }
    assessment.warn(causes);
    assessment.drift = overwrites.into_iter().map(|overwrite| overwrite.drift).collect();
    Ok(())
}

/// The part of an overwrite that the request does not allow, if there is one.
fn unforced_part(consent: &OverwriteConsent, overwrite: &Overwrite) -> Option<Overwrite> {
    if allows(consent, overwrite) {
        return None;
    }
    let mut left = overwrite.clone();
    if let DriftFound::Changed(changes) = &mut left.drift.found
        && consent.forced_objects.contains_key(&overwrite.resource)
    {
        changes.retain(|change| !consent.forces_object(&overwrite.resource, &change.path));
        if changes.is_empty() {
            return None;
        }
    }
    Some(left)
}

fn allows(consent: &OverwriteConsent, overwrite: &Overwrite) -> bool {
    let is_patched = consent.is_patch && !overwrite.is_undeclared;
    let is_recreated =
        matches!(overwrite.drift.found, DriftFound::Gone) && consent.replaced.contains(&overwrite.resource);
    is_patched || is_recreated || consent.forced.contains(&overwrite.resource)
}

/// Fails if another operation has run since the rows were read.
///
/// # Errors
/// `OPERATION_IN_PROGRESS` if it still runs, `PLAN_OUTDATED` if it has ended.
async fn check_no_concurrent_operation(context: &GuardContext<'_>) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    let planned: BTreeMap<_, _> = prepared.rows.iter().map(|row| (&row.id, row.generation)).collect();
    if let Some(holder) = assessor.locks.blocker(plan, &prepared.rows).await? {
        return Err(assessor.locks.held(caller, &holder).await);
    }
    for stack in plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id)) {
        let rows = assessor.services.reader.rows(&stack.id).await?;
        if rows.iter().any(|row| planned.get(&row.id).is_some_and(|before| *before != row.generation)) {
            return Err(outdated("A stack"));
        }
    }
    Ok(())
}
