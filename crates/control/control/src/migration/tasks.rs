//! Converts the tasks of release 0.1.0, which did not store how a task began.

use formwork_core_model::Json;
use formwork_platform::records::shown;
use formwork_store_core::backend::{StoreResult, Tables};
use formwork_store_core::{Link, ListQuery, StoredObject};
use serde_json::json;

pub(super) const TYPE: &str = "task";

/// The document of a task, with its first state. Its creator stays unknown.
pub(super) fn converted(tables: &mut dyn Tables, task: &StoredObject) -> StoreResult<Json> {
    if !task.doc["system"]["placement"].is_null() {
        return Ok(task.doc.clone());
    }
    let link = Link { field: "task_id".to_owned(), to: task.id.clone() };
    let query = ListQuery { limit: 1, ..ListQuery::of_type("task_transition").linked(link) };
    let first_move = tables.objects(&query)?.items.first().and_then(|entry| shown(entry).ok());
    Ok(with_placement(task.doc.clone(), &first_move.unwrap_or_default()))
}

/// Adds the state that the first move has left, or else the present one.
fn with_placement(mut doc: Json, first_move: &Json) -> Json {
    if let Some(present) = doc["system"]["state"].as_str() {
        let state = first_move["from_state"].as_str().unwrap_or(present);
        let placement = json!({ "state": state, "principal_kind": null, "principal_id": null });
        doc["system"]["placement"] = placement;
    }
    doc
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_began_where_its_first_move_did() {
        for (first_move, state) in [(json!({ "from_state": "new" }), "new"), (Json::Null, "done")] {
            let task = with_placement(json!({ "system": { "state": "done" } }), &first_move);
            assert_eq!(task["system"]["placement"]["state"], state);
        }
    }
}
