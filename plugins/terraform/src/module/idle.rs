//! Recognises a module's plan that changes nothing (an idle plan). The state has all that `show` would print for
//! such a plan, which saves a run.

use super::instances::address_from_root;
use formwork_model::Json;
use serde_json::{Map, json};

/// Whether the messages of `plan -json` have had a summary, and any change.
#[derive(Default)]
pub(super) struct PlanActivity {
    has_summary: bool,
    has_change: bool,
}

impl PlanActivity {
    /// Takes one message of `plan -json` into account. One without a type counts as a change.
    pub(super) fn note(&mut self, message: &Json) {
        let members = |key: &str| message[key].as_object().into_iter().flat_map(Map::values);
        self.has_summary |= message["type"] == "change_summary";
        self.has_change |= match message["type"].as_str() {
            Some("change_summary") => {
                members("changes").any(|count| count.as_u64().is_some_and(|count| count > 0))
            }
            Some("outputs") => members("outputs").any(|output| output["action"] != "noop"),
            Some(kind) => kind.starts_with("planned_") || kind.starts_with("deferred_"),
            None => true,
        };
    }

    /// Whether the plan changes no object, no address and no output.
    pub(super) fn is_idle(&self) -> bool {
        self.has_summary && !self.has_change
    }
}

/// The plan that keeps a state as it is, in the form of `show -json`.
pub(super) fn plan_of(state: &Json) -> Json {
    let mut objects = Vec::new();
    let resources = state["resources"].as_array().into_iter().flatten();
    for resource in resources.filter(|resource| resource["mode"] == "managed") {
        let address = address_from_root(resource);
        for instance in resource["instances"].as_array().into_iter().flatten() {
            objects.push(json!({ "address": address, "change": { "after": instance["attributes"] } }));
        }
    }
    let outputs = state["outputs"].as_object().into_iter().flatten();
    let outputs: Map<String, Json> =
        outputs.map(|(name, output)| (name.clone(), json!({ "after": output["value"] }))).collect();
    json!({ "format_version": "1.0", "resource_changes": objects, "output_changes": outputs })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plan_with_a_summary_and_no_change_of_any_kind_is_idle() {
        let is_idle = |messages: &[&Json]| {
            let mut activity = PlanActivity::default();
            for message in messages {
                activity.note(message);
            }
            activity.is_idle()
        };
        let summary =
            |add: u8| json!({"type": "change_summary", "changes": {"add": add, "operation": "plan"}});
        let outputs = |action: &str| json!({"type": "outputs", "outputs": {"a": {"action": action}}});
        let moved = json!({"type": "planned_change", "change": {"action": "move"}});
        assert!(is_idle(&[&summary(0), &outputs("noop")]));
        assert!(!is_idle(&[&outputs("noop")]) && !is_idle(&[&summary(1)]));
        assert!(!is_idle(&[&summary(0), &outputs("update")]) && !is_idle(&[&moved, &summary(0)]));
    }
}
