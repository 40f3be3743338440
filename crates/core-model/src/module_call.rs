//! The changes that a step makes inside a module call. The names that the core shares with the plugin are re-exported.

pub use formwork_model::module_call::*;

use crate::{Action, Json, Patch, PatchOp, Path, Segment, Step};
use serde::{Deserialize as _, Serialize};

/// The changes of a module call's step; none for any other step.
pub fn changes(step: &Step) -> &[PatchOp] {
    match &step.patch {
        Patch::Final(patch) if is_module(&step.type_name) => patch,
        _ => &[],
    }
}

/// The address of each object that a step changes inside a module, with what happens to it.
pub fn inner_actions(step: &Step) -> impl Iterator<Item = (&str, InnerAction)> {
    changes(step).iter().filter_map(|change| match inner_path(&change.path)? {
        (address, [Segment::Key(key)]) if &**key == ACTION => {
            Some((address, InnerAction::deserialize(change.after.as_ref()?.as_plain()?).ok()?))
        }
        _ => None,
    })
}

/// Whether a step creates a call that could not be planned beforehand, because its target was not known.
pub fn is_unplanned(step: &Step) -> bool {
    is_module(&step.type_name)
        && matches!(step.action, Action::Create | Action::Replace)
        && changes(step).iter().all(|change| change.path != Path::of([PLANNED]))
}

/// One change of an object that a plan showed. The plugin reads it as [`formwork_model::module_call::Approved`].
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Approved {
    /// Where, in the call's properties.
    pub path: Path,
    /// The new value; null if it is removed or open.
    pub after: Json,
    /// Whether the new value is unknown or secret, so that any will do.
    pub is_open: bool,
}

/// The changes of objects that a step may make; `None` if it [is unplanned](is_unplanned), and may create any.
pub fn approved(step: &Step) -> Option<Vec<Approved>> {
    let of = |change: &PatchOp| {
        let after = change.after.as_ref().map_or(Some(Json::Null), |after| after.as_plain().cloned());
        Approved { path: change.path.clone(), is_open: after.is_none(), after: after.unwrap_or_default() }
    };
    let inner = changes(step).iter().filter(|change| inner_path(&change.path).is_some());
    (!is_unplanned(step)).then(|| inner.map(of).collect())
}
