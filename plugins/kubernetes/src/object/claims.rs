//! The size of a claim, which can only grow. No I/O.

use super::quantity::is_less;
use super::text;
use formwork_core_model::{Json, Path};

pub(crate) const CLAIM_TYPE: &str = "K8S::Core::PersistentVolumeClaim";

pub(crate) fn size_path() -> Path {
    Path::of(["spec", "resources", "requests", "storage"])
}

/// The reason to reject a smaller size for a live claim. One that its volume has not reached is left to the server,
/// which may take it as the correction of a failed expansion.
pub(crate) fn shrink_refusal(live: &Json, desired: &Json) -> Option<String> {
    let path = size_path();
    let present = path.get(live)?.as_str()?;
    let wanted = path.get(desired)?.as_str()?;
    let is_refused = live["kind"] == "PersistentVolumeClaim"
        && is_less(wanted, present)
        && !is_less(text(&live["status"]["capacity"]["storage"]), wanted);
    is_refused.then(|| format!("a claim cannot shrink, so declare its size as {present}"))
}
