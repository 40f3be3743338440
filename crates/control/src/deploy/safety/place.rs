//! The right place: a target that has resources still leads to the cluster, server or account where they were created.
//!
//! The same configuration can lead somewhere else, as a kubeconfig's current context or `AWS_PROFILE` can. An object
//! of the same name there is another object. `deploy/places.rs` gathers the facts.
//!
//! A target that cannot be reached does not stop the steps at other targets. The engine checks it again, and sends no
//! call there until it has an answer.

use crate::ControlError;
use crate::deploy::places::{Finding, Places, Reason};
use crate::deploy::scopes::is_target_named;
use crate::deploy::{Assessor, Consent, PreparedPlan};
use formwork_core_model::{
    Action, Condition, Diagnostic, DiagnosticCode, ErrorCode, Failure, Path, Plan, Row, Step, TARGET_TYPE,
    WireCode,
};
use formwork_engine::Misplaced;
use formwork_plugin::Scope;
use formwork_rules::Law;

impl Assessor {
    /// Adds the places of a plan's targets to it, with a warning for each that is taken over.
    ///
    /// # Errors
    /// A target leads elsewhere, or the plan forgets a resource at one that cannot be verified.
    pub(super) async fn check_place(
        &self,
        prepared: &mut PreparedPlan,
        consent: &Consent,
    ) -> Result<(), ControlError> {
        if consent.edits_state || !Law::Place.is_enforced() {
            return Ok(());
        }
        let mut places = consent.places.clone();
        self.locator
            .complete_places((&prepared.plan, &prepared.rows), consent.take_over, &mut places)
            .await?;
        demand_none_redirected(&places)?;
        if !consent.take_over {
            reject(unverified_forgets(&places, &prepared.plan, &prepared.rows))?;
        }
        prepared.warnings.extend(taken_over(&places));
        prepared.places = places;
        Ok(())
    }
}

/// Rejects the targets that lead elsewhere without permission.
pub(in crate::deploy) fn demand_none_redirected(places: &Places) -> Result<(), ControlError> {
    let mut found = Vec::new();
    for (name, finding) in &places.found {
        let Finding::Redirected { recorded, now, may_readdress } = finding else { continue };
        let hint = if now.is_empty() {
            "switch back, or grant that permission. If this is the right place, apply once with `--take-over`"
                .to_owned()
        } else if *may_readdress {
            format!(
                "check the target's new configuration and the current context. Pass `--readdress {name}` if the \
                 resources are at the new place, or `--take-over` to leave them behind"
            )
        } else {
            "switch back to the earlier context, profile or server, or pass `--take-over` if this one replaces it"
                .to_owned()
        };
        let message = format!("The target `{name}` {}", Misplaced::words(now));
        let mut error = Diagnostic::error(DiagnosticCode::AmbiguousName, Path::root(), message).hint(hint);
        error.notes.push(format!("its resources are in `{recorded}`"));
        error.notes.extend((!now.is_empty()).then(|| format!("it leads to `{now}`")));
        found.push(error.refined(ErrorCode::WrongCluster));
    }
    reject(found)
}

/// An error for each target that could not be verified and at which the plan forgets a resource. Such a step makes no
/// call, so the engine would not check it.
fn unverified_forgets(places: &Places, plan: &Plan, rows: &[Row]) -> Vec<Diagnostic> {
    let errors = places.found.iter().filter_map(|(name, finding)| {
        let Finding::Unverified(failure) = finding else { return None };
        if rows.iter().any(|row| is_target_named(row, name) && row.is_reaped()) {
            return None;
        }
        let step =
            plan.steps.iter().find(|it| it.action == Action::Forget && it.target.name.as_str() == name)?;
        let message = format!(
            "Cannot forget `{}` without checking where the target `{name}` leads: {}",
            step.label, failure.message
        );
        let error = Diagnostic::error(DiagnosticCode::UnreadableResource, Path::root(), message)
            .hint("make the target reachable. If it is gone for good, use `state rm`, or pass `--take-over`");
        Some(error.refined(ErrorCode::CheckFailed))
    });
    errors.collect()
}

/// The failure that a run would end with at each target that could not be verified. A target that the plan changes may
/// respond by then.
pub(super) fn unverified_calls(prepared: &PreparedPlan) -> impl Iterator<Item = Failure> {
    prepared.places.found.iter().filter_map(|(name, finding)| {
        let Finding::Unverified(failure) = finding else { return None };
        let mut steps = prepared.plan.steps.iter().filter(|step| step.when == Condition::Always && step.action.has_effect());
        let is_changed = |step: &Step| step.type_name.as_str() == TARGET_TYPE && step.label.as_str() == name;
        if prepared.plan.steps.iter().any(|step| is_changed(step) && step.action.has_effect()) {
            return None;
        }
        let label = &steps.find(|step| step.target.name.as_str() == name)?.label;
        let message = format!(
            "`{label}` would fail, because the target `{name}` cannot be checked: {}. Restore access and plan again.",
            failure.message
        );
        Some(Failure::new(WireCode::PluginUnavailable, message))
    })
}

fn taken_over(places: &Places) -> impl Iterator<Item = Diagnostic> {
    places.found.iter().filter_map(|(name, finding)| {
        let Finding::Arrived(arrival) = finding else { return None };
        let now = Scope::new(arrival.to.clone().unwrap_or_default());
        let message = format!("The target `{name}` {}", Misplaced::words(&now));
        let warning = Diagnostic::warning(DiagnosticCode::AmbiguousName, Path::root(), message)
            .hint("`--take-over` accepts this for every stack that uses the target");
        (arrival.reason == Reason::TakenOver).then(|| warning.refined(ErrorCode::WrongCluster))
    })
}

fn reject(found: Vec<Diagnostic>) -> Result<(), ControlError> {
    if found.is_empty() {
        return Ok(());
    }
    Err(ControlError::validation("Nothing was changed.").with_diagnostics(found))
}
