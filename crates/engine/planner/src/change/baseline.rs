//! The baseline of drift: the response to an object's last write, except for the values that the write did not change.
//!
//! The response must have the live values, since references are resolved from it. So the earlier ones are marks in its
//! member [`BASELINE`]. A response without marks is its own baseline.

use super::declared::is_empty;
use super::ignored::edited;
use super::with_values;
use formwork_core_model::group::{RESOURCES, inner_path};
use formwork_core_model::reserved::{ATTEMPTED, BASELINE};
use formwork_core_model::{Json, Path, Segment, Stored, canonical, same};
use std::borrow::Cow;

/// The values that a response's marks stand for. Null is no value.
pub fn baseline_marks(response: &Stored) -> Vec<(Path, Stored)> {
    let key = |escaped: &str| Segment::Key(escaped.replace("~1", "/").replace("~0", "~").into());
    let members = response.at(&Path::of([BASELINE])).and_then(|marks| marks.members()).unwrap_or_default();
    members
        .into_iter()
        .filter(|(pointer, _)| pointer.starts_with('/'))
        .map(|(pointer, value)| (pointer.split('/').skip(1).map(key).collect(), value))
        .collect()
}

/// A response with the values of its marks in place of its own.
pub fn baseline_in(response: &Stored) -> Cow<'_, Stored> {
    let marks = baseline_marks(response);
    if marks.is_empty() { Cow::Borrowed(response) } else { Cow::Owned(with_values(response, &marks)) }
}

/// A response with marks that give it another baseline at some paths, which consist of keys.
pub fn with_baseline(response: &Stored, values: &[(Path, Stored)]) -> Stored {
    let mark =
        |(path, value): &(Path, Stored)| (Path::of([BASELINE, path.pointer().as_str()]), value.clone());
    with_values(response, &values.iter().map(mark).collect::<Vec<_>>())
}

/// A response without the marks at or below the selected paths.
pub fn without_baseline(response: &Stored, is_selected: impl Fn(&Path) -> bool) -> Stored {
    let mut marks = baseline_marks(response);
    marks.retain(|(path, _)| !is_selected(path));
    with_baseline(&without_member(response, BASELINE), &marks)
}

/// The place of the note that a response's value is Formwork's own: a source declared it, and has then dropped it.
pub(super) fn own_note(path: &Path) -> Path {
    Path::of([BASELINE, format!("own{}", path.pointer()).as_str()])
}

/// Whether a `live` value that differs from its baseline is still the one that a source has dropped.
pub fn is_own_leftover(response: &Stored, path: &Path, live: &Json) -> bool {
    response.at(&own_note(path)).is_some()
        && response.at(path).is_some_and(|own| is_equivalent(&own.masked(), live))
}

pub(super) fn without_member(response: &Stored, member: &str) -> Stored {
    let path = Path::of([member]);
    if response.at(&path).is_some() { edited(response, vec![(path, None)]) } else { response.clone() }
}

/// A group's baseline, with the objects that its unfinished runs have created. The `read` has them as those runs left them.
pub(super) fn with_created(baseline: &Stored, read: &Stored) -> Stored {
    let attempted = read.at(&Path::of([ATTEMPTED])).and_then(|all| all.members()).unwrap_or_default();
    let mut created = Vec::new();
    for (address, left) in attempted {
        let path = Path::of([RESOURCES, &*address]);
        if baseline.at(&path).is_none() && !left.masked().is_null() {
            created.push((path, left));
        }
    }
    with_values(baseline, &created)
}

/// Whether a group's unfinished runs excuse a change at a path, because they began to change its object. One that they have
/// [created](with_created) has a baseline instead. If the `read` does not list the objects, all are excused.
pub(super) fn is_attempted(response: &Stored, read: &Stored, path: &Path) -> bool {
    let Some(attempted) = read.at(&Path::of([ATTEMPTED])) else { return true };
    inner_path(path).is_some_and(|(address, _)| {
        attempted.at(&Path::of([address])).is_some() && response.at(&Path::of([RESOURCES, address])).is_some()
    })
}

/// Whether two values differ only in the order of elements, in empty members, or in the formatting of JSON documents.
pub(super) fn is_equivalent(left: &Json, right: &Json) -> bool {
    left == right || same(&normalised(left), &normalised(right))
}

fn normalised(value: &Json) -> Json {
    let normal = match value {
        Json::Object(members) => {
            let members = members.iter().map(|(name, member)| (name.clone(), normalised(member)));
            Json::Object(members.filter(|(_, member)| !member.is_null()).collect())
        }
        Json::Array(items) => {
            let mut items: Vec<Json> = items.iter().map(normalised).filter(|item| !item.is_null()).collect();
            items.sort_by_cached_key(canonical);
            items.into()
        }
        Json::String(text) if text.trim_start().starts_with('{') => {
            serde_json::from_str(text).map_or_else(|_| value.clone(), |document| normalised(&document))
        }
        _ => value.clone(),
    };
    if is_empty(&normal) { Json::Null } else { normal }
}
