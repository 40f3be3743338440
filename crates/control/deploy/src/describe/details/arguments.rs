//! The arguments of a data source that is read during the apply.
//!
//! All are shown, and not only those that differ: the last read may never have reached the resources that use it.

use super::PropertyChange;
use super::provider::put;
use formwork_core_model::{Patch, Path, PlannedLeaf, Step, Stored, StoredLeaf, Tree};
use indexmap::IndexMap;
use std::convert::Infallible;

/// The arguments of the last read; `None` for a first read, or if the plan does not have them.
pub(crate) fn earlier(step: &Step) -> Option<Stored> {
    let Patch::Final(patch) = &step.patch else { return None };
    let Ok(mut arguments) = step.after.as_ref()?.try_map::<_, Infallible>(&mut |_, leaf| {
        Ok(match leaf {
            PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest) => {
                Some(Stored::Leaf(StoredLeaf::Digest(*digest)))
            }
            // The patch has every argument with an unknown value.
            PlannedLeaf::Unknown { .. } => None,
        })
    });
    for change in patch {
        arguments = put(arguments, change.path.segments(), change.before.clone());
    }
    arguments
}

/// Each argument of this read or of the last one, with its values in both.
pub(super) fn changes(step: &Step) -> Vec<PropertyChange> {
    let mut arguments: IndexMap<_, PropertyChange> = IndexMap::new();
    for (name, value) in step.after.as_ref().and_then(Tree::members).unwrap_or_default() {
        arguments.entry(name).or_default().after = Some(value);
    }
    for (name, value) in earlier(step).and_then(|all| all.members()).unwrap_or_default() {
        arguments.entry(name).or_default().before = Some(value);
    }
    let patch = step.patch_operations();
    let mut all = Vec::new();
    for (name, argument) in arguments {
        let change = patch.iter().find(|change| change.path == Path::of([&name]));
        all.push(PropertyChange { name, place: change.and_then(|change| change.place.clone()), ..argument });
    }
    all
}
