//! A user's request to replace an object, whether or not anything changed.

use formwork_core_model::{Path, PlanOverrides};

/// Requests that the next plan replaces a resource, by marking its whole object as immutable.
pub fn request_replacement(handling: &mut PlanOverrides) {
    handling.fixed = vec![Path::root()];
}

/// Whether [`request_replacement`] was called for a resource.
pub(crate) fn is_requested(handling: &PlanOverrides) -> bool {
    handling.fixed.iter().any(Path::is_root)
}
