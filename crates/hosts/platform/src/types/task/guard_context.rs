//! The data that a guard reads. A guard is the JSON Logic condition of a task's transition.

use super::state::TaskState;
use super::transition::Move;
use crate::json_logic;
use crate::node::Node;
use formwork_core_model::Json;
use serde_json::json;

/// Each root of the data with its members; `None` where any path may follow.
const ROOTS: [(&str, Option<&[&str]>); 5] = [
    ("task", Some(&["id", "title", "name", "state", "status", "assignee", "payload", "last_result"])),
    ("transition", Some(&["name"])),
    ("principal", Some(&["kind", "id"])),
    ("payload", None),
    ("actor", Some(&[])),
];

/// The `task` that guards and the expressions of actions read.
pub fn task_data(id: &str, properties: &Json, task_state: &TaskState) -> Json {
    json!({
        "id": id,
        "title": properties["name"],
        "name": properties["name"],
        "state": task_state.state,
        "status": task_state.status,
        "assignee": properties["assignee"],
        "payload": properties["payload"],
        "last_result": task_state.last_result,
    })
}

/// The data for an open task with these properties that is about to leave its state.
pub(super) fn build(id: &str, properties: &Json, task_state: &TaskState, request: &Move) -> Json {
    json!({
        "task": task_data(id, properties, task_state),
        "transition": { "name": request.transition },
        "principal": { "kind": request.by.kind, "id": request.by.id() },
        "payload": properties["payload"],
        "actor": request.by.id(),
    })
}

/// For each path that a guard reads and the data never has, the end of a sentence about the guard. Such a
/// path would read as null, which lets a task through many a guard that should stop it.
pub(crate) fn unknown_reads(guard: Node<'_>) -> Vec<String> {
    let mut problems = Vec::new();
    for problem in json_logic::paths(guard).into_iter().filter_map(unknown_read) {
        if !problems.contains(&problem) {
            problems.push(problem);
        }
    }
    problems
}

/// The problem with one path, if its root or its first member does not exist.
fn unknown_read(path: &str) -> Option<String> {
    if path.is_empty() {
        return None;
    }
    let mut segments = path.split('.');
    let root = segments.next()?;
    let Some((_, members)) = ROOTS.iter().find(|(known, _)| *known == root) else {
        let roots = ROOTS.map(|(root, _)| root).join(", ");
        return Some(format!("reads '{path}', but a guard can only read: {roots}"));
    };
    let members = (*members)?;
    let member = segments.next()?;
    if members.contains(&member) {
        return None;
    }
    let known =
        if members.is_empty() { "no members".to_owned() } else { format!("only: {}", members.join(", ")) };
    Some(format!("reads '{path}', but '{root}' has {known}"))
}
