//! Drift of secrets. No read returns their values, so the provider names those that changed, in [`CHANGED_SECRETS`].

use super::view::View;
use formwork_core_model::{CHANGED_SECRETS, Json, Object, PatchOp, Path, Planned, Stored, StoredLeaf, mask};

/// The secrets that were sent to an object and have been changed or removed since. Both values of each are masks.
pub fn changed_secrets(object: &Object, observed: &Stored) -> Vec<PatchOp> {
    let mut found = Vec::new();
    if let Some(reported) = View::of(observed).member(CHANGED_SECRETS) {
        collect(reported, View::of(&object.sent), &Path::root(), &mut found);
    }
    found
}

fn collect(
    reported: View<'_, StoredLeaf>,
    sent: View<'_, StoredLeaf>,
    path: &Path,
    found: &mut Vec<PatchOp>,
) {
    if let View::Json(Json::Bool(exists)) = reported
        && !path.is_root()
        && sent.has_secret()
    {
        found.push(PatchOp {
            path: path.clone(),
            before: Some(Stored::Plain(mask())),
            after: exists.then(|| Planned::Plain(mask())),
            drift: true,
            immutable: false,
            place: None,
        });
    }
    for (name, member) in reported.members() {
        // A value that is secret as a whole does not show its keys.
        let sent = if matches!(sent, View::Digest(_)) { Some(sent) } else { sent.member(name) };
        if let Some(sent) = sent {
            collect(member, sent, &path.key(name), found);
        }
    }
}
