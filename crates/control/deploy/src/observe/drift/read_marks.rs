//! The outputs by which a read says more about a difference than its values do.

use formwork_core_model::reserved::{MAY_BE_STALE, MIXED, UNWRITTEN};
use formwork_core_model::{
    InputLeaf, Inputs, InstanceKey, Json, OMITTED_SECRETS, Path, SecretSlots, Segment, Step, Stored,
    StoredLeaf, digest_of, sha256_hex,
};

/// Whether a read may differ only because the last write went to another copy.
pub(crate) fn may_be_stale(live: &Stored) -> bool {
    live.at(&Path::of([MAY_BE_STALE])) == Some(Stored::Plain(true.into()))
}

/// Whether the difference at a path of a read is nobody's change.
pub fn is_unwritten(live: &Stored, path: &Path) -> bool {
    let Some(Stored::Plain(marks)) = live.at(&Path::of([UNWRITTEN])) else { return false };
    let mut mark = &marks;
    for segment in path.segments() {
        match segment {
            Segment::Key(key) if mark.is_object() => mark = &mark[&**key],
            _ => break,
        }
    }
    *mark == true
}

/// The parts of an object that differ from its others. If there are any, no declaration matches the object.
pub(crate) fn mixed_parts(live: &Stored) -> Vec<String> {
    let parts = live.at(&Path::of([MIXED])).and_then(Stored::into_plain);
    parts.and_then(|parts| serde_json::from_value(parts).ok()).unwrap_or_default()
}

/// Whether a read that leaves out a value stands in for it with the SHA-256 of the text which a step declares there.
pub(crate) fn has_declared_checksum(
    live: &Stored,
    path: &Path,
    step: &Step,
    secrets: &SecretSlots,
    key: &InstanceKey,
) -> bool {
    let Some(Stored::Leaf(StoredLeaf::Digest(secret_digest))) =
        live.at(&Path::of([OMITTED_SECRETS]).join(path))
    else {
        return false;
    };
    let matches = |value: &Json| {
        value
            .as_str()
            .is_some_and(|text| digest_of(key, &sha256_hex(text.as_bytes()).into()) == secret_digest)
    };
    if let Some(Inputs::Leaf(InputLeaf::Secret { slot, .. })) =
        step.inputs.as_ref().and_then(|inputs| inputs.at(path))
    {
        return secrets.get(&slot).is_some_and(|secret| matches(secret.expose()));
    }
    let declared = step.after.as_ref().and_then(|after| after.at(path)?.into_plain());
    declared.as_ref().is_some_and(matches)
}
