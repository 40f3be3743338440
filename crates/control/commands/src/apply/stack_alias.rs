//! Renaming a stack with its `alias`.
//!
//! The old stack joins the plan as a stack without resources, and each declared resource gets an alias for its row
//! there. The planner then moves those rows and removes the others, as a reconcile under the old label would.

use super::ApplyForma;
use crate::planning::FormaPlanInput;
use crate::records::address::Address;
use crate::records::stacks::secret_outputs::{follow_outputs, moved_output};
use crate::records::stacks::{
    FormerStack, NamedStack, RecordChanges, StackDoc, StackRecord, all_stacks, known_stack,
};
use formwork_core_model::{
    Action, Diagnostic, Diagnostics, ErrorCode, Label, Matching, Mode, Ownership, Path, Plan, ProjectId,
    StackDesired, StackKey, TypeName,
};
use formwork_deploy::authorise::{AuthorisedCaller, Effect};
use formwork_forma_model::{Forma, Stack};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{ObjectWrite, Record as _};
use std::collections::BTreeSet;

/// A rename that has not happened yet, or that an earlier apply did not finish.
pub(crate) struct StackRename {
    pub(crate) from: StackRecord,
    to: String,
}

impl StackRename {
    /// The old stack, as the new one's record remembers it.
    fn former(&self) -> FormerStack {
        FormerStack { label: self.from.doc.label.clone(), created_at: self.from.created_at }
    }
}

/// The renames that a forma asks for. An alias that names no existing stack is ignored.
///
/// # Errors
/// `FORBIDDEN`; `VALIDATION_FAILED` if both stacks exist, another project owns the old one, or the request covers
/// only part of the stack.
pub(crate) async fn stack_renames(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    request: &ApplyForma,
) -> Result<Vec<StackRename>, ControlError> {
    let forma = &*request.forma;
    let mut renames = Vec::new();
    for stack in &forma.stacks {
        let Some(alias) = stack.alias.as_deref() else { continue };
        if !forma.resources.iter().any(|resource| resource.stack == stack.label) {
            continue;
        }
        let Some(old) = known_stack(services, project, alias).await?.record else { continue };
        let rename = StackRename { from: old, to: stack.label.to_string() };
        let new = known_stack(services, project, &stack.label).await?.record;
        // The new stack may exist only as the result of this same, unfinished rename.
        let would_merge = match new.map(|record| record.doc.renamed_from) {
            None => false,
            Some(Some(former)) if former == rename.former() => false,
            // The rename is finished, and another stack has taken the old label since.
            Some(Some(former)) if former.label == alias => continue,
            Some(_) => true,
        };
        caller.authorise(Effect::Inspect(alias.to_owned()).into()).await?;
        if would_merge {
            return Err(both_exist(forma, stack, alias));
        }
        request.origin_of(&stack.label).check_reached(std::slice::from_ref(&rename.from.doc))?;
        if let Some(chart) = forma.waiting_charts().find(|chart| chart.stack == *stack.label) {
            return Err(ControlError::validation(format!(
                "Cannot rename the stack `{alias}` while its chart `{}` waits. Apply the new name and the change that the chart looks up one after the other.",
                chart.label
            )));
        }
        if request.mode == Mode::Patch
            || !forma.selection.only.is_empty()
            || !forma.selection.exclude.is_empty()
        {
            return Err(ControlError::validation(format!(
                "Cannot rename the stack `{alias}` to `{}` in a partial apply. Apply the whole forma with `--mode reconcile` first.",
                stack.label
            )));
        }
        renames.push(rename);
    }
    Ok(renames)
}

/// Adds the old stacks to the input of a plan, and lets each new stack start from the record of its old one.
pub(crate) async fn add_renames(
    services: &Services,
    renames: &[StackRename],
    stacks: &mut [NamedStack],
    input: &mut FormaPlanInput,
) -> Result<(), ControlError> {
    for rename in renames {
        let old = &rename.from;
        for stack in stacks.iter_mut().filter(|stack| stack.label == rename.to && stack.record.is_none()) {
            let mut doc = StackDoc { renamed_from: Some(rename.former()), ..old.doc.clone() };
            for (name, stored) in &mut doc.outputs {
                *stored = moved_output(services, name, stored.take(), [&old.id, &stack.id]);
            }
            stack.inherited = Some(doc);
        }
        let rows = services.reader.rows(&old.id).await?;
        let live: BTreeSet<(&TypeName, &Label)> =
            rows.iter().filter(|row| row.is_live()).map(|row| (&row.type_name, &row.label)).collect();
        let desired = &mut input.desired;
        let Some(new) = desired.stacks.iter_mut().find(|stack| *stack.key.name == *rename.to) else {
            continue;
        };
        for resource in &mut new.resources {
            let found = (std::iter::once(&resource.label).chain(&resource.alias))
                .find(|label| live.contains(&(&resource.type_name, *label)))
                .map(|label| format!("{}/{label}", old.doc.label));
            if let Some(alias) = found {
                resource.alias = Some(alias.as_str().into());
            }
        }
        let on_failure = new.on_failure;
        let key = StackKey::new(desired.project.clone(), old.doc.label.as_str());
        let emptied = StackDesired::nothing(old.id.clone(), key, Ownership::Full, Matching::TypeLabelTarget);
        desired.stacks.push(StackDesired { on_failure, ..emptied });
        input.relocations.names_stacks = true;
    }
    Ok(())
}

/// Points the outputs of stacks outside the forma at the new addresses of the resources that a rename moves.
/// Returns a warning for each of those stacks that the caller may see.
///
/// Those outputs keep their values, so the stacks do not join the plan, and it needs no permission on them.
pub(crate) async fn follow_renames(
    services: &Services,
    caller: &AuthorisedCaller,
    renames: &[StackRename],
    named: &[NamedStack],
    plan: &Plan,
    changes: &mut RecordChanges,
) -> Result<Vec<Diagnostic>, ControlError> {
    let mut warnings = Vec::new();
    if renames.is_empty() {
        return Ok(warnings);
    }
    let is_renamed = |label: &str| renames.iter().any(|rename| rename.from.doc.label == label);
    let moves = plan.steps.iter().filter_map(|step| {
        let Action::Rename { from } = &step.action else { return None };
        let old = step.move_source()?.stack.filter(|label| is_renamed(label))?;
        let new = &named.iter().find(|stack| stack.id == step.stack)?.label;
        let type_name = step.type_name.as_str();
        Some([
            Address { stack: old, type_name, label: from.as_str() },
            Address { stack: new, type_name, label: step.label.as_str() },
        ])
    });
    let moves: Vec<[Address<'_>; 2]> = moves.collect();
    for StackRecord { id, mut doc, original, .. } in all_stacks(&*services.reader, &plan.project).await? {
        let label = doc.label.clone();
        if doc.outputs.is_empty() || is_renamed(&label) || named.iter().any(|stack| stack.label == label) {
            continue;
        }
        if follow_outputs(services, &plan.project, &id, &mut doc.outputs, &moves) {
            if caller.sees_stack(&label) {
                warnings.push(outputs_follow(&label));
            }
            changes.writes.push(ObjectWrite::Update(doc.change(&original)));
        }
    }
    Ok(warnings)
}

/// The warning that a stack's outputs are rewritten for a rename.
fn outputs_follow(stack: &str) -> Diagnostic {
    let message =
        format!("The outputs of stack `{stack}` refer to a renamed stack, and will use its new label");
    Diagnostic::warning(ErrorCode::DependentNotDeclared, Path::of(["Stacks"]), message)
        .hint(format!("change that label in the forma of `{stack}` too"))
}

/// Warns of old stacks that were last applied from another file. An alias that stays in the source may come to name
/// somebody else's stack, whose resources the rename would delete.
pub(crate) fn check_origins(
    request: &ApplyForma,
    renames: &[StackRename],
) -> Result<Vec<Diagnostic>, ControlError> {
    let mut warnings = Vec::new();
    for rename in renames {
        let old = std::slice::from_ref(&rename.from.doc);
        warnings.extend(request.origin_of(&rename.to).check(request.mode, old, None)?);
    }
    Ok(warnings)
}

/// The error for an alias that would merge two stacks, and so delete the resources that both have.
fn both_exist(forma: &Forma, stack: &Stack, alias: &str) -> ControlError {
    let path = stack.path.key("Alias");
    let place = forma.source_map.place(&path);
    let message = format!("Cannot rename the stack `{alias}` to `{}`: both exist", stack.label);
    let hint = format!(
        "remove the alias, or destroy the stack that you do not need; to move one resource, give it `alias = \"{alias}/LABEL\"`"
    );
    let error = Diagnostic::error(ErrorCode::ConflictingProperties, path, message);
    let mut found = Diagnostics::default();
    found.push(error.refined(ErrorCode::AliasConflict).at(place).hint(hint));
    ControlError::invalid_template(&found)
}
