//! Narrows a restore until nothing refuses it, and keeps the objects that the remaining ones may use.

use super::change::{ChangedResource, RestoreAction};
use super::survey::Survey;
use crate::undo::shared_secrets::{may_take_secret, shared_sources};
use formwork_core_model::generator::is_generator;
use formwork_core_model::restore::Reinstatement;
use formwork_core_model::{Diagnostic, ErrorCode, Path, RefTarget, Row, RowId, Stored, StoredLeaf, Subject};
use formwork_engine_core::names;
use formwork_services::error::ControlError;

/// Whether an error says that objects could not be reached, which may pass or be the fault of one command's settings.
pub(super) fn is_about_access(error: &ControlError) -> bool {
    error.diagnostics.iter().any(|diagnostic| {
        diagnostic.code == ErrorCode::UnreadableResource
            || diagnostic.precise_code == Some(ErrorCode::WrongCluster)
    })
}

impl Survey {
    /// Takes the resources that an error names out of the restore. If it names none, the targets go, or else the deletes, or
    /// else all. So each call narrows the restore.
    pub(super) fn narrow_after(&mut self, error: &ControlError) {
        let mut has_narrowed = false;
        for change in self.changes.values_mut().filter(|change| !change.is_staying()) {
            if let Some((property, reason)) = refused_property(change, error) {
                change.refused.insert(property, reason);
                has_narrowed = true;
            } else if let Some(reason) = reason_against(change, error) {
                change.reduce_restore(&reason);
                has_narrowed = true;
            }
        }
        if !has_narrowed {
            let reason = first_reason(error);
            let is_returned_target =
                |change: &ChangedResource| change.is_target() && change.intended == RestoreAction::Return;
            if !self.leave(is_returned_target, &reason) && !self.withhold_deletes(&reason) {
                self.leave(|_| true, &reason);
            }
        }
        self.keep_used();
    }

    /// Keeps every object that the restore would delete. Returns whether there were any.
    pub(super) fn withhold_deletes(&mut self, reason: &str) -> bool {
        let mut has_kept = false;
        for change in self.changes.values_mut().filter(|change| change.is_losing_object()) {
            change.keep(reason);
            has_kept = true;
        }
        has_kept
    }

    /// Leaves some resources as they are. Returns whether any of them was to be changed.
    fn leave(&mut self, is_such: impl Fn(&ChangedResource) -> bool, reason: &str) -> bool {
        let mut has_left = false;
        for change in self.changes.values_mut().filter(|change| !change.is_staying() && is_such(change)) {
            change.intended = RestoreAction::Stay(reason.to_owned());
            has_left = true;
        }
        has_left
    }

    /// Keeps all that the resources which stay need: the new objects that they use, and the other users of their secrets.
    pub(super) fn keep_used(&mut self) {
        self.keep_used_objects();
        while let Some((id, reason)) = self.next_sharing_secret() {
            self.leave(|change| change.now.id == id, &reason);
            self.keep_used_objects();
        }
    }

    /// A resource whose return would take away a secret that it shares with one which stays, and the reason to leave it.
    fn next_sharing_secret(&self) -> Option<(RowId, String)> {
        // A generator keeps its present value.
        let is_returning = |source: &ChangedResource| {
            source.intended == RestoreAction::Return
                && source.write.is_some()
                && !is_generator(&source.now.type_name)
        };
        let written = || self.changes.values().filter(|change| change.write.is_some() && !change.has_failed);
        for staying in written().filter(|change| change.is_staying()) {
            for other in written().filter(|change| change.intended == RestoreAction::Return) {
                let Some(then) = &other.then else { continue };
                let is_lost = |source: &RowId| {
                    !may_take_secret(then, source) || self.changes.get(source).is_some_and(is_returning)
                };
                if shared_sources(&staying.now, &other.now).iter().any(is_lost) {
                    let reason = format!("it shares a secret with `{}`, which stays", staying.now.label);
                    return Some((other.now.id.clone(), reason));
                }
            }
        }
        None
    }

    /// Keeps each new object that an object which stays refers to or names, directly or through others.
    fn keep_used_objects(&mut self) {
        let remains = |change: &&ChangedResource| {
            change.is_staying()
                || change.intended == RestoreAction::Release
                || change.keeps_replacement.is_some()
                || !change.refused.is_empty()
        };
        let mut users: Vec<RowId> =
            self.changes.values().filter(remains).map(|change| change.now.id.clone()).collect();
        while let Some(user) = users.pop() {
            let Some(user) = self.changes.get(&user) else { continue };
            let properties = self.possible_properties(user);
            let reason = format!("`{}` may still use it", user.now.label);
            let used = self.changes.values().filter(|change| is_used_by(change, user, &properties));
            let used: Vec<RowId> = used.map(|change| change.now.id.clone()).collect();
            for id in used {
                if let Some(change) = self.changes.get_mut(&id) {
                    change.keep(&reason);
                    users.push(id);
                }
            }
        }
    }

    /// The properties that an object may have. The row of one whose write has failed still has the earlier ones.
    fn possible_properties(&self, change: &ChangedResource) -> Vec<Stored> {
        let attempted = change.write.and_then(|step| self.plan.step(step)?.after.as_ref());
        let mut properties = Vec::from_iter(change.now.current.as_ref().map(|object| object.sent.clone()));
        if change.has_failed {
            properties.extend(attempted.map(|after| Stored::Plain(after.masked())));
        }
        properties
    }
}

/// Whether a restore would take away an object that `user` refers to, or names in its `properties`.
fn is_used_by(change: &ChangedResource, user: &ChangedResource, properties: &[Stored]) -> bool {
    if change.now.id == user.now.id {
        return false;
    }
    // An adopted object that was not written has come to use nothing.
    if user.intended == RestoreAction::Release && user.write.is_none() {
        return false;
    }
    // A released object has no row, so only a value that it took counts: not `dependsOn`, nor the copy of a secret.
    let is_referred = user.now.references.contains(&change.now.id)
        && (user.intended != RestoreAction::Release || has_value_of(properties, &change.now));
    let is_named = || {
        change.now.current.as_ref().is_some_and(|object| {
            // A create that overwrites may have taken the user's earlier object.
            let same = Reinstatement::from_object(&change.now.id, object);
            properties.iter().any(|sent| names(sent, object))
                || user.now.deposed.iter().any(|old| same.is_of(old))
        })
    };
    match change.intended {
        RestoreAction::Stay(_) => false,
        // Only a row needs another row.
        RestoreAction::Release => is_referred && user.is_staying(),
        RestoreAction::Delete if change.is_target() => is_referred && user.is_staying(),
        RestoreAction::Delete => is_referred || is_named(),
        RestoreAction::Return => {
            change.is_losing_object() && change.is_replaced() && (is_referred || is_named())
        }
    }
}

/// Whether some properties have a value of a resource, other than a secret.
fn has_value_of(properties: &[Stored], row: &Row) -> bool {
    let mut has_value = false;
    for sent in properties {
        sent.for_each_leaf(&mut |_, leaf| {
            if let StoredLeaf::Resolved { reference, .. } = leaf
                && let RefTarget::Resource { label, .. } = &reference.to
            {
                has_value |= *label == row.label;
            }
        });
    }
    has_value
}

/// A further property whose return a plugin rejects, with its reason. The resource's other properties may still return.
fn refused_property(change: &ChangedResource, error: &ControlError) -> Option<(Path, String)> {
    let subject = Subject::Row(change.now.id.clone());
    let rejection = error.diagnostics.iter().find(|diagnostic| {
        diagnostic.precise_code == Some(ErrorCode::ChangeRejected)
            && diagnostic.subject.as_deref() == Some(&subject)
    })?;
    // Its path is `resources.LABEL.properties.NAME`.
    let property = Path::from_iter([rejection.path.segments().get(3)?.clone()]);
    let is_further = change.intended == RestoreAction::Return && !change.refused.contains_key(&property);
    is_further.then(|| (property, rejection.message.clone()))
}

/// The first reason that an error gives against restoring a resource, if it names that.
fn reason_against(change: &ChangedResource, error: &ControlError) -> Option<String> {
    let is_named = |subject: &Subject| match subject {
        Subject::Row(row) => *row == change.now.id,
        Subject::New(stack, type_name, label) => change
            .destination()
            .is_some_and(|row| (&row.stack, &row.type_name, &row.label) == (stack, type_name, label)),
    };
    let mut diagnostics = error.diagnostics.iter();
    match diagnostics.find(|diagnostic| diagnostic.subject.as_deref().is_some_and(is_named)) {
        Some(diagnostic) => Some(reason_of(diagnostic)),
        None => error.subjects.iter().any(is_named).then(|| first_reason(error)),
    }
}

fn first_reason(error: &ControlError) -> String {
    error.diagnostics.first().map_or_else(|| error.message.clone(), reason_of)
}

/// The reason to report for a diagnostic. Anyone who may see the apply can read it, so it names no resource of another
/// stack.
fn reason_of(diagnostic: &Diagnostic) -> String {
    if diagnostic.precise_code == Some(ErrorCode::DeclaredContents) {
        "it contains a resource that stays".to_owned()
    } else if diagnostic.code == ErrorCode::ProtectedResource {
        "a safeguard keeps it, or an object in it".to_owned()
    } else {
        diagnostic.message.clone()
    }
}
