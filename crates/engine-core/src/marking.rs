//! Steps in which a value becomes secret, or ceases to be, and otherwise stays the same.

use crate::operation::Operation;
use crate::step::recorded;
use crate::step_properties::{Prepared, as_planned};
use formwork_core_model::{
    Action, Object, Outcome, Path, Row, SecretKeeping, Step, Stored, StoredLeaf, digest_of, same,
    secret_paths_of,
};
use formwork_planner::{newly_secret, with_declared_secrecy};

impl Operation {
    /// The last sent properties with the secrecy of the new ones; `None` if that is the secrecy that they have.
    pub(crate) fn remarked(&self, step: &Step, before: &Stored, after: &Stored) -> Option<Stored> {
        let is_stored_here = self.capabilities(step)?.secrets == SecretKeeping::Ledger;
        if !is_stored_here || secret_paths_of(before) == secret_paths_of(after) {
            return None;
        }
        let declared = as_planned(&Prepared { sent: after.clone(), ..Prepared::default() });
        let remarked = with_declared_secrecy(before, &declared, &self.key);
        (!same(&remarked.comparable(), &before.comparable())).then_some(remarked)
    }

    /// The outcome of a conditional step whose references have kept their values. One that has become secret is recorded so.
    pub(crate) fn idle_outcome(&self, step: &Step, row: &Row, prepared: &Prepared) -> Outcome {
        let writes = matches!(step.action, Action::Update | Action::Replace);
        let object = row.current.as_ref().filter(|_| writes);
        if object.is_some_and(|object| self.differ_only_in_secrecy(step, &object.sent, &prepared.sent)) {
            return Outcome::Recorded { object: recorded(step, row, prepared) };
        }
        Outcome::NoOp
    }

    fn differ_only_in_secrecy(&self, step: &Step, before: &Stored, after: &Stored) -> bool {
        self.remarked(step, before, after)
            .is_some_and(|before| same(&before.comparable(), &after.comparable()))
    }

    /// Completes the outcome of a step that leaves a row its object.
    pub(crate) fn follow_marking(&self, step: &Step, outcome: &mut Outcome) {
        let Some(row) = self.row_for(&step.row) else { return };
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
        if is_record && !self.abilities(&step.type_name).data_source {
            self.conceal_responses(&before.sent, object);
        }
        object.kept_marks.clear();
        // A mark depends on the form of the sent values. A new one would look like a new secret to all who use it.
        if self.differ_only_in_secrecy(step, &before.sent, &object.sent) {
            let generated = self.capabilities(step).into_iter().flat_map(|found| &found.credential_outputs);
            for path in generated.map(|name| Path::of([name])).chain(secret_paths_of(&before.sent)) {
                object
                    .kept_marks
                    .extend(row.secret_mark(&self.key, &path).map(|mark| (path.pointer(), mark)));
            }
        }
    }

    /// Conceals the values that a record makes secret. The read before it knew only the row's earlier secrets.
    fn conceal_responses(&self, before: &Stored, object: &mut Object) {
        let declared = as_planned(&Prepared { sent: object.sent.clone(), ..Prepared::default() });
        for path in newly_secret(before, &declared) {
            if matches!(object.echo.at(&path), Some(Stored::Plain(value)) if !value.is_null()) {
                object.echo.replace_plain(&path, |value| StoredLeaf::Digest(digest_of(&self.key, &value)));
            }
            object.observed = None;
        }
    }
}
