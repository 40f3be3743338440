//! The data that the guard of a transition reads.

use crate::{Act, Node, json_logic};
use formwork_model::Json;
use serde_json::json;

/// Each root of the data with its members; `None` where any path may follow.
const ROOTS: [(&str, Option<&[&str]>); 5] = [
    ("task", Some(&["id", "title", "name", "state", "status", "assignee", "payload", "last_result"])),
    ("transition", Some(&["name"])),
    ("principal", Some(&["kind", "id"])),
    ("payload", None),
    ("actor", Some(&[])),
];

/// The data for an open task with these properties that is about to leave a state.
pub(super) fn of(act: &Act<'_>, properties: &Json, state: &str) -> Json {
    json!({
        "task": {
            "id": act.object.id,
            "title": properties["name"],
            "name": properties["name"],
            "state": state,
            "status": "open",
            "assignee": properties["assignee"],
            "payload": properties["payload"],
            // Only a dispatch sets it, and none runs here.
            "last_result": null,
        },
        "transition": { "name": act.body.get("transition") },
        "principal": { "kind": act.actor_kind, "id": act.actor },
        "payload": properties["payload"],
        "actor": act.actor,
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

fn unknown_read(path: &str) -> Option<String> {
    let mut segments = path.split('.');
    let root = segments.next().filter(|_| !path.is_empty())?;
    let Some((_, members)) = ROOTS.iter().find(|(known, _)| *known == root) else {
        let roots = ROOTS.map(|(root, _)| root).join(", ");
        return Some(format!("reads '{path}', but a guard can only read: {roots}"));
    };
    let (members, member) = ((*members)?, segments.next()?);
    if members.contains(&member) {
        return None;
    }
    let known =
        if members.is_empty() { "no members".to_owned() } else { format!("only: {}", members.join(", ")) };
    Some(format!("reads '{path}', but '{root}' has {known}"))
}
