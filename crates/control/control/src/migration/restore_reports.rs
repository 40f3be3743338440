//! Converts the restore reports of release 0.4.0 and earlier, which name a lasting effect only in a resource's reason.

use formwork_core_model::Json;

/// The document of a report, with `lasting_effect` wherever a reason names one.
pub(super) fn converted(mut doc: Json) -> Json {
    for entry in doc.get_mut("entries").and_then(Json::as_array_mut).into_iter().flatten() {
        if let Some(resource) = entry.get_mut("resource") {
            mark_lasting_effect(resource);
        }
    }
    for resource in doc.get_mut("completed").and_then(Json::as_array_mut).into_iter().flatten() {
        mark_lasting_effect(resource);
    }
    doc
}

fn mark_lasting_effect(resource: &mut Json) {
    if resource["reason"].as_str().is_some_and(|reason| reason.contains("not undone: ")) {
        resource["lasting_effect"] = true.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_a_reason_that_names_a_lasting_effect_sets_the_field() {
        let report =
            |resource: &Json| json!({ "entries": [{ "resource": resource }], "completed": [resource] });
        let lasting = json!({ "reason": "not undone: a hook ran" });
        let marked = json!({ "reason": "not undone: a hook ran", "lasting_effect": true });
        assert_eq!(converted(report(&lasting)), report(&marked));
        let other = report(&json!({ "reason": "its new safeguard stays" }));
        assert_eq!(converted(other.clone()), other);
    }
}
