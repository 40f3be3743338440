//! The values that others have added to an object, which its plugin reports beside the properties in [`ADDED`]. A plan
//! removes only those that it is asked to.

use super::{ChangeDecision, with_values};
use formwork_core_model::reserved::{ADDED, REMOVED};
use formwork_core_model::{PatchOp, Path, Step, Stored};

/// The added values in a read, each with the path at which a declaration would have it.
pub fn added_values(observed: &Stored) -> Vec<(Path, Stored)> {
    let parse = |entry: Stored| Some((path_of(&entry)?, entry.at(&Path::of(["value"]))?));
    entries(observed).into_iter().filter_map(parse).collect()
}

/// A decision whose update also removes the added values at some paths.
pub(crate) fn removing(decision: ChangeDecision, observed: &Stored, removed: &[Path]) -> ChangeDecision {
    let mut patch = match decision {
        _ if removed.is_empty() => return decision,
        ChangeDecision::NoOp | ChangeDecision::Record => Vec::new(),
        ChangeDecision::Update { patch } | ChangeDecision::Undetermined { patch, may_replace: false, .. } => {
            patch
        }
        ChangeDecision::Replace { .. } | ChangeDecision::Undetermined { .. } => return decision,
    };
    for (path, value) in added_values(observed).into_iter().filter(|(path, _)| removed.contains(path)) {
        patch.push(PatchOp { drift: true, ..PatchOp::new(path, Some(value), None) });
    }
    ChangeDecision::Update { patch }
}

/// The prior properties of a step's update, with the added values that it must remove.
pub fn with_removals(step: &Step, prior: Stored) -> Stored {
    let (Some(recorded), Some(seen)) = (&step.recorded, &step.before) else { return prior };
    let mut removed = entries(seen);
    removed.retain(|entry| path_of(entry).is_some_and(|path| recorded.removed.contains(&path)));
    if removed.is_empty() {
        prior
    } else {
        with_values(&prior, &[(Path::of([REMOVED]), Stored::array(removed))])
    }
}

fn entries(observed: &Stored) -> Vec<Stored> {
    super::ignored::items(observed.at(&Path::of([ADDED])).unwrap_or_default())
}

fn path_of(entry: &Stored) -> Option<Path> {
    serde_json::from_value(entry.at(&Path::of(["path"]))?.into_plain()?).ok()
}
