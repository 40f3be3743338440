//! Suggests a stack for a reference to one that is misspelt. The planner cannot: it sees only the stacks that a forma
//! names.

use crate::formae::{FormaPlanner, FormaStacks};
use crate::planning::FormaPlanInput;
use formwork_core_model::{Diagnostic, DiagnosticDetail, ProjectId, Suggest, is_target_stack};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use std::collections::BTreeSet;

/// The labels of the stacks in a request.
pub(crate) struct StackLabels {
    /// Those that it declares.
    pub(crate) declared: BTreeSet<String>,
    /// Those that it refers to.
    pub(crate) referred: BTreeSet<String>,
}

/// Whether a diagnostic reports that this stack, or a resource in it, does not exist.
fn is_about(diagnostic: &Diagnostic, stack: &str) -> bool {
    matches!(&diagnostic.detail, Some(DiagnosticDetail::MissingInStack { stack: named }) if &**named == stack)
}

impl StackLabels {
    /// Adds the nearest stack as a hint to each diagnostic about an unknown one. The hints depend only on the request
    /// and on the stacks that the caller may list, so they reveal no other.
    pub(crate) async fn suggest(
        self,
        stacks: &FormaStacks,
        principal: &Principal,
        project: &ProjectId,
        found: &mut [Diagnostic],
    ) -> Result<(), ControlError> {
        let Self { declared: mut known, mut referred } = self;
        referred.retain(|label| {
            !known.contains(label) && found.iter().any(|diagnostic| is_about(diagnostic, label))
        });
        if referred.is_empty() {
            return Ok(());
        }
        let visible = stacks.visible_stacks(principal, project, &Query::default(), "stack").await?;
        known.extend(visible.into_iter().map(|stack| stack.doc.label));
        let mut suggest = Suggest::default();
        for label in referred.difference(&known) {
            let Some(nearest) = suggest.nearest(label, known.iter().map(String::as_str)) else { continue };
            for diagnostic in found.iter_mut().filter(|diagnostic| is_about(diagnostic, label)) {
                diagnostic.hint = Some(format!("did you mean the stack `{nearest}`?"));
            }
        }
        Ok(())
    }
}

impl FormaPlanner {
    /// Adds those hints to the error of a failed plan.
    pub async fn with_stack_hints(
        &self,
        principal: &Principal,
        input: &FormaPlanInput,
        mut error: ControlError,
    ) -> ControlError {
        let declared = (input.desired.stacks.iter())
            .filter(|stack| !is_target_stack(&stack.id))
            .map(|stack| stack.key.name.to_string())
            .collect();
        let referred = (input.known.iter())
            .filter(|(_, id)| !is_target_stack(id))
            .map(|(key, _)| key.name.to_string())
            .collect();
        let labels = StackLabels { declared, referred };
        // A hint only advises, so the plan's error is reported even if the stacks cannot be read.
        _ = labels.suggest(&self.stacks, principal, &input.desired.project, &mut error.diagnostics).await;
        error
    }
}
