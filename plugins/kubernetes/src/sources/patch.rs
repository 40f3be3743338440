//! The three ways to change a manifest: remove a path, merge an object, set a path.

use crate::kinds::{Kind, ListType};
use formwork_core_model::{Json, Selector};
use serde_json::Map;

/// Removes what a path selects. Returns whether there was anything.
pub(super) fn remove(value: &mut Json, path: &[Selector]) -> bool {
    // In a list, a name that is not a position applies to every element.
    let Some((first, rest)) = path.split_first() else { return false };
    match (value, first) {
        (Json::Array(items), Selector::Name(_)) if first.position().is_none() => {
            any(items.iter_mut(), |item| remove(item, path))
        }
        (Json::Object(members), Selector::Name(key) | Selector::Key(key)) if rest.is_empty() => {
            members.shift_remove(&**key).is_some()
        }
        (Json::Array(items), _) if rest.is_empty() => {
            let found = items.iter().enumerate().position(|(at, item)| selects(first, at, item));
            found.map(|at| items.remove(at)).is_some()
        }
        (value, _) => any(parts(value, first).into_iter(), |part| remove(part, rest)),
    }
}

/// Sets what a path selects, and creates the objects that lead to it. Returns whether it selects anything.
pub(super) fn set(value: &mut Json, path: &[Selector], new: &Json) -> bool {
    let Some((first, rest)) = path.split_first() else {
        value.clone_from(new);
        return true;
    };
    // A key before the last step may name an element of a list, so it must exist.
    let can_create = matches!(path.last(), Some(Selector::Name(_) | Selector::Key(_)))
        && path.iter().rev().skip(1).all(|step| matches!(step, Selector::Name(_)));
    if value.is_null() && can_create {
        *value = Map::new().into();
    }
    match (value, first) {
        (Json::Array(items), Selector::Name(_)) if first.position().is_none() => {
            any(items.iter_mut(), |item| set(item, path, new))
        }
        (Json::Object(members), Selector::Name(key) | Selector::Key(key)) if can_create => {
            set(members.entry(&**key).or_insert(Json::Null), rest, new)
        }
        (value, _) => any(parts(value, first).into_iter(), |part| set(part, rest, new)),
    }
}

/// Applies a change to every value. Returns whether it had an effect on one.
fn any<'v>(values: impl Iterator<Item = &'v mut Json>, mut change: impl FnMut(&mut Json) -> bool) -> bool {
    let mut is_found = false;
    for value in values {
        is_found |= change(value);
    }
    is_found
}

/// The existing members or elements that one step selects.
fn parts<'v>(value: &'v mut Json, step: &Selector) -> Vec<&'v mut Json> {
    match (value, step) {
        (Json::Object(members), Selector::Each) => members.values_mut().collect(),
        (Json::Object(members), Selector::Name(key) | Selector::Key(key)) => {
            members.get_mut(&**key).into_iter().collect()
        }
        (Json::Array(items), _) => items
            .iter_mut()
            .enumerate()
            .filter(|(at, item)| selects(step, *at, item))
            .map(|(_, item)| item)
            .collect(),
        _ => Vec::new(),
    }
}

/// Whether a step selects the list element at a position: as a wildcard, by its `name`, or by that position.
fn selects(step: &Selector, position: usize, element: &Json) -> bool {
    match step {
        Selector::Each => true,
        Selector::Key(name) => element["name"] == **name,
        Selector::Index(_) | Selector::Name(_) => step.position() == Some(position),
    }
}

/// Merges a patch into the value at `path` of an object of a kind.
///
/// # Errors
/// An element of a list that is merged by a key lacks that key.
pub(super) fn merge<'p>(
    value: &mut Json,
    patch: &'p Json,
    kind: Option<&Kind>,
    path: &mut Vec<&'p str>,
) -> Result<(), String> {
    match (patch, kind.and_then(|kind| kind.list_type(path)), value) {
        (Json::Object(changes), _, value) => {
            if !value.is_object() {
                *value = Map::new().into();
            }
            let Json::Object(members) = value else { return Ok(()) };
            for (key, change) in changes {
                if change.is_null() {
                    members.shift_remove(key);
                    continue;
                }
                path.push(key);
                merge(members.entry(key).or_insert(Json::Null), change, kind, path)?;
                path.pop();
            }
        }
        // A keyed list is merged element by element. Any other list is replaced.
        (Json::Array(changes), Some(ListType::Map(keys)), Json::Array(items)) if !changes.is_empty() => {
            for change in changes {
                if let Some(key) = keys.first().filter(|key| change[**key].is_null()) {
                    return Err(format!("Each element of `{}` in `merge` needs a `{key}`", path.join(".")));
                }
                // A port's protocol is a key too, but is rarely written.
                let is_same = |item: &Json| {
                    keys.iter().all(|key| {
                        let [own, wanted] = [&item[*key], &change[*key]];
                        own == wanted || wanted.is_null() || own.is_null() && *wanted == "TCP"
                    })
                };
                let mut positions: Vec<usize> = items.iter().position(is_same).into_iter().collect();
                if let Some(&first) = positions.first() {
                    // Of a repeated entry the last one counts, so all are changed.
                    let is_repeat =
                        |at: &usize| keys.iter().all(|key| items[*at][*key] == items[first][*key]);
                    positions.extend((first + 1..items.len()).filter(is_repeat));
                } else {
                    positions.push(items.len());
                    items.push(Json::Null);
                }
                for at in positions {
                    merge(&mut items[at], change, kind, path)?;
                }
            }
        }
        (_, _, value) => value.clone_from(patch),
    }
    Ok(())
}
