//! A report is a plugin's account of one resource's plan, from which a plan in Terraform's format is assembled.
//!
//! It has members of that format, such as `resource_changes` and `output_changes`. Their `before` and `after` have a
//! [`mask`](crate::mask) for each secret, and an [`unknown`] for each value that only the apply gives. Its other members may
//! have secrets in the clear.

use crate::Json;
use crate::reserved::UNKNOWN_PLACEHOLDER;

/// The placeholder for a value that is known only after the apply.
pub fn unknown(is_secret: bool) -> Json {
    serde_json::json!({ UNKNOWN_PLACEHOLDER: is_secret })
}

/// Whether a value is an [`unknown`].
pub fn is_unknown(value: &Json) -> bool {
    value.as_object().is_some_and(|members| members.len() == 1) && value[UNKNOWN_PLACEHOLDER].is_boolean()
}

/// Visits the `before` and the `after` of each object and output in a report.
pub fn for_each_value(report: &mut Json, visit: &mut dyn FnMut(&mut Json)) {
    let mut visit_both = |change: &mut Json| {
        for side in ["before", "after"] {
            if let Some(value) = change.get_mut(side) {
                visit(value);
            }
        }
    };
    if let Some(Json::Array(objects)) = report.get_mut("resource_changes") {
        objects.iter_mut().filter_map(|object| object.get_mut("change")).for_each(&mut visit_both);
    }
    if let Some(Json::Object(outputs)) = report.get_mut("output_changes") {
        outputs.values_mut().for_each(&mut visit_both);
    }
}

/// Masks the strings that have a secret, and the objects that have one in a key.
pub fn conceal(value: &mut Json, has_secret: &dyn Fn(&str) -> bool) {
    match value {
        Json::String(text) if has_secret(text) => *value = crate::mask(),
        Json::Object(members) if members.keys().any(|key| has_secret(key)) => *value = crate::mask(),
        Json::Object(members) => members.values_mut().for_each(|member| conceal(member, has_secret)),
        Json::Array(items) => items.iter_mut().for_each(|item| conceal(item, has_secret)),
        _ => {}
    }
}
