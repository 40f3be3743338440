//! The options with which a rollback is planned.

use super::RollBack;
use crate::planning::drift::error_with_hints;
use crate::planning::forced::named_paths;
use crate::planning::options::PlanOptions;
use formwork_core_model::{Desired, ErrorCode};
use formwork_deploy::assess::GuardContext;
use formwork_deploy::assess::overwrite::Overwrite;
use formwork_deploy::shared::request::Intent;
use formwork_forma_model::Forma;
use formwork_services::error::ControlError;
use std::sync::Arc;

pub(super) fn plan_options(request: &RollBack, desired: &Desired) -> PlanOptions {
    let mut forma = Forma::default();
    forma.selection.force.clone_from(&request.force);
    let keeps_drift = request.options.keeps_drift && !request.options.force;
    PlanOptions {
        forma: Arc::new(forma),
        keeps_safeguards: true,
        puts_back: true,
        drift_error: Some(Box::new(drift_error)),
        keeps_drift_except: keeps_drift.then(|| named_paths(desired, &request.force)),
        ..PlanOptions::default()
    }
}

/// The error for a rollback that would overwrite drift. Its hints suit a command without a source.
fn drift_error(context: &GuardContext<'_>, unforced: &[&Overwrite]) -> ControlError {
    if context.intent == Intent::Review {
        let message = "The rollback would overwrite drift. To submit it anyway, add `--force`.";
        return ControlError::new(ErrorCode::Drifted, message);
    }
    error_with_hints(&Forma::default(), context.prepared, unforced, |resource, name, _| {
        format!("`--exclude {resource}` keeps the change, `--force={name}` overwrites it")
    })
}
