//! Keeps all that the resources which stay may need: the objects that they use, and the other users of their secrets.

use super::change::{Change, Changes, Reason, StayCause, UndoAction, sends};
use formwork_core_model::generator::is_generator;
use formwork_core_model::restore::Reinstatement;
use formwork_core_model::{Action, Object, Path, RefTarget, Row, RowId, Step, Stored, StoredLeaf};
use formwork_deploy::shared::secrets::kept_secrecy::sent;
use formwork_engine_core::names;
use std::collections::BTreeMap;

/// The part of a resource that stays for the sake of another, with the reason.
enum Need {
    Whole(String),
    Object(String),
}

/// Keeps what each resource that remains needs, directly or through others.
pub(super) fn keep_needed(changes: &mut Changes) {
    let remains = |change: &&Change| {
        change.is_staying()
            || change.intended == UndoAction::Release
            || change.kept.replacement.is_some()
            || !change.kept.refused.is_empty()
    };
    let mut users: Vec<RowId> =
        changes.values().filter(remains).map(|change| change.now.id.clone()).collect();
    while let Some(user) = users.pop().and_then(|id| changes.get(&id)) {
        let cause = cause_for_needed(user);
        let others = changes.iter().filter(|(id, other)| other.is_undone() && **id != user.now.id);
        let needs: Vec<(RowId, Need)> =
            others.filter_map(|(id, other)| Some((id.clone(), need(changes, user, other)?))).collect();
        for (id, need) in needs {
            let Some(change) = changes.get_mut(&id) else { continue };
            change.kept.is_needed = true;
            match need {
                Need::Whole(text) => change.leave(Reason::new(cause.clone(), &text)),
                Need::Object(text) => change.keep_object(Reason::new(cause.clone(), &text)),
            };
            users.push(id);
        }
    }
}

/// A plan writes a resource that stays only to follow a value of another. So that one stays too, unless the request has excluded
/// the first and an update is enough. Returns whether the undo must be planned again.
pub(super) fn keep_followed(changes: &mut Changes, steps: &BTreeMap<RowId, Vec<&Step>>) -> bool {
    let write_of = |row: &RowId| steps.get(row)?.iter().find(|step| sends(step));
    let mut has_changed = false;
    for id in steps.keys() {
        let (Some(write), Some(user)) = (write_of(id), changes.get_mut(id)) else { continue };
        if user.stay_cause() == Some(&StayCause::Excluded) && write.action == Action::Update {
            // It is read after all, so that its drift is not overwritten unseen.
            user.intended = UndoAction::Unchanged;
            has_changed = true;
        } else if user.is_staying() {
            let reason =
                Reason::new(StayCause::InUse, &format!("`{}` would have to change with it", user.now.label));
            for used in user.now.references.clone().iter().filter(|row| write_of(row).is_some()) {
                has_changed |= changes.get_mut(used).is_some_and(|used| used.leave(reason.clone()));
            }
        }
    }
    has_changed
}

/// The cause with which other resources stay for the sake of this one.
fn cause_for_needed(user: &Change) -> StayCause {
    let cause = user.stay_cause().or(user.kept.replacement.as_ref().map(|reason| &reason.cause));
    if cause == Some(&StayCause::Data) {
        StayCause::Data
    } else if keeps_later_version(user) {
        StayCause::InUse
    } else {
        StayCause::Other
    }
}

/// Whether a resource goes on working as the undone operations have left it, and is not merely kept from deletion.
fn keeps_later_version(change: &Change) -> bool {
    match change.stay_cause() {
        Some(StayCause::Input(_) | StayCause::InUse) => true,
        Some(StayCause::Other | StayCause::Data) => change.then.is_some(),
        Some(StayCause::Excluded) | None => false,
    }
}

/// The part of `other` that cannot be undone while `user` remains.
fn need(changes: &Changes, user: &Change, other: &Change) -> Option<Need> {
    let label = &user.now.label;
    if !user.now.is_live() {
        let refers = other.then.as_ref()?.references.contains(&user.now.id);
        return refers.then(|| Need::Whole(format!("it would need `{label}`, which is not created again")));
    }
    if loses_shared_secret(changes, user, other) {
        return Some(Need::Whole(format!("it shares a secret with `{label}`, which stays")));
    }
    if needs_object(user, other) {
        return Some(Need::Object(format!("`{label}` may still need it")));
    }
    // A role that stays is of no use without its grants.
    let is_part = user.stay_cause() == Some(&StayCause::InUse)
        && has_other_object(user)
        && has_other_object(other)
        && (other.now.references.contains(&user.now.id) || is_named_by(user, other));
    is_part.then(|| Need::Object(format!("it belongs to `{label}`, which stays")))
}

/// Whether the undo of `other` would take away an object that `user` refers to or names.
fn needs_object(user: &Change, other: &Change) -> bool {
    // An adopted object that was not written has come to use nothing.
    let is_released = user.intended == UndoAction::Release;
    if is_released && user.applied.write.is_none() {
        return false;
    }
    // A released object has no row, so only a value that it took counts: not `dependsOn`, nor the copy of a secret.
    let is_referred = user.now.references.contains(&other.now.id)
        && (!is_released || has_value_of(&user.opened, &other.now));
    let takes_object = match other.intended {
        UndoAction::Delete if !other.is_target() => true,
        UndoAction::Return if other.applied.replacements.is_empty() => {
            keeps_later_version(user) && has_other_object(other)
        }
        UndoAction::Return => other.is_losing_object() && other.is_replaced(),
        // Only a row needs another row.
        _ => return is_referred && user.is_staying(),
    };
    takes_object
        && (is_referred || user.has_unreadable_text && keeps_later_version(user) || is_named_by(other, user))
}

/// Whether a resource's present object is new, or has another id or name than its earlier one.
fn has_other_object(change: &Change) -> bool {
    let name = |object: &Object| object.sent.at(&Path::of(["name"])).map(|name| name.comparable());
    change.now.current.as_ref().is_some_and(|present| {
        change
            .earlier()
            .is_none_or(|earlier| earlier.native_id != present.native_id || name(earlier) != name(present))
    })
}

/// Whether the properties that `user` may have name the present object of `used`. The row of a failed write has the earlier ones.
fn is_named_by(used: &Change, user: &Change) -> bool {
    let Some(object) = &used.now.current else { return false };
    let attempted = user.attempted().filter(|_| user.applied.has_failed);
    // A create that overwrites may have taken the user's earlier object.
    let same = Reinstatement::from_object(&used.now.id, object);
    names(&user.opened, object)
        || attempted.is_some_and(|after| names(&Stored::Plain(after.masked()), object))
        || user.now.deposed.iter().any(|old| same.is_of(old))
}

/// Whether some properties have a value of a resource, other than a secret.
fn has_value_of(properties: &Stored, row: &Row) -> bool {
    properties.leaves().any(|leaf| {
        let StoredLeaf::Resolved { reference, .. } = leaf else { return false };
        matches!(&reference.to, RefTarget::Resource { label, .. } if *label == row.label)
    })
}

/// Whether the return of `other` would take away a secret on which it agrees with `user`, as a role's password does with its URL.
/// One of the two must have it as a whole value, since a text may refer to a resource for something else.
fn loses_shared_secret(changes: &Changes, user: &Change, other: &Change) -> bool {
    let Some(then) = &other.then else { return false };
    if !user.is_staying() || user.applied.has_failed || other.applied.has_failed {
        return false;
    }
    // A generator keeps its present value, and so does a secret that no journal has.
    let returns_secret = |source: &Change| {
        source.intended == UndoAction::Return
            && !is_generator(&source.now.type_name)
            && [source, user, other].iter().all(|change| change.applied.write.is_some())
    };
    [&user.now, &other.now].into_iter().flat_map(held_sources).any(|source| {
        may_take_secret(&user.now, &source)
            && may_take_secret(&other.now, &source)
            && (!may_take_secret(then, &source) || changes.get(&source).is_some_and(returns_secret))
    })
}

/// Whether a row has a secret of `source` as a whole value, or refers to `source` and has a secret text.
fn may_take_secret(row: &Row, source: &RowId) -> bool {
    let Some(properties) = sent(row) else { return false };
    let has_text = properties.leaves().any(|leaf| matches!(leaf, StoredLeaf::Digest(_)));
    has_text && row.references.contains(source) || held_sources(row).contains(source)
}

/// The resources whose secrets a row has as whole values.
fn held_sources(row: &Row) -> Vec<RowId> {
    let leaves = sent(row).into_iter().flat_map(Stored::leaves);
    leaves
        .filter_map(|leaf| if let StoredLeaf::Held { row, .. } = leaf { Some(row.clone()) } else { None })
        .collect()
}
