//! The output by which an object that covers others, as a grant on all tables does, remembers how far it has reached.
//!
//! It advances without a write if new objects are already as declared. That is no drift, but it must be stored, or a later
//! change to one of them would count as nobody's.

use formwork_core_model::reserved::NEWEST;
use formwork_core_model::{Path, Stored, same};

/// Whether two reads differ in that output, and in nothing else.
pub(crate) fn differ_only_in_newest(earlier: &Stored, later: &Stored) -> bool {
    differ_only_in(&[NEWEST], earlier, later)
}

/// Whether two reads differ in some of these outputs, and in nothing else.
pub(super) fn differ_only_in(outputs: &[&str], earlier: &Stored, later: &Stored) -> bool {
    if outputs.iter().map(|name| Path::of([*name])).all(|path| earlier.at(&path) == later.at(&path)) {
        return false;
    }
    let rest = |read: &Stored| {
        let mut rest = read.comparable();
        if let Some(members) = rest.as_object_mut() {
            members.retain(|name, _| !outputs.contains(&name.as_str()));
        }
        rest
    };
    same(&rest(earlier), &rest(later))
}
