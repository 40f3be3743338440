//! Rejects a plan with an output whose operation fails on values that the plan does not change.

use super::phases::ApplyPlanner;
use crate::records::stacks::outputs::{StackRows, is_secret, load_referred, shown};
use formwork_core_model::{
    Action, Diagnostic, Diagnostics, ErrorCode, Expr, ExprLeaf, Formula, FormulaError, Operand, Part, Plan,
    Ref, RefTarget,
};
use formwork_forma_model::{Forma, Output, stack_id};
use formwork_identity::Principal;
use formwork_services::error::ControlError;

/// The formulas in a value, each with its operands.
fn formulas(value: &Expr, found: &mut Vec<(Formula, Vec<Part>)>) {
    value.for_each_leaf(&mut |_, leaf| match leaf {
        ExprLeaf::Formula(formula, operands) => found.push((formula.clone(), operands.clone())),
        ExprLeaf::Once(inner) => formulas(inner, found),
        _ => {}
    });
}

/// Whether a plan may change the resource that a reference refers to.
fn may_change(plan: &Plan, reference: &Ref) -> bool {
    let RefTarget::Resource { stack: Some(key), label, .. } = &reference.to else { return true };
    let stack = stack_id(&plan.project, &key.name);
    plan.steps.iter().any(|step| step.label == *label && step.stack == stack && step.action != Action::NoOp)
}

impl ApplyPlanner {
    /// Evaluates the documents and operations in a forma's outputs, as far as their operands are known.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if one fails.
    pub(crate) async fn check_computable_outputs(
        &self,
        principal: &Principal,
        forma: &Forma,
        plan: &Plan,
    ) -> Result<(), ControlError> {
        // The resources that are left out may be the ones that give an output its value.
        if !forma.selection.only.is_empty() || forma.leaves_out() {
            return Ok(());
        }
        let mut found = Diagnostics::default();
        let mut rows = StackRows::new();
        for Output { name, value, path, .. } in forma.all_outputs() {
            let mut all = Vec::new();
            formulas(value, &mut all);
            if all.is_empty() {
                continue;
            }
            load_referred(&self.services, principal, &plan.project, value, &mut rows).await?;
            for (formula, parts) in all {
                let operand = |part: &Part| match part {
                    Part::Ref(reference) if !may_change(plan, reference) => shown(&rows, reference),
                    Part::Secret(secret) => Operand::Known(secret.expose().clone()),
                    _ => Operand::Pending,
                };
                let Err(error) = formula.evaluate(&parts.iter().map(operand).collect::<Vec<_>>()) else {
                    continue;
                };
                let references =
                    parts.iter().map(|part| if let Part::Ref(to) = part { Some(to) } else { None });
                let subject = format!("the output `{name}`");
                let message = error.message(&subject, &FormulaError::names(references), is_secret(value));
                let place = forma.source_map.place(&path);
                found.push(Diagnostic::error(ErrorCode::InvalidValue, path.clone(), message).at(place));
            }
        }
        if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
    }
}
