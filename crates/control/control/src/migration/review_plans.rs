//! Converts the plans that reviews show. Earlier releases named the other stacks that use a plan's values only in its
//! warnings, so nothing tells whether a reader may know those names.

use formwork_core_model::Json;
use formwork_reviews::hide_users_in_warnings;

pub(super) const TYPE: &str = "review_plan";

pub(super) fn converted(mut answer: Json) -> Json {
    if answer.pointer("/plan/users").is_none() {
        hide_users_in_warnings(&mut answer);
    }
    answer
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_warning_keeps_the_name_of_a_stack_only_if_the_plan_lists_its_users() {
        let warning = json!({ "precise_code": "outputs-in-use", "message": "used by `payroll`" });
        let mut answer = json!({ "plan": { "warnings": [warning] } });
        assert!(!converted(answer.clone()).to_string().contains("payroll"));
        answer["plan"]["users"] = json!([{ "stack": "payroll" }]);
        assert_eq!(converted(answer.clone()), answer);
    }
}
