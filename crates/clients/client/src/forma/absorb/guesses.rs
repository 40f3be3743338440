//! Guesses which variable a drifted value comes from, by comparing values. An evaluation then tests each guess.

use formwork_core_model::{Amend, Amendment, Json, Path, Segment, as_text, same};

/// The amendments of `variables`, an object of their values, that may each cause an amendment of a `declared` value.
pub(super) fn guesses(variables: &Json, declared: &Json, wanted: &Amendment) -> Vec<Amendment> {
    let Some((last, above)) = wanted.path.segments().split_last() else { return Vec::new() };
    let parent = above.iter().cloned().collect::<Path>().get(declared).unwrap_or(&Json::Null);
    let old = wanted.path.get(declared).unwrap_or(&Json::Null);
    let mut found = Vec::new();
    for (path, value) in parts(variables, &Path::root()) {
        let guess = match (&wanted.op, last, value) {
            (Amend::Replace(new), ..) => replacement(value, old, new).map(|new| (path, Amend::Replace(new))),
            (Amend::Remove, ..) if same(value, old) => Some((path, Amend::Remove)),
            (Amend::Add(new), Segment::Key(_), _) if is_unset_like(value, new) => {
                Some((path, Amend::Replace(new.clone())))
            }
            (Amend::Add(_), Segment::Key(key), Json::Object(members))
                if members.keys().all(|key| parent.get(key).is_some()) =>
            {
                Some((path.key(key.clone()), wanted.op.clone()))
            }
            (Amend::Add(_), Segment::Index(index), Json::Array(items)) => {
                position_in(items, parent, *index).map(|index| (path.index(index), wanted.op.clone()))
            }
            _ => None,
        };
        found.extend(guess.map(|(path, op)| Amendment { path, op }));
    }
    found
}

/// All members and elements of a value, at any depth.
fn parts<'v>(value: &'v Json, at: &Path) -> Vec<(Path, &'v Json)> {
    let mut found: Vec<(Path, &Json)> = match value {
        Json::Object(members) => members.iter().map(|(key, member)| (at.key(key.as_str()), member)).collect(),
        Json::Array(items) => items.iter().enumerate().map(|(index, item)| (at.index(index), item)).collect(),
        _ => Vec::new(),
    };
    let deeper: Vec<_> = found.iter().flat_map(|(path, part)| parts(part, path)).collect();
    found.extend(deeper);
    found
}

/// Whether a value is null, or an empty collection of the kind of a `new` one.
fn is_unset_like(value: &Json, new: &Json) -> bool {
    match (value, new) {
        (Json::Object(members), Json::Object(_)) => members.is_empty(),
        (Json::Array(items), Json::Array(_)) => items.is_empty(),
        _ => value.is_null(),
    }
}

/// The position among `items` that corresponds to one in a declared list which has them all, or one element for each.
fn position_in(items: &[Json], declared: &Json, index: usize) -> Option<usize> {
    let declared = declared.as_array()?;
    if declared.len() == items.len() {
        return Some(index);
    }
    let start = (0..=declared.len()).find(|start| declared[*start..].starts_with(items))?;
    Some(index.saturating_sub(start).min(items.len()))
}

/// The value that turns `old` into `new`, if `old` is a variable's `value` or has its text.
fn replacement(value: &Json, old: &Json, new: &Json) -> Option<Json> {
    if same(value, old) {
        return Some(new.clone());
    }
    if [value, old, new].iter().any(|value| value.is_object() || value.is_array() || value.is_null()) {
        return None;
    }
    let [part, old, new] = [value, old, new].map(as_text);
    let is_like_value = |other: &Json| std::mem::discriminant(other) == std::mem::discriminant(value);
    old.match_indices(&part).find_map(|(at, _)| {
        let text = new.strip_prefix(&old[..at])?.strip_suffix(&old[at + part.len()..])?;
        if value.is_string() {
            Some(text.into())
        } else {
            serde_json::from_str(text).ok().filter(is_like_value)
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::amend;
    use serde_json::json;

    #[test]
    fn a_variable_is_found_as_a_whole_value_inside_a_string_and_inside_a_collection() {
        let at = Path::of(["x"]);
        for (variable, declared, path, op, expected) in [
            (json!(7), json!(7), at.clone(), Amend::Replace(json!(30)), json!(30)),
            (
                json!({ "n": 2 }),
                json!("v2: 2 cores"),
                at.clone(),
                Amend::Replace(json!("v2: 8 cores")),
                json!({ "n": 8 }),
            ),
            (
                json!({ "a": 1 }),
                json!({ "a": 1, "b": 2 }),
                at.key("c"),
                Amend::Add(json!(3)),
                json!({ "a": 1, "c": 3 }),
            ),
            (json!([2, 4]), json!([1, 2, 4]), at.index(2), Amend::Add(json!(3)), json!([2, 3, 4])),
            (json!([2, 4]), json!([1, 2, 4]), at.index(1), Amend::Remove, json!([4])),
        ] {
            let mut variables = json!({ "v": variable, "other": "unrelated" });
            let found = guesses(&variables, &json!({ "x": declared }), &Amendment { path, op });
            amend(&mut variables, &found);
            assert_eq!(variables, json!({ "v": expected, "other": "unrelated" }));
        }
    }
}
