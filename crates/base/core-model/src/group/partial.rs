//! A step that `--only` limits to some objects of its group.
//!
//! The plugin's response has the other objects as they were read. Nobody has accepted their drift, so the row keeps them
//! as they were last applied.

use super::{GroupChanges, RESOURCES};
use crate::reserved::PARTIAL;
use crate::{Action, OMITTED_SECRETS, Patch, PatchOp, Path, Planned, Step, Stored};
use indexmap::IndexMap;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Marks a group's step as limited to the objects that it lists.
pub fn mark_partial(step: &mut Step) {
    let mark = PatchOp {
        path: Path::of([PARTIAL]),
        before: None,
        after: Some(Planned::Plain(true.into())),
        drift: false,
        immutable: false,
        place: None,
    };
    match (&step.action, &mut step.patch) {
        (Action::Update | Action::Record, Patch::Final(patch)) => patch.push(mark),
        (Action::Record, patch) => *patch = Patch::Final(vec![mark]),
        _ => {}
    }
}

/// Puts the `earlier` attributes of the objects that a partial step leaves out into its response.
pub fn keep_unselected(step: &Step, earlier: &Stored, response: &mut Stored) {
    let mark = Path::of([PARTIAL]);
    if step.patch_operations().iter().all(|change| change.path != mark) {
        return;
    }
    let mut changed = BTreeSet::new();
    for object in GroupChanges::decode(step).objects {
        changed.insert(object.address);
        changed.extend(object.moved_from);
    }
    let mut objects = members(response, &Path::of([RESOURCES]));
    let mut secrets = members(response, &Path::of([OMITTED_SECRETS, RESOURCES]));
    for (address, attributes) in members(earlier, &Path::of([RESOURCES])) {
        let own_secrets = Path::of([OMITTED_SECRETS, RESOURCES, &*address]);
        // An attribute that has become secret must not stay in the clear.
        let has_new_secret =
            members(response, &own_secrets).keys().any(|name| attributes.at(&Path::of([&**name])).is_some());
        if changed.contains(&*address) || has_new_secret {
            continue;
        }
        if let Some(digests) = earlier.at(&own_secrets) {
            secrets.insert(Arc::clone(&address), digests);
        }
        objects.insert(address, attributes);
    }
    let mut whole = members(response, &Path::root());
    whole.insert(RESOURCES.into(), Stored::object(objects));
    if !secrets.is_empty() {
        let mut omitted = members(response, &Path::of([OMITTED_SECRETS]));
        omitted.insert(RESOURCES.into(), Stored::object(secrets));
        whole.insert(OMITTED_SECRETS.into(), Stored::object(omitted));
    }
    *response = Stored::object(whole);
}

fn members(value: &Stored, path: &Path) -> IndexMap<Arc<str>, Stored> {
    value.at(path).and_then(|found| found.members()).into_iter().flatten().collect()
}
