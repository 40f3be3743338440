//! Converts the eval runs that earlier releases counted as passed although an item was in error, so that they open no
//! promotion gate.

use formwork_core_model::Json;

pub(super) const TYPE: &str = "eval_run";

pub(super) fn converted(mut doc: Json) -> Json {
    let has_errors = doc["system"]["errored_count"].as_u64().is_some_and(|count| count > 0);
    if has_errors && doc["system"]["passed"] == true {
        doc["system"]["passed"] = false.into();
    }
    doc
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_run_with_an_item_in_error_has_not_passed() {
        let run = |passed: Option<bool>, errors: u64| json!({ "system": { "passed": passed, "errored_count": errors } });
        assert_eq!(converted(run(Some(true), 1)), run(Some(false), 1));
        for unchanged in [run(Some(true), 0), run(None, 1)] {
            assert_eq!(converted(unchanged.clone()), unchanged);
        }
    }
}
