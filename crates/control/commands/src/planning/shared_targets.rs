//! Prevents one environment from changing a target on which another environment has resources.
//!
//! Stacks share targets by label. If dev gave its own directory or user to a target of that label, prod's next destroy
//! would use those.

use crate::records::stacks::origin::Origin;
use crate::records::stacks::{StackRecord, records_among};
use formwork_core_model::{
    Action, Catalog as _, Diagnostic, ErrorCode, Patch, Path, Plan, REAPED, ResourceKind, Row, Step,
    is_target_stack,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::UseFilter;

/// A finding for each target that a plan changes although another environment has resources there.
pub(crate) async fn shared_targets(
    services: &Services,
    caller: &AuthorisedCaller,
    origin: &Origin,
    plan: &Plan,
) -> Result<Vec<Diagnostic>, ControlError> {
    let mut changed: Vec<&Step> = plan.steps.iter().filter(|step| affects_users(step)).collect();
    changed.dedup_by_key(|step| &step.label);
    if changed.is_empty() {
        return Ok(Vec::new());
    }
    let targets = changed.iter().map(|step| step.label.as_str().into()).collect();
    let uses = services.reader.target_uses(&plan.project, UseFilter::Targets(targets)).await?;
    let records = records_among(&*services.reader, &uses).await?.into_iter().map(StackRecord::decode);
    let mut stacks = records.collect::<Result<Vec<_>, _>>()?;
    stacks.retain(|stack| origin.is_of_other_environment(&stack.doc));
    // A message names a stack that the caller may see, if there is one.
    stacks.sort_by_cached_key(|stack| (!caller.sees_stack(&stack.doc.label), stack.doc.label.clone()));
    let has_object = |row: &Row| services.catalog.kind_of(&row.type_name) != ResourceKind::DataSource;
    let mut found = Vec::new();
    for stack in &stacks {
        let rows = services.reader.rows(&stack.id).await?;
        // Report each target once, with the first stack that uses it.
        changed.retain(|step| {
            let is_there = |row: &&Row| row.is_at(step.label.as_str());
            let is_used = rows.iter().filter(is_there).any(has_object);
            if is_used {
                found.push(finding(caller, origin, step, stack));
            }
            !is_used
        });
    }
    Ok(found)
}

impl Origin {
    /// Returns the findings about [shared targets](shared_targets), which are warnings with `--take-over`.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` without that flag.
    pub(crate) fn check_shared(&self, found: Vec<Diagnostic>) -> Result<Vec<Diagnostic>, ControlError> {
        if self.may_take_over() || found.is_empty() {
            return Ok(found);
        }
        Err(ControlError::validation("Another environment uses the target. Nothing was changed.")
            .with_diagnostics(found))
    }
}

/// Whether a step changes or deletes a shared target. Bringing back one that was reaped changes nothing for its stacks.
fn affects_users(step: &Step) -> bool {
    let only_returns = matches!(&step.patch, Patch::Final(changes)
        if !changes.is_empty() && changes.iter().all(|change| Path::of([REAPED]).contains(&change.path)));
    let is_changed = matches!(step.action, Action::Update | Action::Replace | Action::Delete { .. });
    step.is_target() && is_changed && is_target_stack(&step.stack) && !only_returns
}

/// Reports that a step changes a target which `stack` uses: a warning with `--take-over`, otherwise an error.
fn finding(caller: &AuthorisedCaller, origin: &Origin, step: &Step, stack: &StackRecord) -> Diagnostic {
    let target = &step.label;
    let user = match &stack.doc.source_environment {
        Some(environment) if caller.sees_stack(&stack.doc.label) => {
            format!("the stack `{}` of the environment `{environment}`", stack.doc.label)
        }
        _ => "a stack that you may not list".to_owned(),
    };
    let message = format!("The plan changes the target `{target}`, at which {user} has resources");
    if origin.may_take_over() {
        return Diagnostic::step_warning(step, ErrorCode::StackAppliedElsewhere, message);
    }
    Diagnostic::step_error(step, ErrorCode::StackAppliedElsewhere, message).hint(
        "make the target's label depend on a variable that differs between the environments, or pass \
         `--take-over` to change the target for all of them",
    )
}
