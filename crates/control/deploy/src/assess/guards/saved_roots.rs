//! Prepares the root modules of a saved plan or a review, which have their code and no ephemeral value.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::sent_code::CodeUse;
use crate::terraform::steps::lacking_variable;
use formwork_core_model::{Action, Step};
use formwork_engine::{DeclaredRoot, Requester};
use formwork_services::error::ControlError;

/// Refuses a run that lacks an ephemeral value which the plan was made with, before any step has begun or an approval is
/// used up. Makes the later reads of the roots run the plan's code.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let GuardContext { plan, prepared, caller, options, assessor, .. } = *context;
    let is_review = options.review_id.is_some();
    // A reviewed destroy is planned again, but runs no root before its operation.
    let is_checked =
        |step: &&Step| options.is_saved() || is_review && matches!(step.action, Action::Delete { .. });
    let requester = Requester::current();
    let mut roots = Vec::new();
    for step in plan.steps.iter().filter(is_checked) {
        if let Some(name) = lacking_variable(step, &prepared.rows, &requester) {
            let how = if is_review {
                format!("In the root's project, run `TF_VAR_{name}=VALUE formwork review apply ID`")
            } else {
                format!(
                    "Set `TF_VAR_{name}` or pass `-p {name}=VALUE`, and apply the plan in the root's project"
                )
            };
            let message = format!(
                "`{}` needs a value for its ephemeral variable `{name}`, which no plan stores. {how}.",
                step.label
            );
            assessment.refuse(RefusalKind::Blocked, ControlError::validation(message).about(step));
        }
        let root = DeclaredRoot::of_step(step, &prepared.secrets, &prepared.attachments);
        roots.extend(step.row.existing().zip(root).filter(|_| step.action.has_effect()));
    }
    if roots.is_empty() {
        return Ok(());
    }
    // The sender of a review's code is its submitter, who was checked then.
    let sender = options.review_id.is_none().then_some(&**caller);
    assessor.sent_code.check(sender, &plan.project, &CodeUse::in_plan(plan)).await?;
    for (row, root) in roots {
        requester.declare_root(row, root);
    }
    Ok(())
}
