//! The part of a live object that counts as the resource.
//!
//! It is the fields that a manager owns, and those of the prior properties. Ownership alone is not enough: a change by
//! another manager takes the field away, and would hide the new value. Defaults, and what others add, are in neither.
//!
//! **Invariant:** projecting an unchanged object with the result as prior properties gives the same result.

use super::defaults::is_default;
use super::fields::{Selector, is_leaf};
use super::{items, quantity};
use crate::kinds::Kind;
use formwork_core_model::{Json, Path};
use serde_json::Map;

/// How one object is projected.
pub(super) struct Projection {
    /// The built-in kind. The server rewrites and omits values only in those.
    pub(super) kind: Option<&'static Kind>,
    /// Whether the owned fields include defaults, as they do unless they were set by server-side apply.
    pub(super) owns_defaults: bool,
    /// Whether the owned fields include those of other managers, which may have defaults among them.
    pub(super) has_additions: bool,
    /// Whether to leave out the fields that no schema has.
    pub(super) only_known: bool,
}

/// The ownership and the prior state of one value, which decide whether it is shown.
#[derive(Clone, Copy)]
pub(super) struct Guide<'a> {
    /// Its node in the owned fields.
    pub(super) owned: Option<&'a Json>,
    /// Its node in the fields of all managers, which shows how lists and maps are merged.
    pub(super) all: Option<&'a Json>,
    pub(super) prior: Option<&'a Json>,
    /// Whether it lies in a value that is replaced as a whole.
    pub(super) is_atomic: bool,
}

impl<'a> Guide<'a> {
    /// The guide for the member or item under a key of the field sets, whose prior value is `prior`.
    fn child(self, key: &str, prior: Option<&'a Json>) -> Self {
        let owned = self.owned.and_then(|node| node.get(key));
        let all = self.all.and_then(|node| node.get(key));
        Self { owned, all, prior: prior.filter(|prior| !prior.is_null()), is_atomic: self.is_atomic }
    }

    /// Whether the value is part of the resource: it is inside an atomic value, is owned, or was there before.
    fn is_wanted(self) -> bool {
        self.is_atomic || self.owned.is_some() || self.prior.is_some()
    }
}

impl Projection {
    /// Projects an object. `path` has the names that lead to it.
    pub(super) fn object<'a>(
        &self,
        live: &'a Map<String, Json>,
        guide: Guide<'_>,
        path: &mut Vec<&'a str>,
    ) -> Map<String, Json> {
        let mut shown = Map::new();
        for (name, value) in live {
            let child = guide.child(&format!("f:{name}"), guide.prior.and_then(|prior| prior.get(name)));
            if !child.is_wanted() || value.is_null() {
                continue;
            }
            path.push(name);
            // Leave out the server's defaults where they were not declared and, if asked, fields that no schema has.
            let is_noise = self.kind.is_some_and(|kind| {
                let may_be_default =
                    child.prior.is_none() && (guide.is_atomic || self.owns_defaults || self.has_additions);
                may_be_default && is_default(path, value, live) || self.only_known && !kind.has_field(path)
            });
            if !is_noise && let Some(value) = self.value(value, child, path) {
                shown.insert(name.clone(), value);
            }
            path.pop();
        }
        // The server omits zero values. One that is still ours has not been changed.
        let prior = if self.kind.is_some() { guide.prior.and_then(Json::as_object) } else { None };
        for (name, value) in prior.into_iter().flatten().filter(|(name, _)| !live.contains_key(*name)) {
            if is_zero(value) && (guide.is_atomic || guide.child(&format!("f:{name}"), None).owned.is_some())
            {
                shown.insert(name.clone(), value.clone());
            }
        }
        shown
    }

    /// Projects any value; `None` if nothing is left of a collection that had no prior value.
    fn value<'a>(&self, live: &'a Json, guide: Guide<'_>, path: &mut Vec<&'a str>) -> Option<Json> {
        let guide = Guide { is_atomic: guide.is_atomic || guide.all.is_some_and(is_leaf), ..guide };
        let (shown, was_emptied) = match live {
            Json::Object(members) => {
                let shown = self.object(members, guide, path);
                let was_emptied = shown.is_empty() && !members.is_empty();
                (Json::Object(shown), was_emptied)
            }
            Json::Array(items) => {
                let shown = match guide.all.and_then(Json::as_object) {
                    Some(nodes) if !guide.is_atomic => self.keyed_list(items, nodes, guide, path),
                    _ => self.atomic_list(items, guide, path),
                };
                let was_emptied = shown.is_empty() && !items.is_empty();
                (Json::Array(shown), was_emptied)
            }
            scalar => {
                // Keep the declared spelling of a quantity, such as `0.5` for `500m`.
                let is_respelled = |prior: &&Json| {
                    *prior != scalar
                        && self.kind.is_some_and(|kind| kind.is_quantity(path))
                        && quantity::are_equal(prior, scalar)
                };
                (guide.prior.filter(is_respelled).unwrap_or(scalar).clone(), false)
            }
        };
        if was_emptied && guide.prior.is_none() { None } else { Some(shown) }
    }

    /// Projects a list that is replaced as a whole: every item is shown, and is matched with a prior one by position.
    fn atomic_list<'a>(&self, live: &'a [Json], guide: Guide<'_>, path: &mut Vec<&'a str>) -> Vec<Json> {
        let project = |(index, item): (usize, &'a Json)| {
            let prior = guide.prior.and_then(|prior| prior.get(index));
            let guide = Guide { owned: None, all: None, prior, is_atomic: true };
            // An item keeps its place even if it has only defaults.
            self.value(item, guide, path).unwrap_or_else(|| Json::Object(Map::new()))
        };
        live.iter().enumerate().map(project).collect()
    }

    /// Projects a list whose items are identified by keys or values. `nodes` has the field set of each managed item.
    fn keyed_list<'a>(
        &self,
        live: &'a [Json],
        nodes: &Map<String, Json>,
        guide: Guide<'_>,
        path: &mut Vec<&'a str>,
    ) -> Vec<Json> {
        let selectors: Vec<_> = nodes.keys().filter_map(|key| Some((key, Selector::parse(key)?))).collect();
        let prior = guide.prior.map_or_default(items);
        let mut shown = Vec::new();
        // Whether the prior item at an index is still in the live list.
        let is_left = |index: usize| {
            let finds = |selector: &Selector| {
                selector.position(prior) == Some(index) && selector.position(live).is_some()
            };
            selectors.iter().any(|(_, selector)| finds(selector))
        };
        for (at, item) in live.iter().enumerate() {
            // An item that admission added has no manager.
            let Some((key, selector)) = selectors.iter().find(|(_, selector)| selector.selects(item)) else {
                continue;
            };
            let mut position = selector.position(prior);
            // Items with the same keys, such as a port with two names, are told apart by their order.
            let repeats: Vec<usize> =
                (0..prior.len()).filter(|index| selector.may_select(&prior[*index])).collect();
            if repeats.len() > 1 {
                let earlier = live[..at].iter().filter(|other| selector.selects(other)).count();
                position = repeats.get(earlier).copied().or(position);
            }
            // An item like a missing one, and in its place, is that item with an edited key, such as a port's number.
            let is_foreign = position.is_none() && !guide.child(key, None).is_wanted();
            if is_foreign && let Selector::Keys(keys) = selector {
                let is_like = prior.get(shown.len()).is_some_and(|prior| differs_only_in(keys, prior, item));
                position = Some(shown.len()).filter(|index| is_like && !is_left(*index));
            }
            let mut child = guide.child(key, position.map(|index| &prior[index]));
            if !child.is_wanted() {
                continue;
            }
            // Prior properties lack secrets, and the engine knows those only by position. An item that has moved shows
            // no more than it did before.
            if position.is_some_and(|index| index != shown.len()) && !self.owns_defaults {
                child.owned = None;
            }
            // The owned fields are those of the first.
            if repeats.len() > 1 && position != repeats.first().copied() {
                child.owned = None;
            }
            shown.extend(self.value(item, child, path));
        }
        shown
    }
}

/// Whether a live item has all scalar members of a prior one, apart from its keys.
fn differs_only_in(keys: &Map<String, Json>, prior: &Json, live: &Json) -> bool {
    let mut members = prior.as_object().into_iter().flatten();
    members.all(|(name, value)| {
        keys.contains_key(name) || value.is_object() || value.is_array() || live[name] == *value
    })
}

/// Whether a value is a zero value of Go, which the server omits.
fn is_zero(value: &Json) -> bool {
    match value {
        Json::Null => true,
        Json::Bool(flag) => !flag,
        Json::Number(number) => number.as_i64() == Some(0),
        Json::String(text) => text.is_empty(),
        Json::Array(items) => items.is_empty(),
        Json::Object(members) => members.values().all(is_zero),
    }
}

/// The declared fields that the answer lacks. The server silently drops a field whose feature gate is off.
pub(crate) fn dropped_fields(declared: &Json, answered: &Json) -> Vec<Path> {
    fn collect(declared: &Json, answered: &Json, path: &Path, found: &mut Vec<Path>) {
        for (name, value) in declared.as_object().into_iter().flatten() {
            match answered.get(name) {
                None if !is_zero(value) => found.push(path.key(name.as_str())),
                Some(kept) => collect(value, kept, &path.key(name.as_str()), found),
                None => {}
            }
        }
        if items(declared).len() == items(answered).len() {
            for (index, (item, kept)) in items(declared).iter().zip(items(answered)).enumerate() {
                // The server may have changed the order.
                if ["name", "port", "containerPort", "mountPath"].iter().all(|key| item[key] == kept[key]) {
                    collect(item, kept, &path.index(index), found);
                }
            }
        }
    }
    let mut found = Vec::new();
    collect(declared, answered, &Path::root(), &mut found);
    found
}
