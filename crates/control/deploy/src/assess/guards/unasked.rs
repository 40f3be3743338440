//! A review has the same actions whoever submits it. So a plan for which a provider could not be asked is not submitted.

use crate::assess::GuardContext;
use crate::assess::assessment::{Assessment, RefusalKind};
use crate::consult::limits::{UNASKED, Unapplied};
use crate::shared::request::Intent;
use formwork_core_model::{Diagnostic, ErrorCode, Label, Path};
use formwork_services::error::ControlError;
use serde_json::json;
use std::collections::BTreeSet;

/// Refuses the review of such a plan, and warns in any other request.
pub(super) async fn check(
    context: &GuardContext<'_>,
    assessment: &mut Assessment,
) -> Result<(), ControlError> {
    let is_of_formation = context.prepared.is_of_formation(context.assessor.services.conventions);
    for (unapplied, labels) in &context.prepared.unasked {
        let cause = cause(unapplied, labels);
        let remedy = remedy(unapplied, is_of_formation);
        if context.intent == Intent::Review {
            let message = format!(
                "Cannot submit the plan, because it may not show the whole change: {cause}. To submit it, {remedy}."
            );
            let error = ControlError::validation(message).with_meta(json!({ UNASKED: cause }));
            assessment.refuse(RefusalKind::Rejected, error);
        } else {
            let message = format!("The plan may not show the whole change: {cause}");
            let warning = Diagnostic::warning(ErrorCode::UnreadableResource, Path::root(), message);
            assessment.warn_before_start(
                warning.refined(ErrorCode::CheckFailed).hint(format!("to submit it for review, {remedy}")),
            );
        }
    }
    Ok(())
}

fn cause(unapplied: &Unapplied, labels: &BTreeSet<Label>) -> String {
    let first = labels.first().map_or_default(Label::as_str);
    let resources = match labels.len() {
        0 | 1 => format!("`{first}`"),
        count => format!("`{first}` and {} more", count - 1),
    };
    match unapplied {
        Unapplied::Settings(target) => {
            format!("you may not have {resources} planned with the new settings of the target `{target}`")
        }
        Unapplied::Inputs(target) => {
            format!(
                "you may not have {resources} read at the target `{target}` with inputs that were never applied"
            )
        }
        Unapplied::Secret(secret_source) => {
            format!(
                "you may not have {resources} planned, since a secret of `{secret_source}` could leave its stack"
            )
        }
        Unapplied::Failed(reason) => format!("the provider of {resources} has failed: {reason}"),
    }
}

fn remedy(unapplied: &Unapplied, is_of_formation: bool) -> &'static str {
    match unapplied {
        Unapplied::Secret(_) => "ask somebody who may apply both stacks",
        Unapplied::Failed(_) => {
            "ask the server's operator to grant the target its credentials, or ask somebody who may apply the plan"
        }
        _ if is_of_formation => "ask somebody who may deploy the template",
        Unapplied::Settings(_) => {
            "change the target first, by submitting a file that declares only that target, or ask somebody who may apply \
             the plan. Whoever may send code to the target can submit it too, unless it uses stored secrets or the server's files"
        }
        Unapplied::Inputs(_) => {
            "get the permission to send code to that target (`targets:SendCode`, and `targets:SendCodeToGuardedTarget` if it is \
             guarded), or ask somebody who may apply the plan"
        }
    }
}
