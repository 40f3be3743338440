//! The creates that need `--adopt` or `--discard`, and the names by which those refer to a resource.
//!
//! A decision is the user's statement of the outcome of a create that was interrupted.

use crate::unknown_outcome::{findable, original_cause};
use formwork_core_model::{IntentKind, Json, Lookup, OpenIntent, Plan, Row, Step};

/// The names of a step's resource, shortest first: `LABEL`, `STACK/LABEL` and `STACK/TYPE/LABEL`.
pub fn decision_names(plan: &Plan, step: &Step) -> [String; 3] {
    let stack = plan.stack(&step.stack);
    let stack = stack.map_or(step.stack.as_str(), |stack| &*stack.key.name);
    let type_name = &step.type_name;
    let label = &step.label;
    [label.to_string(), format!("{stack}/{label}"), format!("{stack}/{type_name}/{label}")]
}

/// The shortest name of a step's resource that no other resource of the plan has.
pub fn shortest_name(plan: &Plan, step: &Step) -> String {
    let same_label = plan.steps.iter().filter(|other| other.label == step.label && other.row != step.row);
    let taken: Vec<String> = same_label.flat_map(|other| decision_names(plan, other)).collect();
    let [label, in_stack, full] = decision_names(plan, step);
    [label, in_stack].into_iter().find(|name| !taken.contains(name)).unwrap_or(full)
}

/// Whether a user may decide the outcome of a call. Only creates qualify. The exception is an accepted create of a
/// group type: its outcome is in the group's own state, which a decision would drop.
pub fn is_decidable(plan: &Plan, intent: &OpenIntent) -> bool {
    intent.kind == IntentKind::Create && !(plan.is_group(&intent.type_name) && intent.request_id.is_some())
}

/// Whether a row has a create whose outcome no further call can determine, so that its `Resolve` step fails without a
/// decision.
pub fn needs_decision(plan: &Plan, row: &Row) -> bool {
    let Some(intent) = row.intent.as_ref().filter(|intent| is_decidable(plan, intent)) else {
        return false;
    };
    if plan.types.get(&intent.type_name).is_some_and(|pinned| pinned.abilities.receipts) {
        // Repeating the call only reads its receipt, and an earlier operation has done that in vain.
        return intent.attempt > 1
            && row.failure.as_ref().is_some_and(|failure| original_cause(failure).is_some());
    }
    intent.request_id.is_none() && intent.lookup != Lookup::Token && !findable(intent)
}

/// The members of a failure's metadata. Any other value than an object becomes the member `details`.
pub(crate) fn meta_members(meta: Option<Json>) -> serde_json::Map<String, Json> {
    match meta {
        Some(Json::Object(members)) => members,
        Some(other) => serde_json::Map::from_iter([("details".to_owned(), other)]),
        None => serde_json::Map::new(),
    }
}

/// The metadata of an unknown create's failure, with `unknown_outcome`: the name that a decision takes.
pub(crate) fn with_name(meta: Option<Json>, plan: &Plan, step: &Step) -> Json {
    let mut members = meta_members(meta);
    members.insert("unknown_outcome".to_owned(), shortest_name(plan, step).into());
    Json::Object(members)
}
