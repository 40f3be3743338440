//! Finds the edits that give a declaration the changes of a patch, and keep its own edits.

use formwork_core_model::{Amend, Amendment, Json, Path, same};
use std::collections::BTreeSet;

/// The result of a three-way merge of the value before a patch, the patched value and the declared one. The first two
/// may have a provider's defaults, which stay undeclared.
#[derive(Default)]
pub(super) struct Merge {
    pub(super) amendments: Vec<Amendment>,
    /// Whether the declaration has changed a patched part in another way.
    pub(super) conflict: bool,
}

impl Merge {
    /// Merges one value. Null stands for an absent one.
    pub(super) fn value(&mut self, path: &Path, before: &Json, patched: &Json, declared: &Json) {
        if same(before, patched) || same(patched, declared) {
            return;
        }
        match (patched, declared) {
            (Json::Object(members), Json::Object(_)) => {
                let mut names: BTreeSet<&String> = members.keys().collect();
                names.extend(before.as_object().into_iter().flat_map(serde_json::Map::keys));
                for name in names {
                    self.value(&path.key(name.as_str()), &before[name], &patched[name], &declared[name]);
                }
            }
            (Json::Array(items), Json::Array(own)) => {
                self.list(path, before.as_array().map_or_default(Vec::as_slice), items, own);
            }
            (_, Json::Null) => self.push(path.clone(), Amend::Add(changed_part(before, patched))),
            _ => {
                self.conflict |= !same(before, declared);
                let op = if patched.is_null() { Amend::Remove } else { Amend::Replace(patched.clone()) };
                self.push(path.clone(), op);
            }
        }
    }

    /// Merges a list. A patch changes elements in place and appends new ones, unless the list is atomic.
    fn list(&mut self, path: &Path, before: &[Json], patched: &[Json], declared: &[Json]) {
        let has = |list: &[Json], item: &Json| list.iter().any(|other| same(other, item));
        if before.iter().all(|item| has(patched, item)) && patched.iter().all(|item| has(before, item)) {
            // Only the order has changed.
            if before != patched {
                self.conflict |= before != declared;
                self.push(path.clone(), Amend::Replace(Json::Array(patched.to_vec())));
            }
            return;
        }
        // A provider may have answered in another order.
        let mut aligned = before.to_vec();
        aligned.sort_by_cached_key(|item| {
            patched.iter().position(|other| other["name"] == item["name"]).unwrap_or(usize::MAX)
        });
        let names: BTreeSet<&str> = before.iter().filter_map(|item| item["name"].as_str()).collect();
        let before = if names.len() == before.len() { aligned.as_slice() } else { before };
        for at in 0..before.len().max(patched.len()) {
            let old = before.get(at).filter(|item| !has(patched, item));
            let new = patched.get(at).filter(|item| !has(before, item) && !has(declared, item));
            let own = declaring(declared, old).or_else(|| declaring(declared, new));
            match (own.filter(|own| !has(patched, &declared[*own])), new) {
                (Some(own), Some(new)) => {
                    self.value(&path.index(own), old.unwrap_or(&Json::Null), new, &declared[own]);
                }
                (Some(own), None) => self.push(path.index(own), Amend::Remove),
                (None, Some(new)) => {
                    self.conflict |= old.is_some();
                    self.push(path.index(declared.len()), Amend::Add(new.clone()));
                }
                (None, None) => {}
            }
        }
    }

    fn push(&mut self, path: Path, op: Amend) {
        self.amendments.push(Amendment { path, op });
    }
}

/// The index of the element that declares an item, or else of one with its name.
fn declaring(declared: &[Json], item: Option<&Json>) -> Option<usize> {
    let item = item?;
    let has_name = |own: &Json| item["name"].is_string() && own["name"] == item["name"];
    declared.iter().position(|own| is_part_of(own, item)).or_else(|| declared.iter().position(has_name))
}

/// Whether two values differ only by members that the second has in addition.
fn is_part_of(part: &Json, whole: &Json) -> bool {
    match (part, whole) {
        (Json::Object(members), Json::Object(_)) => {
            members.iter().all(|(name, member)| is_part_of(member, &whole[name]))
        }
        (Json::Array(items), Json::Array(others)) => {
            items.len() == others.len()
                && items.iter().zip(others).all(|(item, other)| is_part_of(item, other))
        }
        _ => same(part, whole),
    }
}

/// A patched value without the members that it had before.
fn changed_part(before: &Json, patched: &Json) -> Json {
    let Json::Object(members) = patched else { return patched.clone() };
    let changed = members.iter().filter(|(name, member)| !same(&before[name.as_str()], member));
    Json::Object(changed.map(|(name, member)| (name.clone(), changed_part(&before[name], member))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::amend;
    use serde_json::json;

    /// The amended declaration; `None` for a conflict.
    fn merged(values: [Json; 3]) -> Option<Json> {
        let [before, patched, mut declared] = values.map(|value| json!({ "spec": value }));
        let mut merge = Merge::default();
        merge.value(&Path::root(), &before, &patched, &declared);
        amend(&mut declared, &merge.amendments);
        (!merge.conflict).then(|| declared["spec"].take())
    }

    #[test]
    fn a_declaration_keeps_its_edits_and_gains_no_default_of_the_provider() {
        let live = |image: &str| json!([{ "name": "web", "image": image, "port": 80, "pull": "Always" }]);
        let source = |image: &str| json!([{ "name": "web", "image": image, "port": 81 }]);
        assert_eq!(merged([live("v1"), live("v2"), source("v1")]), Some(source("v2")));
        assert_eq!(merged([live("v1"), live("v2"), source("v2")]), Some(source("v2")));
        assert_eq!(merged([live("v1"), live("v2"), source("v3")]), None);
    }

    #[test]
    fn a_list_gains_and_loses_the_elements_of_the_patch() {
        assert_eq!(merged([json!([1]), json!([1, 2]), json!([1, 3])]), Some(json!([1, 3, 2])));
        assert_eq!(merged([json!([1]), json!([1, 2]), json!([2, 1])]), Some(json!([2, 1])));
        assert_eq!(merged([json!([1, 2]), json!([2]), json!([1, 2, 3])]), Some(json!([2, 3])));
    }
}
