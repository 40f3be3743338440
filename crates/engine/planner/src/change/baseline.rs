//! The baseline of drift: the response to an object's last write, except for the values that the write did not change.
//!
//! The response must have the live values, since references are resolved from it. So the earlier ones are marks in its
//! member [`BASELINE`]. A response without marks is its own baseline.

use super::declared::is_empty;
use super::ignored::edited;
use super::with_values;
use formwork_core_model::group::{GroupChanges, InnerAction, RESOURCES, inner_path};
use formwork_core_model::reserved::{ATTEMPTED, BASELINE};
use formwork_core_model::{
    Certainty, Json, Object, Patch, Path, Planned, Segment, Step, Stored, canonical, same,
};
use std::borrow::Cow;

/// The values that a response's marks stand for. Null is no value.
pub fn baseline_marks(response: &Stored) -> Vec<(Path, Stored)> {
    entries(response, BASELINE)
}

/// A response with the values of its marks in place of its own.
pub fn baseline_in(response: &Stored) -> Cow<'_, Stored> {
    let marks = baseline_marks(response);
    if marks.is_empty() { Cow::Borrowed(response) } else { Cow::Owned(with_values(response, &marks)) }
}

/// A response with marks that give it another baseline at some paths, which consist of keys.
pub fn with_baseline(response: &Stored, values: &[(Path, Stored)]) -> Stored {
    with_entries(response, BASELINE, values)
}

/// A response without the marks at or below the selected paths.
pub fn without_baseline(response: &Stored, is_selected: impl Fn(&Path) -> bool) -> Stored {
    let mut marks = baseline_marks(response);
    marks.retain(|(path, _)| !is_selected(path));
    with_baseline(&without_member(response, BASELINE), &marks)
}

/// The entries of a member that has values by their JSON pointers.
fn entries(response: &Stored, member: &str) -> Vec<(Path, Stored)> {
    let key = |escaped: &str| Segment::Key(escaped.replace("~1", "/").replace("~0", "~").into());
    let members = response.at(&Path::of([member])).and_then(|entries| entries.members()).unwrap_or_default();
    members
        .into_iter()
        .map(|(pointer, value)| (pointer.split('/').skip(1).map(key).collect(), value))
        .collect()
}

fn with_entries(response: &Stored, member: &str, values: &[(Path, Stored)]) -> Stored {
    let entry = |(path, value): &(Path, Stored)| (Path::of([member, path.pointer().as_str()]), value.clone());
    with_values(response, &values.iter().map(entry).collect::<Vec<_>>())
}

pub(super) fn without_member(response: &Stored, member: &str) -> Stored {
    let path = Path::of([member]);
    if response.at(&path).is_some() { edited(response, vec![(path, None)]) } else { response.clone() }
}

/// Notes in a group's response what an update is about to change, so that a run which fails excuses only that. Each entry is
/// a planned value, or null for any value. After an earlier run that has left no such note, everything stays excused.
pub fn note_attempt(step: &Step, object: &mut Object) {
    let is_noted = object.echo.at(&Path::of([ATTEMPTED])).is_some();
    if object.certainty != Certainty::Certain && !is_noted {
        return;
    }
    let mut planned = Vec::new();
    if !matches!(step.patch, Patch::Final(_)) {
        planned.push((Path::root(), Stored::default()));
    }
    for change in GroupChanges::decode(step).objects {
        let path = Path::of([RESOURCES, change.moved_from.unwrap_or(change.address)]);
        if change.action != InnerAction::Update || change.moved_from.is_some() {
            planned.push((path.key(GONE), Stored::default()));
        }
        for attribute in change.attributes {
            let [Segment::Key(name), rest @ ..] = attribute.path else { continue };
            let value = attribute.after.and_then(Planned::as_plain).filter(|_| rest.is_empty());
            let scalar = value.filter(|value| !value.is_array() && !value.is_object());
            planned.push((path.key(&**name), scalar.cloned().unwrap_or_default().into()));
        }
    }
    let mut noted =
        if object.certainty == Certainty::Certain { Vec::new() } else { entries(&object.echo, ATTEMPTED) };
    for (path, value) in planned {
        // Either of two runs may have set its value.
        let is_disputed = noted.iter().any(|(other, earlier)| *other == path && *earlier != value);
        noted.push((path, if is_disputed { Stored::default() } else { value }));
    }
    let cleared = with_values(&object.echo, &[(Path::of([ATTEMPTED]), Stored::empty_object())]);
    object.echo = with_entries(&cleared, ATTEMPTED, &noted);
}

/// The key of the note that a run may remove an object from its address.
const GONE: &str = "$gone";

/// Whether a run that has not ended well may have given an attribute of a group's object its live value, or removed the
/// object.
pub(super) fn is_attempted(object: &Object, path: &Path, live: &Json) -> bool {
    let Some(noted) = object.echo.at(&Path::of([ATTEMPTED])) else { return true };
    let is_whole = inner_path(path).is_some_and(|(_, within)| within.is_empty());
    let path = if is_whole { path.key(GONE) } else { path.segments().iter().take(3).cloned().collect() };
    let value_at = |path: &Path| noted.at(&Path::of([path.pointer().as_str()])).map(|value| value.masked());
    value_at(&Path::root()).is_some()
        || value_at(&path).is_some_and(|planned| planned.is_null() || is_equivalent(&planned, live))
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
