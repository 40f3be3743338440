//! Follows a run, to know which objects a kill would leave outside the state, and which ones it has begun to change. Nothing
//! here does I/O.

use super::inner_address;
use super::stored::CallState;
use formwork_model::Json;
use formwork_model::module_call::is_state_only;
use std::collections::{BTreeMap, BTreeSet};

/// The creates and imports of one run.
#[derive(Default)]
pub(super) struct Creates {
    /// The objects before the run, and in its latest state.
    before: BTreeMap<String, Json>,
    saved: BTreeMap<String, Json>,
    planned: BTreeSet<String>,
    /// Those that the program says it is creating, with their ids once it has.
    begun: BTreeMap<String, Option<String>>,
    /// Those that the user says exist, with their ids.
    adopted: BTreeMap<String, String>,
    /// The objects that the program has begun to change in any way, each with whether it has finished.
    changed: BTreeMap<String, bool>,
    /// How many changes of any kind the program has said it begins.
    pub(super) starts: usize,
}

impl Creates {
    /// Starts following a run that begins with the `stored` state. Objects that exist only in the state are not
    /// followed, since a kill cannot leave one behind.
    pub(super) fn new(
        stored: &CallState,
        mut planned: BTreeSet<String>,
        adopted: BTreeMap<String, String>,
    ) -> Self {
        planned.retain(|address| !is_state_only(address));
        let before = stored.attributes();
        Self { saved: before.clone(), before, planned, adopted, ..Self::default() }
    }

    /// Records a line that the program printed.
    pub(super) fn note(&mut self, event: &Json) {
        let hook = &event["hook"];
        let starts = event["type"] == "apply_start";
        self.starts += usize::from(starts);
        let address = inner_address(hook["resource"]["addr"].as_str().unwrap_or_default());
        if !starts && event["type"] != "apply_complete" {
            return;
        }
        self.changed.insert(address.to_owned(), !starts);
        if hook["action"] != "delete" && self.planned.contains(address) {
            let id = if !starts && hook["id_key"] == "id" { hook["id_value"].as_str() } else { None };
            self.begun.insert(address.to_owned(), id.map(str::to_owned));
        }
    }

    /// Records a state that the program saved.
    pub(super) fn note_saved(&mut self, stored: &CallState) {
        self.saved = stored.attributes();
    }

    /// Records that the program has saved all that it created.
    pub(super) fn note_orderly_end(&mut self) {
        self.planned.clear();
        self.begun.clear();
    }

    /// Whether the state has the new object of an address, and not only the one that it replaces. The two may have one
    /// id, and the program may have upgraded the old one's attributes.
    fn is_saved(&self, address: &str) -> bool {
        let Some(saved) = self.saved.get(address) else { return false };
        let is_complete = self.begun.get(address).is_some_and(Option::is_some);
        self.before.get(address).is_none_or(|old| {
            old != saved && (old["id"] != saved["id"] || is_complete || saved["id"].is_null())
        })
    }

    /// Records in `stored` the attributes that a failed run has `left` in the objects whose changes it has finished.
    pub(super) fn note_failure(&self, left: &Json, stored: &mut CallState) {
        let finished = self.changed.iter().filter(|(_, is_finished)| **is_finished);
        let attributes = finished.map(|(address, _)| (address.clone(), left[address].clone()));
        stored.attempted.get_or_insert_default().extend(attributes);
    }

    /// Lists in `stored` the objects that are attempted, and those that are not saved. Returns whether the latter have changed.
    pub(super) fn update(&self, stored: &mut CallState) -> bool {
        // The program does not say that it begins to move or to forget an object.
        let removed = self.before.keys().filter(|address| !self.saved.contains_key(*address));
        let attempted = self.changed.keys().chain(removed).map(|address| (address.clone(), Json::Null));
        stored.attempted.get_or_insert_default().extend(attempted);

        let adopted = self.adopted.iter().filter(|(address, _)| !self.saved.contains_key(*address));
        let begun = self.begun.clone().into_iter().filter(|(address, _)| !self.is_saved(address));
        let unsaved: BTreeMap<_, _> =
            adopted.map(|(address, id)| (address.clone(), Some(id.clone()))).chain(begun).collect();
        let pending: BTreeSet<_> =
            self.planned.iter().filter(|address| !self.is_saved(address)).cloned().collect();
        let has_news = unsaved != stored.unsaved || pending != stored.pending;
        stored.unsaved = unsaved;
        stored.pending = pending;
        has_news
    }
}

/// Says which objects a killed run may have created; `None` if there are none.
pub(super) fn described(doubts: &BTreeMap<String, Option<String>>) -> Option<String> {
    let named = doubts.iter().map(|(address, id)| {
        id.as_ref().map_or_else(|| format!("`{address}`"), |id| format!("`{address}` (id `{id}`)"))
    });
    let named = named.collect::<Vec<_>>().join(", ");
    (!named.is_empty()).then(|| format!("a killed run may have created {named} without saving them"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// A state whose objects `a_b.NAME` have these ids.
    fn state(objects: &[(&str, &str)]) -> CallState {
        let resource = |(name, id): &(&str, &str)| {
            let instances = json!([{ "attributes": { "id": id } }]);
            json!({ "module": "module.this", "mode": "managed", "type": "a_b", "name": name, "instances": instances })
        };
        let mut stored = CallState::new();
        stored.state = json!({ "resources": objects.iter().map(resource).collect::<Json>() }).to_string();
        stored
    }

    fn event(kind: &str, address: &str, id: Option<&str>) -> Json {
        let resource = json!({ "addr": format!("module.this.{address}") });
        json!({ "type": kind, "hook": { "resource": resource, "action": "create", "id_key": "id", "id_value": id } })
    }

    #[test]
    fn a_failed_run_lists_only_the_objects_that_it_began_to_change() {
        let before = state(&[("unreached", "1"), ("broken", "2"), ("forgotten", "3")]);
        let mut creates = Creates::new(&before, BTreeSet::new(), BTreeMap::new());
        creates.note(&event("apply_start", "a_b.new", None));
        creates.note(&event("apply_complete", "a_b.new", Some("4")));
        creates.note(&event("apply_start", "a_b.broken", None));
        creates.note(&event("apply_errored", "a_b.broken", None));
        let mut stored = state(&[("unreached", "1"), ("broken", "2"), ("new", "4")]);
        creates.note_saved(&stored);
        creates.update(&mut stored);
        creates.note_failure(&json!(stored.attributes()), &mut stored);
        assert_eq!(
            json!(stored.attempted),
            json!({ "a_b.broken": null, "a_b.forgotten": null, "a_b.new": { "id": "4" } })
        );
    }

    #[test]
    fn a_replacement_is_unsaved_while_the_state_has_the_old_object() {
        let mut stored = state(&[("old", "1")]);
        let planned = ["a_b.old", "a_b.later", "random_pet.name"].map(str::to_owned).into();
        let mut creates = Creates::new(&stored, planned, BTreeMap::new());
        creates.note(&event("apply_start", "random_pet.name", None));
        creates.note(&event("apply_start", "a_b.old", None));
        creates.note(&event("apply_complete", "a_b.old", Some("2")));
        assert!(creates.update(&mut stored));
        assert_eq!(
            json!([stored.unsaved, stored.pending, creates.starts]),
            json!([{ "a_b.old": "2" }, ["a_b.later", "a_b.old"], 2])
        );

        creates.note_saved(&state(&[("old", "2")]));
        creates.update(&mut stored);
        assert_eq!(json!([stored.unsaved, stored.pending]), json!([{}, ["a_b.later"]]));
    }

    #[test]
    fn a_replacement_with_the_id_of_the_old_object_is_not_taken_for_it() {
        let mut stored = state(&[("file", "digest")]);
        let mut creates = Creates::new(&stored, ["a_b.file".to_owned()].into(), BTreeMap::new());
        creates.note(&event("apply_complete", "a_b.file", Some("digest")));
        creates.update(&mut stored);
        assert_eq!(json!(stored.unsaved), json!({ "a_b.file": "digest" }));
    }

    #[test]
    fn an_adopted_object_stays_in_doubt_until_it_is_saved() {
        let mut stored = state(&[]);
        let adopted = [("a_b.found".to_owned(), "7".to_owned())].into();
        let mut creates = Creates::new(&stored, ["a_b.new".to_owned()].into(), adopted);
        creates.note(&event("apply_start", "a_b.new", None));
        creates.note_orderly_end();
        creates.update(&mut stored);
        assert_eq!(json!([stored.unsaved, stored.pending]), json!([{ "a_b.found": "7" }, []]));
    }
}
