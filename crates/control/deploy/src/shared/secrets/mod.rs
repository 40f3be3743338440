//! Keeps a value secret across applies, whatever their sources mark, and finds its users.

pub mod attributes;
pub mod former_secrets;
pub mod kept_secrecy;
pub mod kept_write_only;
pub mod later_secrets;
pub mod users;

use formwork_core_model::{ExprLeaf, Part, Row, SlotId, Stored, StoredLeaf, Visibility};
use formwork_planner::IgnoredChanges;

/// One of a row's values without its ignored parts, which an apply copies from the live object.
pub(crate) fn managed(row: &Row, value: &Stored) -> Stored {
    let ignored = IgnoredChanges::from_metadata(row.declared_metadata());
    ignored.map_or_else(|| value.clone(), |ignored| ignored.removed_from(value))
}

/// Whether a declared leaf is a secret, or contains or refers to one.
pub fn is_secret(leaf: &ExprLeaf) -> bool {
    match leaf {
        ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious => true,
        ExprLeaf::Ref(reference) => reference.visibility == Visibility::Opaque,
        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => parts.iter().any(|part| match part {
            Part::Text(_) => false,
            Part::Ref(reference) => reference.visibility == Visibility::Opaque,
            Part::Secret(_) => true,
        }),
        ExprLeaf::Once(inner) => inner.leaves().any(is_secret),
    }
}

/// The slots of the secrets that are sealed in a value.
pub(crate) fn sealed_slots(value: &Stored) -> impl Iterator<Item = &SlotId> {
    value
        .leaves()
        .filter_map(|leaf| if let StoredLeaf::Sealed { slot, .. } = leaf { Some(slot) } else { None })
}
