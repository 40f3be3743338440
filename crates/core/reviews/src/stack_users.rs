//! Takes out of a review's plan the users of its changes whose names a reader may not know.
//!
//! The stored plan names those that its submitter could see.

use formwork_core_model::{ErrorCode, Json, ProjectId};
use formwork_deploy::approval::may_name;
use formwork_identity::Principal;

const MESSAGE: &str = "Other stacks use values that this plan changes. You may not see all of them";

/// Hides the names in `plan.users`, and in the warnings about them.
pub(crate) fn conceal(principal: &Principal, project: &ProjectId, answer: &mut Json) {
    let mut users = answer.pointer_mut("/plan/users").and_then(Json::as_array_mut);
    // Earlier releases stored only the warnings.
    let mut has_hidden = users.is_none();
    for user in users.iter_mut().flat_map(|users| users.iter_mut()).filter_map(Json::as_object_mut) {
        if user.get("stack").and_then(Json::as_str).is_some_and(|name| !may_name(principal, project, name)) {
            user.retain(|member, _| member != "stack" && member != "source_file");
            has_hidden = true;
        }
    }
    if !has_hidden {
        return;
    }
    let Some(warnings) = answer.pointer_mut("/plan/warnings").and_then(Json::as_array_mut) else { return };
    for warning in warnings.iter_mut() {
        if warning["precise_code"] == ErrorCode::OutputsInUse.as_str() {
            warning["message"] = MESSAGE.into();
            warning["hint"] = "run `formwork drift` after the apply".into();
        }
    }
    warnings.dedup();
}
