//! The order in which a plan lists its changes. That of its steps would scatter the resources of a Pkl module.

use super::plan_summary::{sort_key, stack_of};
use formwork_api::view::Change;
use std::collections::{HashMap, HashSet};

/// Brings the resources of each Pkl file together, if there are several files. A module that is used more than once lists
/// them by label, since each use gives its labels a prefix.
pub(super) fn by_module(changes: &[Change]) -> Vec<&Change> {
    let mut first = HashMap::new();
    let mut places = HashSet::new();
    let mut repeated = HashSet::new();
    for (index, change) in changes.iter().enumerate() {
        let Some(module) = module_of(change) else { continue };
        first.entry(module).or_insert(index);
        // A resource that is moved and updated has two changes at one place.
        let place = change.place.as_ref().map(|place| (place.line, place.column));
        if change.details.moved_from.is_empty() && !places.insert((module, place)) {
            repeated.insert(module);
        }
    }
    let files: HashSet<&str> = changes.iter().filter_map(pkl_file).collect();
    let mut ordered: Vec<(usize, &Change)> = changes.iter().enumerate().collect();
    if files.len() > 1 {
        ordered.sort_by_cached_key(|&(index, change)| match module_of(change) {
            Some(module) => {
                (first[&module], repeated.contains(&module).then(|| sort_key(&change.logical_id)))
            }
            None => (index, None),
        });
    }
    ordered.into_iter().map(|(_, change)| change).collect()
}

/// The stack of a resource, and the Pkl file that declares it.
fn module_of(change: &Change) -> Option<(&str, &str)> {
    stack_of(change).zip(pkl_file(change))
}

fn pkl_file(change: &Change) -> Option<&str> {
    let file = change.place.as_ref()?.file.as_deref()?;
    (file.rsplit_once('.')?.1 == "pkl").then_some(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::view::decode;
    use serde_json::json;

    #[test]
    fn the_resources_of_each_use_of_a_module_are_together() {
        let declared = [
            ("key", "main.pkl", 1),
            ("api-role", "service.pkl", 1),
            ("web-role", "service.pkl", 1),
            ("bucket", "main.pkl", 2),
            ("api-task", "service.pkl", 2),
            ("web-task", "service.pkl", 2),
        ];
        let changes = declared.map(|(label, file, line)| {
            let place = json!({ "file": file, "line": line, "column": 1, "end_line": line, "end_column": 2 });
            let change = json!({ "stack": "s", "logical_id": label, "resource_type": "T", "action": "create",
                "shown_action": "create", "destroys": false, "place": place });
            decode(&change).expect("a change")
        });
        let labels: Vec<&str> = by_module(&changes).iter().map(|change| change.logical_id.as_str()).collect();
        assert_eq!(labels, ["key", "bucket", "api-role", "api-task", "web-role", "web-task"]);
    }
}
