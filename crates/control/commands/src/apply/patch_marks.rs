//! Marks the changes of a patch, which are drift until the stack's source has them.

use crate::planning::FormaPlanInput;
use crate::records::stacks::NamedStack;
use crate::records::stacks::guests::policies_in;
use formwork_core_model::{Action, Diagnostic, ErrorCode, Ownership, Path, Plan, Row, RowId};
use formwork_forma_model::PolicyView;
use formwork_planner::PatchMark;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::{BTreeMap, BTreeSet};

/// Marks the steps of the resources that a patch declares. Their dependents only follow, as their source says.
pub(super) fn mark(input: &FormaPlanInput, plan: &mut Plan) {
    let mut declared = BTreeSet::new();
    for stack in input.desired.stacks.iter().filter(|stack| stack.ownership == Ownership::Additive) {
        for resource in stack.resources.iter().filter(|resource| resource.handling.follows.is_none()) {
            declared.insert((stack.id.clone(), resource.type_name.clone(), resource.label.clone()));
        }
    }
    let rows: BTreeMap<&RowId, &Row> = input.rows.iter().map(|row| (&row.id, row)).collect();
    for step in &mut plan.steps {
        let sends = matches!(step.action, Action::Create | Action::Update | Action::Replace | Action::Record);
        if sends && declared.contains(&step.key()) {
            let row = step.row.existing().and_then(|id| rows.get(id).copied());
            PatchMark::record(step, row);
        }
    }
}

/// A warning for each patched stack that has an auto-reconcile policy, which treats a patch unlike other drift.
pub(super) async fn policy_warnings(
    services: &Services,
    stacks: &[NamedStack],
    plan: &Plan,
) -> Result<Vec<Diagnostic>, ControlError> {
    let mut warnings = Vec::new();
    for stack in stacks {
        let Some(doc) = stack.doc().filter(|doc| !doc.policies.is_empty()) else { continue };
        if !plan.steps.iter().any(|step| step.stack == stack.id && step.action.has_effect()) {
            continue;
        }
        let named = policies_in(services, &plan.project).await?;
        if named.acting_on(doc).into_iter().any(|policy| PolicyView(policy).is_auto_reconcile()) {
            let message = format!(
                "The auto-reconcile policy of stack `{}` keeps this patch, and restores its values from now on",
                stack.label
            );
            let warning = Diagnostic::warning(ErrorCode::DriftedDiagnostic, Path::of(["Stacks"]), message);
            warnings.push(warning.hint(
                "the patch is drift until the source has it: `formwork drift --absorb --file FILE` writes it there",
            ));
        }
    }
    Ok(warnings)
}
