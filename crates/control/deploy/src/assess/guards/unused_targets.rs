//! Warns of a target that cannot be reached, if the plan creates its first resources.
//!
//! Such a plan has nothing to read, and so would not notice. It is no refusal, since the server may exist by the time
//! of the apply.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::locate::places::PlaceFinding;
use crate::locate::scopes::declared_target;
use crate::shared::request::{Intent, Refresh};
use crate::shared::targets::is_target_named;
use formwork_core_model::{Action, Diagnostic, ErrorCode, Plan, Step};
use formwork_engine::Endpoint;
use formwork_services::error::ControlError;
use futures_util::future::join_all;
use std::collections::BTreeMap;

/// Probes the unused targets at which the plan creates objects, concurrently, and warns of each that fails.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, caller, assessor, .. } = *context;
    // A run finds out at its first call.
    if context.intent == Intent::Run || context.options.refresh == Refresh::None || !caller.may_connect() {
        return Ok(());
    }
    let mut first_creates: BTreeMap<&str, &Step> = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| is_unchecked_create(plan, step)) {
        first_creates.entry(step.target.name.as_str()).or_insert(step);
    }
    let mut probes = Vec::new();
    for (name, step) in first_creates {
        if !matches!(assessment.facts.places.found.get(name), Some(PlaceFinding::Unverified(_)))
            && let Some(endpoint) = unused_target(context, name)
            && assessor.host.may_reach(caller, &endpoint.row)
        {
            probes.push(async move {
                let failure = assessor.locator.scope(&plan.project, &endpoint).await.err()?;
                Some(warning(step, &failure.message))
            });
        }
    }
    for warning in join_all(probes).await.into_iter().flatten() {
        assessment.warn_before_start(warning);
    }
    Ok(())
}

/// Whether a step creates an object at a target without waiting for another object, which might be the target's server.
/// A plugin that plans or has dry runs has been asked about the step already.
fn is_unchecked_create(plan: &Plan, step: &Step) -> bool {
    let is_asked = |step: &Step| {
        plan.types
            .get(&step.type_name)
            .is_some_and(|pinned| pinned.abilities.plans || pinned.abilities.dry_runs)
    };
    step.action == Action::Create
        && !step.target.name.as_str().is_empty()
        && !is_asked(step)
        && !waits_for_object(plan, step)
}

/// Whether a step directly waits for a change of something other than a target.
fn waits_for_object(plan: &Plan, step: &Step) -> bool {
    let mut earlier = step.after_steps.iter().filter_map(|id| plan.step(*id));
    earlier.any(|earlier| earlier.action.has_effect() && !earlier.is_target())
}

/// A target as the plan will call it, unless the plan has an object there or its configuration is not known yet.
fn unused_target(context: &GuardContext<'_>, name: &str) -> Option<Endpoint> {
    let GuardContext { plan, prepared, caller, .. } = *context;
    let mut objects = prepared.rows.iter().filter_map(|row| row.current.as_ref());
    if objects.any(|object| object.target.name.as_str() == name) {
        return None;
    }
    let configures_it = |step: &&Step| step.configures_target() && step.label.as_str() == name;
    if let Some(step) = plan.steps.iter().find(configures_it) {
        return if waits_for_object(plan, step) { None } else { declared_target(step, &prepared.secrets) };
    }
    let stored = prepared.rows.iter().find(|row| is_target_named(row, name))?;
    caller.may_probe(stored).then(|| stored.clone().into())
}

fn warning(step: &Step, reason: &str) -> Diagnostic {
    let label = step.label.as_str();
    let target = step.target.name.as_str();
    let message =
        format!("The target `{target}` cannot be reached, so creating `{label}` may fail: {reason}");
    Diagnostic::step_warning(step, ErrorCode::CheckFailed, message)
        .hint("check the target's settings, or make it reachable before you apply")
}
