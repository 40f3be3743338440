//! Handles steps in which a value becomes secret, or ceases to be, and otherwise stays the same.
//!
//! A secret's fingerprint is the digest by which the resources that refer to it notice a change.
//!
//! A `Record` step changes only the state. To conceal a value is to replace it with its digest.

use super::Values;
use crate::step_outcome::recorded;
use crate::step_properties::{ResolvedProperties, as_planned};
use crate::values::ignoring::ignored_by;
use formwork_core_model::{
    Action, Digest, Object, Outcome, Path, Row, Schema, SecretKeeping, Step, Stored, StoredLeaf, digest_of,
    same, secret_paths_of,
};
use formwork_planner::{conceal_like, is_create_only, newly_secret, with_declared_secrecy, with_values};
use std::borrow::Cow;

impl ResolvedProperties {
    /// An object with the new form of each create-only or kept value that differs only in its secrecy. For any other value an
    /// update follows, which tells the plugin.
    pub(crate) fn with_same_values<'o>(&self, schema: &Schema, object: &'o Object) -> Cow<'o, Object> {
        let mut values = self.same_values.clone();
        values.retain(|(path, _)| is_create_only(schema, path) || self.kept.contains(path));
        let mut object = Cow::Borrowed(object);
        if !values.is_empty() {
            object.to_mut().sent = with_values(&object.sent, &values);
        }
        object
    }
}

impl Values<'_> {
    /// An object's sent properties with the secrecy of the new ones; `None` if that is the secrecy that they have.
    pub(crate) fn with_new_secrecy(
        &self,
        step: &Step,
        object: &Object,
        prepared: &ResolvedProperties,
    ) -> Option<Stored> {
        let is_stored_here = self.progress.capabilities(step)?.secrets == SecretKeeping::Ledger;
        let has_same_secrets = secret_paths_of(&object.sent) == secret_paths_of(&prepared.sent);
        if !is_stored_here || has_same_secrets && prepared.same_values.is_empty() {
            return None;
        }
        let computed = Object { sent: with_values(&object.sent, &prepared.same_values), ..object.clone() };
        let adjusted = with_declared_secrecy(&computed, &as_planned(prepared), self.key);
        (!same(&adjusted.comparable(), &object.sent.comparable())).then_some(adjusted)
    }

    /// The outcome of a conditional step whose references have kept their values. One that has become secret is recorded so.
    pub(crate) fn idle_outcome(&self, step: &Step, row: &Row, prepared: &ResolvedProperties) -> Outcome {
        let writes = matches!(step.action, Action::Update | Action::Replace);
        if writes
            && row.current.as_ref().is_some_and(|object| self.changes_only_secrecy(step, object, prepared))
        {
            return Outcome::Recorded { object: recorded(step, row, prepared) };
        }
        Outcome::NoOp
    }

    /// Whether the new properties differ from the last sent ones only in which values are secret.
    fn changes_only_secrecy(&self, step: &Step, object: &Object, prepared: &ResolvedProperties) -> bool {
        let adjusted = self.with_new_secrecy(step, object, prepared);
        adjusted.is_some_and(|before| same(&before.comparable(), &prepared.sent.comparable()))
    }

    /// Sets the fingerprints that the object of a step's outcome keeps from the row's previous version of the same object.
    ///
    /// The fingerprint of a secret is made from all sent values. A new fingerprint looks like a new secret to the resources that use
    /// it, so a secret that has certainly not changed keeps its fingerprint.
    pub(crate) fn follow_marking(&self, step: &Step, outcome: &mut Outcome) {
        let Some(row) = self.progress.row_for(&step.row) else { return };
        let (object, is_record) = match outcome {
            Outcome::Present { object, .. } => (&mut **object, false),
            Outcome::Recorded { object: Some(object) } => (&mut **object, true),
            _ => return,
        };
        let Some(before) = row.current.as_ref().filter(|before| before.native_id == object.native_id) else {
            return;
        };
        if before.sent == object.sent {
            object.kept_marks.clone_from(&before.kept_marks);
            return;
        }
        object.kept_marks.clear();
        let secrets = secret_paths_of(&object.sent);
        if secrets.is_empty() && before.sent.as_plain().is_some()
            || self.progress.abilities(&step.type_name).data_source
        {
            return;
        }
        if is_record {
            self.conceal_responses(step, &before.sent, object);
        }
        let prepared = ResolvedProperties { sent: object.sent.clone(), ..ResolvedProperties::default() };
        let is_marking = is_record && secrets != secret_paths_of(&before.sent)
            || self.changes_only_secrecy(step, before, &prepared);
        // Only the secrecy has changed, so the credentials that the provider generated are the same as before.
        if is_marking {
            for name in
                self.progress.capabilities(step).into_iter().flat_map(|found| &found.credential_outputs)
            {
                let path = Path::of([name]);
                if object.sent.at(&path).is_none() {
                    object.kept_marks.extend(
                        row.secret_fingerprint(self.key, &path)
                            .map(|fingerprint| (path.pointer(), fingerprint)),
                    );
                }
            }
        }
        for path in &step.unchanged {
            object.kept_marks.extend(
                row.secret_fingerprint(self.key, path).map(|fingerprint| (path.pointer(), fingerprint)),
            );
        }
        for path in secrets {
            let digest = secret_at(&object.sent, &path);
            let fingerprint = match secret_at(&before.sent, &path) {
                // The value was plaintext before. The resources that refer to it have that plaintext, which can be
                // compared only with the value's own digest.
                None if before.sent.at(&path).is_some() => digest,
                earlier if earlier == digest => row.secret_fingerprint(self.key, &path),
                _ => None,
            };
            object.kept_marks.extend(fingerprint.map(|fingerprint| (path.pointer(), fingerprint)));
        }
    }

    /// Conceals the values that a record makes secret. The read before it knew only the row's earlier secrets.
    fn conceal_responses(&self, step: &Step, before: &Stored, object: &mut Object) {
        let declared =
            as_planned(&ResolvedProperties { sent: object.sent.clone(), ..ResolvedProperties::default() });
        let secrets = newly_secret(before, &declared);
        // No update follows for an ignored value, so its checksums are concealed here too.
        if !secrets.is_empty() && ignored_by(step).is_some() {
            conceal_like(step, &mut object.echo, Some(self.key));
        }
        for path in secrets {
            if matches!(object.echo.at(&path), Some(Stored::Plain(value)) if !value.is_null()) {
                object.echo.replace_plain(&path, |value| StoredLeaf::Digest(digest_of(self.key, &value)));
            }
            object.observed = None;
        }
    }
}

/// The digest of the secret at a path, if the value there is a secret.
fn secret_at(sent: &Stored, path: &Path) -> Option<Digest> {
    if let Stored::Leaf(leaf) = sent.at(path)? { leaf.digest() } else { None }
}
