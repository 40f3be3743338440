//! The change rule for an object that was not seen to become ready.

use super::Verdict;
use formwork_model::{Object, PatchOp};

/// Adjusts the verdict on an unready object. It is updated even if nothing differs, because only a write makes its
/// plugin wait for it.
pub fn until_ready(verdict: Verdict, object: &Object) -> Verdict {
    // A create that never finished has no response. The provider's own spellings then look like drift, which must not
    // cost the object its life.
    let is_spelling = |change: &PatchOp| change.immutable && change.drift && object.echo == object.sent;
    match verdict {
        Verdict::NoOp | Verdict::Record => Verdict::Update { patch: Vec::new() },
        Verdict::Undetermined { patch, .. } => Verdict::Update { patch },
        Verdict::Replace { mut patch, .. }
            if patch.iter().any(is_spelling) && patch.iter().all(|it| !it.immutable || is_spelling(it)) =>
        {
            patch.retain(|change| !change.immutable);
            Verdict::Update { patch }
        }
        Verdict::Update { .. } | Verdict::Replace { .. } => verdict,
    }
}
