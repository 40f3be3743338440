//! Checks that each target with resources still leads to the cluster, server or account where they were created.
//!
//! The same configuration can lead somewhere else, as a kubeconfig's current context or `AWS_PROFILE` can. An object
//! of the same name there is another object. [`crate::locate::places`] gathers the facts.
//!
//! A target that cannot be reached does not stop the steps at other targets. The engine checks it again, and sends no
//! call there until it has an answer.

use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::locate::places::{PlaceFinding, Places};
use crate::locate::redirected::{check_none_redirected, reject};
use crate::shared::targets::is_target_named;
use formwork_core_model::{Action, Diagnostic, ErrorCode, Path, Plan, Row};
use formwork_engine::Misplaced;
use formwork_plugin::Scope;
use formwork_rules::Law;
use formwork_services::error::ControlError;

/// Finds where the plan's targets lead, and warns of each that is taken over.
///
/// # Errors
/// A target leads elsewhere, or the plan forgets a resource at one that cannot be verified; `FORBIDDEN` if the caller
/// may not take a target over.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, options, .. } = *context;
    // A state edit needs no target.
    if prepared.state_edit.is_some() || !Law::Place.is_enforced() {
        return Ok(());
    }
    let mut places = prepared.known_places.clone();
    context.assessor.locator.complete_places(plan, &prepared.rows, options.take_over, &mut places).await?;
    check_none_redirected(&places)?;
    if !options.take_over {
        reject(unverified_forgets(&places, plan, &prepared.rows))?;
    }
    context.caller.authorise_places(plan, &places.moved()).await?;
    assessment.warn(taken_over(&places));
    assessment.facts.places = places;
    Ok(())
}

/// An error for each target that could not be verified and at which the plan forgets a resource. Such a step makes no
/// call, so the engine would not check it.
fn unverified_forgets(places: &Places, plan: &Plan, rows: &[Row]) -> Vec<Diagnostic> {
    let errors = places.found.iter().filter_map(|(name, finding)| {
        let PlaceFinding::Unverified(failure) = finding else { return None };
        if rows.iter().any(|row| is_target_named(row, name) && row.is_reaped()) {
            return None;
        }
        let step = plan
            .steps
            .iter()
            .find(|step| step.action == Action::Forget && step.target.name.as_str() == name)?;
        let message = format!(
            "Cannot forget `{}` without checking where the target `{name}` leads: {}",
            step.label, failure.message
        );
        let error = Diagnostic::error(ErrorCode::UnreadableResource, Path::root(), message)
            .hint("make the target reachable. If it is gone for good, use `state rm`, or pass `--take-over`");
        Some(error.refined(ErrorCode::CheckFailed))
    });
    errors.collect()
}

/// A warning for each target whose new place `--take-over` accepts.
fn taken_over(places: &Places) -> impl Iterator<Item = Diagnostic> {
    places.takeovers().map(|(name, [_, to])| {
        let now = Scope::new(to.unwrap_or_default().to_owned());
        let message = format!("The target `{name}` {}", Misplaced::words(&now));
        let warning = Diagnostic::warning(ErrorCode::AmbiguousName, Path::root(), message)
            .hint("`--take-over` accepts this for every stack of this environment");
        warning.refined(ErrorCode::WrongCluster)
    })
}
