//! Tells the objects of one row apart. A replacement of another type, or at another target, may have the native id of
//! the object that it replaces.
//!
//! Besides its current object, a row may have deposed ones.

use formwork_core_model::{Action, NativeId, Object, Row, Step};

/// Whether two records of a row are of one object.
pub(crate) fn is_same_object(one: &Object, other: &Object) -> bool {
    one.native_id == other.native_id
        && one.type_name == other.type_name
        && one.target.name == other.target.name
}

/// The object of a row that a step means by a native id. A cleanup never means the row's current object.
pub fn object_for_step<'r>(row: &'r Row, step: &Step, native_id: &NativeId) -> Option<&'r Object> {
    match deposed_position(row, step, native_id) {
        Some(position) => row.deposed.get(position),
        None if matches!(step.action, Action::Cleanup { .. }) => None,
        None => row.current.as_ref().filter(|object| object.native_id == *native_id),
    }
}

/// The position among a row's deposed objects of the one that a step means by a native id; `None` if it means the
/// current object, or none.
pub(crate) fn deposed_position(row: &Row, step: &Step, native_id: &NativeId) -> Option<usize> {
    let has_id = |object: &Object| object.native_id == *native_id;
    let fits = |object: &Object| {
        has_id(object) && object.type_name == step.type_name && object.target.name == step.target.name
    };
    if let Some(position) = row.deposed.iter().position(fits) {
        return Some(position);
    }
    // After a move, a step may name another target than its object does.
    let is_cleanup = matches!(step.action, Action::Cleanup { .. });
    let means_current =
        row.current.as_ref().is_some_and(|object| fits(object) || has_id(object) && !is_cleanup);
    if means_current { None } else { row.deposed.iter().position(has_id) }
}
