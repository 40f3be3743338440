//! The names by which `--adopt` and `--discard` refer to a resource.

use formwork_model::{Json, Plan, Step};

/// The names of a step's resource, shortest first: `LABEL`, `STACK/LABEL` and `STACK/TYPE/LABEL`.
pub fn decision_names(plan: &Plan, step: &Step) -> [String; 3] {
    let stack = plan.stacks.iter().find(|stack| stack.id == step.stack);
    let stack = stack.map_or(step.stack.as_str(), |stack| &*stack.key.name);
    let type_name = &step.type_name;
    let label = &step.label;
    [label.to_string(), format!("{stack}/{label}"), format!("{stack}/{type_name}/{label}")]
}

/// The metadata of an unknown create's failure, with `unknown_outcome`: the shortest name that no other resource of the
/// plan has.
pub(crate) fn with_name(meta: Option<Json>, plan: &Plan, step: &Step) -> Json {
    let namesakes = plan.steps.iter().filter(|other| other.label == step.label && other.row != step.row);
    let taken: Vec<String> = namesakes.flat_map(|other| decision_names(plan, other)).collect();
    let [label, in_stack, full] = decision_names(plan, step);
    let name = [label, in_stack].into_iter().find(|name| !taken.contains(name)).unwrap_or(full);
    let mut members = match meta {
        Some(Json::Object(members)) => members,
        Some(other) => serde_json::Map::from_iter([("details".to_owned(), other)]),
        None => serde_json::Map::new(),
    };
    members.insert("unknown_outcome".to_owned(), name.into());
    Json::Object(members)
}
