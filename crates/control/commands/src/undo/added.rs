//! Finds the properties that a later declaration has added. Omitting one does not bring back the value that it had.

use formwork_core_model::{FieldHint, Json, NestedHints, Path, Row, Schema, Segment, Stored, mask};
use formwork_platform::Platform;

/// A property or a nested key that only the later declaration has.
pub(super) struct Added {
    pub(super) path: Path,
    /// Whether its provider keeps the value if it is omitted again.
    pub(super) has_default: bool,
}

/// The values that `later` declares and `earlier` does not, apart from secrets. Both are masked.
pub(super) fn added(schema: &Schema, earlier: &Json, later: &Json) -> Vec<Added> {
    let mut found = Vec::new();
    for (name, value) in later.as_object().into_iter().flatten() {
        if let Some(property) = schema.property(name) {
            let versions = Versions { earlier: &earlier[name], later: value };
            visit(Path::of([name]), versions, &property.hint, property.within.as_deref(), &mut found);
        }
    }
    found
}

#[derive(Clone, Copy)]
struct Versions<'a> {
    earlier: &'a Json,
    later: &'a Json,
}

fn visit(
    path: Path,
    versions: Versions<'_>,
    hint: &FieldHint,
    within: Option<&NestedHints>,
    found: &mut Vec<Added>,
) {
    let Versions { earlier, later } = versions;
    if hint.write_only
        || hint.opaque
        || hint.create_only
        || later.is_null()
        || [earlier, later].contains(&&mask())
    {
        return;
    }
    match (earlier, later, within) {
        (Json::Null, ..) => found.push(Added { path, has_default: hint.has_provider_default }),
        (Json::Object(_), Json::Object(members), Some(hints)) => {
            for (name, later) in members {
                let key = hints.key(name);
                visit(
                    path.key(name.as_str()),
                    Versions { earlier: &earlier[name], later },
                    &key.hint,
                    Some(&key.within),
                    found,
                );
            }
        }
        // The elements of a longer list cannot be paired.
        (Json::Array(earlier), Json::Array(later), _) => {
            if let ([earlier], [later]) = (&earlier[..], &later[..]) {
                visit(path.index(0), Versions { earlier, later }, hint, within, found);
            }
        }
        _ => {}
    }
}

/// The value that a read has at a path, if a declaration can send it. Some providers answer an empty text for no value, and refuse
/// it as an input.
pub(super) fn sendable(read: &Stored, path: &Path) -> Option<Stored> {
    let mut value = read.clone();
    for segment in path.segments() {
        // A provider returns a block as a list of one.
        value = value.child(segment).or_else(|| value.child(&Segment::Index(0))?.child(segment))?;
    }
    let value = value.into_plain().filter(|value| !value.is_null() && value.as_str() != Some(""))?;
    Some(Stored::Plain(value))
}

/// Whether a value is one that providers return for a property which is not set.
pub(super) fn is_blank(value: &Json) -> bool {
    match value {
        Json::Null | Json::Bool(false) => true,
        Json::Array(items) => items.is_empty(),
        Json::Object(members) => members.is_empty(),
        _ => value == "" || value == 0,
    }
}

/// Whether a property limits what a row's object may do. No undo clears it.
pub(super) fn is_restriction(row: &Row, name: &str) -> bool {
    let value = row.current.as_ref().and_then(|object| object.echo.at(&Path::of([name])));
    value.is_some_and(|value| Platform::is_restriction(&row.type_name, name, &value.comparable()))
}

/// The name of the top-level property that a path is in.
pub(super) fn property_of(path: &Path) -> &str {
    match path.segments().first() {
        Some(Segment::Key(name)) => name,
        _ => "",
    }
}
