//! Drift of secrets that the comparison of properties cannot see.
//!
//! That comparison skips opaque properties, and takes a missing secret for one that the read left out. A provider that
//! leaves secrets out names those that changed in [`CHANGED_SECRETS`], or stands in for them in [`OMITTED_SECRETS`].
//!
//! A response has a digest in place of each secret.

use super::ignored::IgnoredChanges;
use super::view::View;
use formwork_core_model::{
    CHANGED_SECRETS, Json, Lifecycle, OMITTED_SECRETS, Object, PatchOp, Path, Schema, Segment, Stored,
    StoredLeaf, mask, omits_secret, omitted_secrets,
};
use std::collections::BTreeMap;

/// Whether each changed secret still exists, by its path.
type Changes = BTreeMap<Path, bool>;

/// The secrets that were sent to an object and have been changed or removed since. Both values of each are masks.
pub fn changed_secrets(schema: &Schema, object: &Object, observed: &Stored) -> Vec<PatchOp> {
    let report = View::of(observed).member(CHANGED_SECRETS);
    // Nothing can have changed if the provider reports nothing, and the echo has no secrets or equals the read.
    if report.is_none() && (object.echo.as_plain().is_some() || *observed == object.echo) {
        return Vec::new();
    }
    let without_ignored = |value| without_ignored(&object.sent, value);
    let mut changes = Changes::new();
    let report = without_ignored(observed.at(&Path::of([CHANGED_SECRETS])));
    add_reported(View::of(&report), View::of(&object.sent), &Path::root(), &mut changes);
    let omitted = [&object.echo, observed].map(|response| without_ignored(omitted_secrets(response)));
    add_omitted(&omitted, &object.sent, &mut changes);
    add_returned(schema, &without_ignored(Some(object.echo.clone())), observed, &object.sent, &mut changes);

    let change = |(path, exists): (Path, bool)| PatchOp {
        drift: true,
        ..PatchOp::new(path, Some(mask().into()), exists.then(|| mask().into()))
    };
    changes.into_iter().map(change).collect()
}

/// Whether two reads of an object differ in a declared secret that they leave out. A guard's fingerprint has no such secret.
pub(super) fn has_other_secrets(sent: &Stored, before: &Stored, now: &Stored) -> bool {
    let mut changes = Changes::new();
    if let Some(before) = omitted_secrets(before) {
        add_omitted(
            &[without_ignored(sent, Some(before)), without_ignored(sent, omitted_secrets(now))],
            sent,
            &mut changes,
        );
    }
    !changes.is_empty()
}

/// A value in the shape of the properties, without the paths that the provider was told to ignore.
fn without_ignored(sent: &Stored, value: Option<Stored>) -> Stored {
    let value = value.unwrap_or_else(Stored::empty_object);
    let lifecycle = sent.at(&Path::of([Lifecycle::PROPERTY]));
    let ignored = lifecycle.and_then(|paths| IgnoredChanges::of_provider(&paths.comparable()));
    ignored.map(|ignored| ignored.removed_from(&value)).unwrap_or(value)
}

/// The paths of the secret attributes of a group's objects that have changed since its last write.
pub fn changed_inner_secrets(echo: &Stored, observed: &Stored) -> Vec<Path> {
    let [before, live] = [echo, observed].map(|response| omitted_secrets(response).unwrap_or_default());
    let mut paths = Vec::new();
    before.for_each_leaf(&mut |path, leaf| {
        if live.at(path) != Some(Stored::Leaf(leaf.clone())) {
            paths.push(path.clone());
        }
    });
    paths
}

/// Adds the secrets that the provider names.
fn add_reported(
    report: View<'_, StoredLeaf>,
    sent: View<'_, StoredLeaf>,
    path: &Path,
    changes: &mut Changes,
) {
    if let View::Json(Json::Bool(exists)) = report
        && !path.is_root()
        && sent.has_secret()
    {
        changes.insert(path.clone(), *exists);
    }
    for (name, member) in report.members() {
        // A value that is secret as a whole does not show its keys.
        let sent = if matches!(sent, View::Digest(_)) { Some(sent) } else { sent.member(name) };
        if let Some(sent) = sent {
            add_reported(member, sent, &path.key(name), changes);
        }
    }
}

/// Adds the declared secrets whose secret digests differ between the last write and the read.
fn add_omitted([before, live]: &[Stored; 2], sent: &Stored, changes: &mut Changes) {
    before.for_each_leaf(&mut |path, leaf| {
        let now = live.at(path);
        if now != Some(Stored::Leaf(leaf.clone())) && is_declared(View::of(sent), path.segments()) {
            let outer = outside_lists(path);
            let exists = now.is_some() || outer != *path;
            changes.insert(outer, exists);
        }
    });
}

/// Adds the secrets that the last write returned, if the read lacks them or, in an opaque property, has others.
fn add_returned(schema: &Schema, echo: &Stored, observed: &Stored, sent: &Stored, changes: &mut Changes) {
    echo.for_each_leaf(&mut |path, leaf| {
        let StoredLeaf::Digest(before) = leaf else { return };
        let is_secret_digest = Path::of([OMITTED_SECRETS]).contains(path);
        if is_secret_digest || !is_declared(View::of(sent), path.segments()) {
            return;
        }
        let outer = outside_lists(path);
        match (visibility(schema, path), observed.at(path)) {
            // Digests under different keys say nothing, and the elements of a list may have moved.
            (Visibility::Opaque, Some(Stored::Leaf(StoredLeaf::Digest(now))))
                if now.key_id == before.key_id && !has_digest(observed.at(&outer), leaf) =>
            {
                changes.insert(outer, true);
            }
            (Visibility::Returned, None | Some(Stored::Plain(Json::Null)))
                if outer == *path && !omits_secret(observed, path) && !lies_in_secret(observed, path) =>
            {
                changes.insert(outer, false);
            }
            _ => {}
        }
    });
}

/// Whether a value on the way to a path is secret as a whole, and so does not show its members.
fn lies_in_secret(value: &Stored, path: &Path) -> bool {
    let mut found = false;
    value.for_each_leaf(&mut |outer, leaf| found |= leaf.digest().is_some() && outer.contains(path));
    found
}

/// Whether `wanted` occurs anywhere in the value.
fn has_digest(value: Option<Stored>, wanted: &StoredLeaf) -> bool {
    value.unwrap_or_default().leaves().any(|leaf| leaf == wanted)
}

/// The schema's statement on whether a read returns a value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Visibility {
    /// It does.
    Returned,
    /// It may leave the value out.
    Opaque,
    /// It never does.
    WriteOnly,
}

/// The most restrictive visibility among the hints of the keys along a path.
fn visibility(schema: &Schema, path: &Path) -> Visibility {
    let each = schema.hints_along(path).into_iter().map(|hint| match (hint.write_only, hint.opaque) {
        (true, _) => Visibility::WriteOnly,
        (false, true) => Visibility::Opaque,
        (false, false) => Visibility::Returned,
    });
    each.max().unwrap_or(Visibility::Returned)
}

/// Whether a value was sent at a path, in any element of the lists on its way.
fn is_declared(sent: View<'_, StoredLeaf>, path: &[Segment]) -> bool {
    match (sent, path) {
        (View::Json(Json::Null), _) => false,
        (_, []) | (View::Digest(_), _) => true,
        (_, [Segment::Index(_), rest @ ..]) => is_declared(sent, rest),
        (_, [Segment::Key(name), rest @ ..]) => {
            sent.member(name).is_some_and(|member| is_declared(member, rest))
                || sent.items().any(|item| is_declared(item, path))
        }
    }
}

/// A path up to its first list. A provider's order of elements need not be the declared one.
pub(crate) fn outside_lists(path: &Path) -> Path {
    path.segments().iter().take_while(|segment| matches!(segment, Segment::Key(_))).cloned().collect()
}
