//! Takes out of a review's plan the other stacks whose names a reader may not know: the users of its changes, and the
//! unchanged and waiting stacks of a merged forma.
//!
//! The stored plan names those that its submitter could see.

use formwork_core_model::{ErrorCode, Json};

const MESSAGE: &str = "Other stacks use values that this plan changes. You may not see all of them";

/// Hides the names that are not `is_shown`.
pub(crate) fn conceal(answer: &mut Json, is_shown: &dyn Fn(&str) -> bool) {
    conceal_users(answer, is_shown);
    for list in ["/plan/parts", "/plan/waiting"] {
        let Some(files) = answer.pointer_mut(list).and_then(Json::as_array_mut) else { continue };
        files.retain_mut(|file| {
            if let Some(awaited) = file.get_mut("waits_for").and_then(Json::as_array_mut) {
                awaited.retain(|output| output["stack"].as_str().is_some_and(is_shown));
            }
            let Some(stacks) = file.get_mut("stacks").and_then(Json::as_array_mut) else { return true };
            let had_none = stacks.is_empty();
            stacks.retain(|name| name.as_str().is_some_and(is_shown));
            // Every reader must learn that the plan leaves something out.
            had_none || !stacks.is_empty() || list == "/plan/waiting"
        });
    }
}

/// Hides the names in `plan.users`, and in the warnings about them.
fn conceal_users(answer: &mut Json, is_shown: &dyn Fn(&str) -> bool) {
    let Some(users) = answer.pointer_mut("/plan/users").and_then(Json::as_array_mut) else { return };
    let mut has_hidden = false;
    for user in users.iter_mut().filter_map(Json::as_object_mut) {
        if user.get("stack").and_then(Json::as_str).is_some_and(|name| !is_shown(name)) {
            user.retain(|member, _| member != "stack" && member != "source_file");
            has_hidden = true;
        }
    }
    if has_hidden {
        hide_users_in_warnings(answer);
    }
}

/// Replaces the warnings of a review's plan that name other stacks with one that names none.
pub fn hide_users_in_warnings(answer: &mut Json) {
    let Some(warnings) = answer.pointer_mut("/plan/warnings").and_then(Json::as_array_mut) else { return };
    for warning in warnings.iter_mut() {
        if warning["precise_code"] == ErrorCode::OutputsInUse.as_str() {
            warning["message"] = MESSAGE.into();
            warning["hint"] = "run `formwork drift` after the apply".into();
        }
    }
    warnings.dedup();
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_reader_does_not_learn_the_hidden_stacks_of_a_merged_forma() {
        let file = |source: &str, stacks: &[&str]| json!({ "source": source, "stacks": stacks });
        let parts = [file("app.pkl", &["app", "payroll"]), file("audit.pkl", &["audit"])];
        let mut answer = json!({ "plan": { "parts": parts, "waiting": [file("later.pkl", &["ledger"])] } });
        answer["plan"]["waiting"][0]["waits_for"] = json!([{ "stack": "audit" }, { "stack": "app" }]);
        conceal(&mut answer, &|name| name == "app");
        let mut expected =
            json!({ "parts": [file("app.pkl", &["app"])], "waiting": [file("later.pkl", &[])] });
        expected["waiting"][0]["waits_for"] = json!([{ "stack": "app" }]);
        assert_eq!(answer["plan"], expected);
    }
}
