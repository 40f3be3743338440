//! Finds the changes inside a string that holds a JSON document, such as a policy.

use formwork_core_model::{Amend, Amendment, Json, Path, same};
use std::cmp::Reverse;

/// A declared document, with the amendments that turn it into the live one.
#[derive(Clone, Debug)]
pub struct DocumentChange {
    /// The declared document.
    pub declared: Json,
    /// Their paths start at the document.
    pub amendments: Vec<Amendment>,
}

impl DocumentChange {
    /// `None` unless the strings hold two different objects, or two different lists.
    pub(crate) fn between(declared: &str, live: &str) -> Option<Self> {
        let declared: Json = serde_json::from_str(declared).ok()?;
        let mut amendments = Vec::new();
        compare(&Path::root(), &declared, &serde_json::from_str(live).ok()?, &mut amendments);
        let is_inside = !amendments.first()?.path.is_root();
        is_inside.then_some(Self { declared, amendments })
    }
}

fn compare(path: &Path, old: &Json, new: &Json, found: &mut Vec<Amendment>) {
    match (old, new) {
        _ if same(old, new) => {}
        (Json::Object(old), Json::Object(new)) => {
            for (key, member) in old {
                let path = path.key(key.as_str());
                match new.get(key) {
                    Some(other) => compare(&path, member, other, found),
                    None => found.push(Amendment { path, op: Amend::Remove }),
                }
            }
            for (key, member) in new.iter().filter(|(key, _)| !old.contains_key(*key)) {
                found.push(Amendment { path: path.key(key.as_str()), op: Amend::Add(member.clone()) });
            }
        }
        (Json::Array(old), Json::Array(new)) => compare_lists(path, old, new, found),
        _ => found.push(Amendment { path: path.clone(), op: Amend::Replace(new.clone()) }),
    }
}

/// Edits each old element into its successor, so that the code of its other parts stays.
fn compare_lists(path: &Path, old: &[Json], mut new: &[Json], found: &mut Vec<Amendment>) {
    let added =
        |index: usize, item: &Json| Amendment { path: path.index(index), op: Amend::Add(item.clone()) };
    for (index, item) in old.iter().enumerate() {
        let Some(at) = successor(item, &old[index + 1..], new) else {
            found.push(Amendment { path: path.index(index), op: Amend::Remove });
            continue;
        };
        found.extend(new[..at].iter().map(|item| added(index, item)));
        compare(&path.index(index), item, &new[at], found);
        new = &new[at + 1..];
    }
    found.extend(new.iter().map(|item| added(old.len(), item)));
}

/// The position of the new element that equals an old one, or else is most like it and not more like a `later` one.
fn successor(item: &Json, later: &[Json], new: &[Json]) -> Option<usize> {
    if let Some(equal) = new.iter().position(|other| same(item, other)) {
        return Some(equal);
    }
    let is_free = |other: &&Json| later.iter().all(|rival| likeness(rival, other) <= likeness(item, other));
    let free = new.iter().take_while(is_free).enumerate();
    free.min_by_key(|(_, other)| Reverse(likeness(item, other))).map(|(at, _)| at)
}

/// The number of equal members of two objects. Equal values are more alike than any others.
fn likeness(one: &Json, other: &Json) -> usize {
    if same(one, other) {
        return usize::MAX;
    }
    one.as_object().into_iter().flatten().filter(|(key, member)| same(member, &other[*key])).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::amend;

    #[test]
    fn the_amendments_turn_any_list_into_any_other() {
        let lists = [
            "[]",
            "[1]",
            "[1,2,3]",
            "[3,1]",
            "[4,2,5,6]",
            r#"[{"a":1,"b":2}]"#,
            r#"[{"a":2},{"a":1,"c":[]},1]"#,
        ];
        for old in lists {
            for new in lists.into_iter().filter(|new| *new != old) {
                let mut change = DocumentChange::between(old, new).unwrap();
                amend(&mut change.declared, &change.amendments);
                assert_eq!(change.declared.to_string(), new, "from {old}");
            }
        }
    }
}
