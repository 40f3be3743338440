//! Refuses a create whose object would have the same name as that of a remaining resource. For an
//! object that the plan retains, it refuses or warns.
//!
//! A provider's create may overwrite an object of the same name. Where the name or the place is known only during the
//! run, the engine makes this check before the call.

use super::managed_elsewhere::stack_alias_advice;
use super::modules::deletes_or_changes_group;
use crate::assess::GuardContext;
use crate::assess::assessment::Assessment;
use crate::authorise::HIDDEN_RESOURCE;
use crate::locate::scopes::declared_target;
use crate::prepare::PreparedPlan;
use crate::shared::working_directory::WorkingDirectory;
use formwork_core_model::{Action, Diagnostic, Diagnostics, ErrorCode, Evidence, Row, Step, TargetName};
use formwork_engine::{DeclaredTargets, NameConflict, OwnerFate, may_take_over};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use std::sync::Arc;

/// The actor that plugins see in the calls of this check.
const ACTOR: &str = "agent:plan";

/// Searches for the name conflicts of the plan's creates. A certain conflict is an error, and a possible one is a warning.
///
/// # Errors
/// `PLAN_OUTDATED` if a saved plan would create a file in another directory than it was made for.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, assessor, .. } = *context;
    if !plan.steps.iter().any(|step| may_take_over(plan, step)) {
        return Ok(());
    }
    let search =
        assessor.engine.owner_search(Arc::clone(&prepared.plan), ACTOR.into(), caller.reach().await?);
    let mut declared = declared_targets(prepared);
    if let Some(planned_in) = &prepared.notes.planned_in
        && WorkingDirectory::current().as_ref() != Some(planned_in)
        && let Some(step) = search.find_relative_create(&declared).await?.and_then(|step| plan.step(step))
    {
        let message = format!(
            "`{}` has a relative path, and the plan was made in {planned_in}. Apply it there, or plan again.",
            step.label
        );
        return Err(ControlError::new(ErrorCode::PlanOutdated, message));
    }
    let mut name_conflicts = search.find_name_conflicts(&declared).await?;
    // A new target is asked where it leads only if that decides something.
    let is_open = name_conflicts.iter().any(|name_conflict| !name_conflict.is_certain());
    if is_open && !declared.endpoints.is_empty() && caller.may_connect() {
        assessor.host.check_host_to_start(caller, plan, &prepared.rows).await?;
        declared.may_connect = true;
        name_conflicts = search.find_name_conflicts(&declared).await?;
    }
    let mut found = Diagnostics::default();
    // A plain create may overwrite an object of a group.
    if search.has_seen_group() && !deletes_or_changes_group(plan) {
        found.extend(assessor.compare_with_groups(caller, prepared).await?);
    }
    // Nothing can be said about a new target whose configuration only the run knows.
    let is_unknown_target = |target: &TargetName| {
        !declared.endpoints.contains_key(target)
            && plan.steps.iter().any(|step| step.creates_target() && step.label.as_str() == target.as_str())
    };
    name_conflicts.retain(|name_conflict| {
        name_conflict.is_certain()
            || name_conflict.fate != OwnerFate::New
                && plan.step(name_conflict.step).is_some_and(|step| !is_unknown_target(&step.target.name))
    });
    if name_conflicts.is_empty() && !found.has_errors() {
        return Ok(());
    }
    let stacks = assessor.services.conventions.stack_names(&*assessor.services.reader, &plan.project).await?;
    let hidden = caller.hidden_among(&stacks);
    for name_conflict in &name_conflicts {
        let Some(step) = plan.step(name_conflict.step) else { continue };
        if hidden.contains(&name_conflict.stack) {
            let hint = "give the object another name, or ask an admin to plan this change";
            if name_conflict.is_certain() {
                found.push(overwrites(step, name_conflict, HIDDEN_RESOURCE).hint(hint));
            } else {
                assessment.warn([may_overwrite(step, HIDDEN_RESOURCE)]);
            }
            continue;
        }
        let planned = plan.stack(&name_conflict.stack).map(|stack| &*stack.key.name);
        let stack = stacks.get(&name_conflict.stack).map(String::as_str).or(planned).unwrap_or_default();
        let are_formae =
            [&step.stack, &name_conflict.stack].map(|id| assessor.services.conventions.shares_targets(id));
        let owner = if name_conflict.stack == step.stack {
            format!("`{}`", name_conflict.label)
        } else {
            format!("`{}` in stack `{stack}`", name_conflict.label)
        };
        if name_conflict.fate == OwnerFate::Inherited {
            assessment.warn([inherits(step, &owner)]);
        } else if name_conflict.comparison.evidence == Evidence::Part {
            assessment.warn([shares_name(step, &owner)]);
        } else if name_conflict.is_certain() {
            let renamed = stack_alias_advice(context, step, &name_conflict.stack, stack);
            let hint = remedy(name_conflict, stack, are_formae, &renamed);
            found.push(overwrites(step, name_conflict, &owner).hint(hint));
        } else {
            assessment.warn([may_overwrite(step, &owner)]);
        }
    }
    assessment.report(&found);
    Ok(())
}

/// The targets that a plan creates or changes, as far as their configurations are known.
fn declared_targets(prepared: &PreparedPlan) -> DeclaredTargets {
    let mut declared = DeclaredTargets::default();
    for step in prepared.plan.steps.iter().filter(|step| step.configures_target()) {
        let Some(mut endpoint) = declared_target(step, &prepared.secrets) else { continue };
        // A target that changes in place keeps its resources.
        if let (Action::Update, Some(id)) = (&step.action, step.row.existing()) {
            endpoint.row = Row { id: id.clone(), ..endpoint.row };
        }
        declared.endpoints.insert(step.label.as_str().into(), endpoint);
    }
    declared
}

/// The error for a create that would certainly overwrite the object of `owner`.
fn overwrites(step: &Step, name_conflict: &NameConflict, owner: &str) -> Diagnostic {
    let label = &step.label;
    let object = if name_conflict.fate == OwnerFate::Retained { "retained object" } else { "object" };
    let message = format!("Cannot create `{label}`: it would overwrite the {object} of {owner}");
    Diagnostic::step_error(step, ErrorCode::SharedObject, message)
}

/// The warning for a create that overwrites the object of `owner` if their targets lead to the same place.
fn may_overwrite(step: &Step, owner: &str) -> Diagnostic {
    let label = &step.label;
    let message = format!(
        "`{label}` has the name of the object of {owner}, and overwrites that if both are in one place"
    );
    Diagnostic::step_warning(step, ErrorCode::SharedObject, message)
        .hint("the targets do not show whether they are; say so with `place` on both, or give the object another name")
}

/// The warning for a create that may only write another part of the object of `owner`.
fn shares_name(step: &Step, owner: &str) -> Diagnostic {
    let label = &step.label;
    let message = format!("`{label}` has the name of the object of {owner}, and may overwrite it");
    Diagnostic::step_warning(step, ErrorCode::SharedObject, message).hint(
        "give the object another name. If they do not overlap, set `formwork { distinct = true }` on either",
    )
}

/// The warning for a new object that has the name of the retained object of `owner`.
fn inherits(step: &Step, owner: &str) -> Diagnostic {
    let label = &step.label;
    let message =
        format!("The new `{label}` has the name of the retained object of {owner}, and may overwrite it");
    Diagnostic::step_warning(step, ErrorCode::SharedObject, message)
        .hint("to keep the old object as it is, give the new one another name")
}

/// The hint on how to resolve a conflict. `are_formae` says whether the create's stack, and that of the conflicting resource, come
/// from Pkl sources (formae) and not from templates. `renamed` is the advice for a renamed stack.
fn remedy(name_conflict: &NameConflict, stack: &str, are_formae: [bool; 2], renamed: &str) -> String {
    let address = format!("{stack}/{}", name_conflict.label);
    let attachments = match are_formae {
        _ if name_conflict.fate == OwnerFate::Retained => {
            return format!(
                "give the object another name. To overwrite it, first lift `retain` from `{}` in an apply of its own",
                name_conflict.label
            );
        }
        _ if name_conflict.fate == OwnerFate::New => {
            return "give the objects different names, or declare the object once".to_owned();
        }
        [true, true] if name_conflict.has_same_type => format!("add `alias = \"{address}\"`{renamed}"),
        [_, true] => format!("first run `formwork state rm {}`", shell_word(&address)),
        [_, false] => "first remove it from its template with `deletion_policy: retain`".to_owned(),
    };
    let option = if are_formae[1] { "formwork { distinct = true }" } else { "metadata: { $distinct: true }" };
    format!(
        "give the object another name. To move it to this resource, {attachments}. If they are two objects, set `{option}` \
         on `{address}`, which must not be protected or retained"
    )
}
