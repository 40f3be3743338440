//! A root module with a state elsewhere must be imported, or else its objects would be created a second time.

use formwork_core_model::Action;
use formwork_core_model::group::may_borrow_target;
use formwork_deploy::assess::GuardContext;
use formwork_deploy::assess::assessment::{Assessment, RefusalKind};
use formwork_services::error::ControlError;

/// A plugin's warning about such a root.
const OTHER_STATE: &str = "the root has a backend or a local state outside Formwork";

/// Refuses to create such a root. A preview has only the warning.
pub(super) fn check(context: &GuardContext<'_>, assessment: &mut Assessment) {
    let creates = context.plan.steps.iter().filter(|step| step.action == Action::Create);
    for step in creates.filter(|step| may_borrow_target(&step.type_name)) {
        let words = format!("`{}`: {OTHER_STATE}", step.label);
        if context.prepared.warnings.iter().any(|warning| warning.message.contains(&words)) {
            let message = format!(
                "{words}, so an apply would create its objects again. Import it with `formwork import terraform STATE \
                 --as-is`. If the root is new, pass `--new` in place of STATE."
            );
            assessment.refuse(RefusalKind::NeedsFlag, ControlError::validation(message).about(step));
        }
    }
}
