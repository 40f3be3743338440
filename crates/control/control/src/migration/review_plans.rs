//! Converts the plans that reviews show. Earlier releases named the other stacks that use a plan's values only in its
//! warnings, so nothing tells whether a reader may know those names. They also showed the headers of targets.

use formwork_core_model::reserved::SECRET_PLACEHOLDER;
use formwork_core_model::target::{CONFIG, PLUGIN_NAMESPACE};
use formwork_core_model::{Expr, Json, credentials, mask};
use formwork_reviews::hide_users_in_warnings;
use serde_json::json;
use std::collections::BTreeMap;

pub(super) const TYPE: &str = "review_plan";
/// The first number for a hidden credential. The plan's own numbers count from 0.
const FIRST_SECRET: usize = 500_000;

pub(super) fn converted(mut answer: Json) -> Json {
    if answer.pointer("/plan/users").is_none() {
        hide_users_in_warnings(&mut answer);
    }
    hide_credentials(&mut answer);
    answer
}

/// Masks the credentials in the whole properties of each target, and in both sides of a changed configuration. There, equal
/// ones get equal numbers, so that the plan still shows which have changed.
fn hide_credentials(part: &mut Json) {
    let is_target = part.get(PLUGIN_NAMESPACE).is_some();
    let is_change = part["name"] == CONFIG;
    for item in part.as_array_mut().into_iter().flatten() {
        hide_credentials(item);
    }
    let mut numbers = BTreeMap::new();
    let mut numbered = |value: &Json| {
        let next = FIRST_SECRET + numbers.len();
        json!({ SECRET_PLACEHOLDER: *numbers.entry(value.to_string()).or_insert(next) })
    };
    for (key, member) in part.as_object_mut().into_iter().flatten() {
        match key.as_str() {
            CONFIG if is_target => replace_credentials(member, |_| mask()),
            "before" | "after" if is_change => replace_credentials(member, &mut numbered),
            _ => hide_credentials(member),
        }
    }
}

fn replace_credentials(config: &mut Json, mut placeholder: impl FnMut(&Json) -> Json) {
    for path in credentials::in_settings(&Expr::Plain(config.clone())) {
        if let Some(value) = path.get_mut(config) {
            *value = placeholder(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_header_still_shows_as_changed() {
        for (after, is_same) in [("old", true), ("new", false)] {
            let [before, after] = ["old", after].map(|value| json!({ "headers": { "Cookie": value } }));
            let change = converted(json!({ "name": "config", "before": before, "after": after }));
            assert_eq!(change["before"] == change["after"], is_same, "{change}");
        }
    }

    #[test]
    fn the_values_of_a_targets_headers_are_masked() {
        let config =
            json!({ "address": "consul.example", "header": [{ "name": "Cookie", "value": "sunshine" }] });
        let change = json!({
            "diff": { "desired": { "namespace": "C", "config": config } },
            "properties": [{ "name": "config", "before": config, "after": config }],
        });
        let shown = converted(json!({ "plan": { "changes": [change] } })).to_string();
        let counts = ["sunshine", "Cookie", "consul.example"].map(|text| shown.matches(text).count());
        assert_eq!(counts, [0, 3, 3], "{shown}");
    }

    #[test]
    fn a_warning_keeps_the_name_of_a_stack_only_if_the_plan_lists_its_users() {
        let warning = json!({ "precise_code": "outputs-in-use", "message": "used by `payroll`" });
        let mut answer = json!({ "plan": { "warnings": [warning] } });
        assert!(!converted(answer.clone()).to_string().contains("payroll"));
        answer["plan"]["users"] = json!([{ "stack": "payroll" }]);
        assert_eq!(converted(answer.clone()), answer);
    }
}
