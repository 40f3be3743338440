//! Narrows a restore until nothing refuses it, and keeps the objects that the remaining ones may use.

use super::change::{ChangedResource, RestoreAction};
use super::survey::Survey;
use super::view::mask_of;
use formwork_control_core::error::ControlError;
use formwork_core_model::restore::Reinstatement;
use formwork_core_model::{
    Diagnostic, DiagnosticCode, ErrorCode, Path, RefTarget, Row, RowId, Segment, Stored, StoredLeaf,
};
use formwork_engine_core::names;
use std::collections::{BTreeMap, BTreeSet};

/// The first key in the path of a declaration that was rebuilt from a row.
const ROWS: &str = "rows";

/// The error by which a restore refuses to change some rows, each for a reason. `Ok` if there are none.
pub(super) fn refuse(reasons: Vec<(RowId, String)>) -> Result<(), ControlError> {
    refuse_as(DiagnosticCode::InvalidValue, reasons)
}

/// [`refuse`], with this code.
pub(super) fn refuse_as(code: DiagnosticCode, reasons: Vec<(RowId, String)>) -> Result<(), ControlError> {
    let diagnostic =
        |(row, reason): (RowId, String)| Diagnostic::error(code, Path::of([ROWS, row.as_str()]), reason);
    refuse_with(reasons.into_iter().map(diagnostic).collect())
}

/// [`refuse`], with diagnostics that name the resources.
pub(super) fn refuse_with(diagnostics: Vec<Diagnostic>) -> Result<(), ControlError> {
    if diagnostics.is_empty() {
        return Ok(());
    }
    Err(ControlError::validation("Some resources cannot be restored.").with_diagnostics(diagnostics))
}

/// Whether an error says that objects could not be reached, which may pass or be the fault of one command's settings.
pub(super) fn is_about_access(error: &ControlError) -> bool {
    error.diagnostics.iter().any(|diagnostic| {
        diagnostic.code == DiagnosticCode::UnreadableResource
            || diagnostic.precise_code == Some(ErrorCode::WrongCluster)
    })
}

/// The path of a resource that an error is about, and the reason.
#[derive(Clone, PartialEq)]
struct RefusedResource {
    path: Path,
    reason: String,
}

/// The search for the resource that a refusal means. It names only a label, which resources of other types or stacks may
/// share, as those of a chart do. So the restore of each is reduced in turn, until the refusal ends.
pub(super) struct Trial {
    subject: RefusedResource,
    /// How often the error had the subject.
    count: usize,
    /// The changes before any was reduced.
    changes: BTreeMap<RowId, ChangedResource>,
    /// The resources with the label, the likeliest first.
    suspects: Vec<RowId>,
    tried: usize,
}

impl Survey {
    /// Takes the resources that an error names out of the restore. If it names none, the targets go, or else the deletes, or
    /// else all. So each call narrows the restore, or advances a [`Trial`] that ends by doing so.
    pub(super) fn narrow_after(&mut self, error: &ControlError) {
        let subjects = subjects(error);
        let count = |subject: &RefusedResource| subjects.iter().filter(|other| *other == subject).count();
        // If the refusal that a trial is about persists, its last suspect was the wrong one.
        if let Some(trial) = self.trial.take().filter(|trial| count(&trial.subject) >= trial.count) {
            return self.advance(trial);
        }
        let suspects: Vec<Vec<RowId>> = subjects.iter().map(|subject| self.suspects(&subject.path)).collect();
        // First reduce the resources that a refusal identifies beyond doubt.
        let mut named = BTreeSet::new();
        for (subject, suspects) in subjects.iter().zip(&suspects) {
            if let [only] = suspects.as_slice()
                && named.insert(only)
            {
                self.reduce_restore(only, &subject.reason);
            }
        }
        if named.is_empty() {
            if let Some((subject, suspects)) = subjects.iter().zip(&suspects).find(|(_, rows)| rows.len() > 1)
            {
                return self.advance(Trial {
                    subject: subject.clone(),
                    count: count(subject),
                    changes: self.changes.clone(),
                    suspects: suspects.clone(),
                    tried: 0,
                });
            }
            let reason = error.diagnostics.first().map_or_else(|| error.message.clone(), reason_of);
            let is_returned_target =
                |change: &ChangedResource| change.is_target() && change.intended == RestoreAction::Return;
            if !self.leave(is_returned_target, &reason) && !self.withhold_deletes(&reason) {
                self.leave(|_| true, &reason);
            }
        }
        self.keep_used();
    }

    /// The resources that a path may name, first those that lose an object.
    fn suspects(&self, path: &Path) -> Vec<RowId> {
        let mut suspects: Vec<&ChangedResource> =
            self.changes.values().filter(|change| !change.is_staying() && is_named(change, path)).collect();
        suspects.sort_by_key(|change| !change.is_losing_object());
        suspects.into_iter().map(|change| change.now.id.clone()).collect()
    }

    /// Reduces the restore of the next suspect instead of the last one, or of all if no single one was enough.
    fn advance(&mut self, mut trial: Trial) {
        self.changes.clone_from(&trial.changes);
        if let Some(suspect) = trial.suspects.get(trial.tried) {
            self.reduce_restore(suspect, &trial.subject.reason);
            trial.tried += 1;
            self.trial = Some(trial);
        } else {
            for suspect in &trial.suspects {
                self.reduce_restore(suspect, &trial.subject.reason);
            }
        }
        self.keep_used();
    }

    /// Drops the smallest part of a row's restore that may satisfy a refusal.
    fn reduce_restore(&mut self, row: &RowId, reason: &str) {
        if let Some(change) = self.changes.get_mut(row) {
            change.reduce_restore(reason);
        }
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

    /// Keeps each new object that an object which stays refers to or names, directly or through others.
    pub(super) fn keep_used(&mut self) {
        let remains = |change: &&ChangedResource| {
            change.is_staying()
                || change.intended == RestoreAction::Release
                || change.keeps_replacement.is_some()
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
            let same = Reinstatement::of(&change.now.id, object);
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

/// The resources that an error is about: by its diagnostics, and by the labels in its details.
fn subjects(error: &ControlError) -> Vec<RefusedResource> {
    let subject = |diagnostic: &Diagnostic| RefusedResource {
        path: diagnostic.path.clone(),
        reason: reason_of(diagnostic),
    };
    let mut subjects: Vec<RefusedResource> = error.diagnostics.iter().map(subject).collect();
    if let Some(meta) = &error.meta {
        let denied = meta["denied_actions"].as_array().into_iter().flatten();
        for label in denied.chain([meta]).filter_map(|about| about["logical_id"].as_str()) {
            subjects.push(RefusedResource {
                path: Path::of(["resources", label]),
                reason: error.message.clone(),
            });
        }
    }
    subjects
}

/// The reason to report for a diagnostic. Anyone who may see the apply can read it, so it names no resource of another
/// stack.
fn reason_of(diagnostic: &Diagnostic) -> String {
    if diagnostic.precise_code == Some(ErrorCode::DeclaredContents) {
        "it contains a resource that stays".to_owned()
    } else if diagnostic.code == DiagnosticCode::ProtectedResource {
        "a safeguard keeps it, or an object in it".to_owned()
    } else {
        diagnostic.message.clone()
    }
}

/// Whether the path of a diagnostic names a resource: by its row's id, its mask, or its earlier or present label.
fn is_named(change: &ChangedResource, path: &Path) -> bool {
    match path.segments() {
        [Segment::Key(first), Segment::Key(row), ..] if &**first == ROWS => change.now.id.as_str() == &**row,
        [_, Segment::Key(label), ..] => {
            mask_of(&change.now.id).as_str() == &**label
                || change.then.iter().chain([&change.now]).any(|row| row.label.as_str() == &**label)
        }
        _ => false,
    }
}
