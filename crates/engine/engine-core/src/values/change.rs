//! Decides whether a step still has a change to make, once its values are known.

use super::Values;
use crate::live::PendingCall;
use crate::step_outcome::{drifted, not_pinned, recorded};
use crate::step_properties::{ResolvedProperties, as_planned, references_changed};
use crate::{reread, step_object};
use formwork_core_model::{
    Action, Certainty, Condition, Object, Outcome, Patch, Plan, Row, SecretKeeping, Step, Stored, same,
};
use formwork_planner::{ChangeDecision, Comparison, IgnoredChanges, diff, until_ready, with_fixed_secrecy};
use std::borrow::Cow;

impl Values<'_> {
    /// Whether a step has nothing to do, because its condition does not hold.
    pub(crate) fn is_idle(&self, step: &Step, prepared: &ResolvedProperties) -> bool {
        self.progress.row_for(&step.row).is_some_and(|row| !self.references_differ(step, row, prepared))
    }

    /// Whether a step that runs only if a reference changes has to run. Any other step always has to.
    pub(crate) fn references_differ(&self, step: &Step, row: &Row, prepared: &ResolvedProperties) -> bool {
        let Condition::RefChanged(listed) = &step.when else { return true };
        if step.action == Action::Update && reread::must_reread(self.progress, step) {
            return true;
        }
        let Some(inputs) = &step.inputs else { return true };
        let Some(object) = &row.current else { return true };
        // A replacement has the declared values at ignored paths, but they are no reason for it.
        let ignored =
            IgnoredChanges::from_metadata(&step.metadata).zip(self.progress.pinned(&step.type_name));
        let compared = ignored
            .map(|(ignored, pinned)| ignored.stored_as_sent(&pinned.schema, &prepared.sent, &object.sent));
        let now = compared.as_ref().unwrap_or(&prepared.sent);
        // Nor is a value that has only become secret.
        let adjusted =
            if step.action == Action::Update { None } else { self.with_new_secrecy(step, object, prepared) };
        references_changed(inputs, now, adjusted.as_ref().unwrap_or(&object.sent), |bound| {
            listed.iter().any(|(on, path)| {
                let named = self.progress.plan.step(*on).is_some_and(|other| other.row == bound.row);
                named && bound.reference.path == *path
            })
        })
    }

    /// The call that a step needs. `Err` holds the outcome of a step that needs none.
    pub(crate) fn pending_call(
        &self,
        plan: &Plan,
        step: &Step,
        prepared: ResolvedProperties,
    ) -> Result<PendingCall, Outcome> {
        let row = self.progress.row_for(&step.row).ok_or(Outcome::NoOp)?;
        if self.is_idle(step, &prepared) {
            let object = row.current.as_ref().ok_or(Outcome::NoOp)?;
            return Err(match self.compare(plan, step, row, object, prepared) {
                Err(recorded @ Outcome::Recorded { .. }) => recorded,
                _ => Outcome::NoOp,
            });
        }
        match &step.action {
            Action::Record => Err(Outcome::Recorded { object: recorded(step, row, &prepared) }),
            Action::Delete { .. } | Action::Cleanup { .. } => {
                match step_object::of_step(self.progress, step, row)? {
                    Some(object) => Ok(PendingCall::Delete(object.native_id)),
                    None => Err(Outcome::NoOp),
                }
            }
            action => {
                // The change is computed again if the plan could not do so, or if an interrupted create has turned out
                // to have made the object.
                let at_runtime = match action {
                    Action::Create => self.progress.was_resolved(row),
                    _ => step.patch == Patch::AtRuntime,
                };
                match &row.current {
                    Some(object) if at_runtime => self.compare(plan, step, row, object, prepared),
                    _ => Ok(PendingCall::Send(prepared)),
                }
            }
        }
    }

    /// Runs the planner's diff again, with all references resolved. The step may become a no-op, but never a different
    /// action. `Err` holds the outcome of a step that needs no call, or that fails.
    fn compare(
        &self,
        plan: &Plan,
        step: &Step,
        row: &Row,
        object: &Object,
        prepared: ResolvedProperties,
    ) -> Result<PendingCall, Outcome> {
        let failed = |failure| Outcome::Failed { failure };
        let pinned = self.progress.pinned(&step.type_name).ok_or_else(|| failed(not_pinned(step)))?;
        let desired = as_planned(&prepared);
        // A value that has only become secret, or ceased to be, must not count as a change that needs a replacement.
        let mut adjusted = Cow::Borrowed(object);
        if pinned.capabilities.secrets == SecretKeeping::Ledger {
            adjusted = prepared.with_same_values(&pinned.schema, object);
            if let Some(sent) = with_fixed_secrecy(&pinned.schema, &adjusted, &desired, self.key) {
                adjusted.to_mut().sent = sent;
            }
        }
        let object = &*adjusted;
        let unready = row.is_unready().then(|| Object { certainty: Certainty::Uncertain, ..object.clone() });
        let quiet = prepared.observed.as_ref().and_then(|seen| self.without_ignored_changes(step, seen));
        let verdict = diff(&Comparison {
            schema: &pinned.schema,
            capabilities: &pinned.capabilities,
            ownership: plan.ownership(step),
            desired: &desired,
            object: unready.as_ref().or(Some(object)),
            observed: quiet.as_ref().or(prepared.observed.as_ref()),
        });
        // An object that is not ready is updated even without a change, because the update waits for it again.
        let waits = unready.is_some() && step.action == Action::Update && step.when == Condition::Always;
        let verdict = if waits { until_ready(verdict, object) } else { verdict };
        match (verdict, &step.action) {
            (ChangeDecision::NoOp, Action::Create) | (ChangeDecision::Record, _) => {
                Err(Outcome::Recorded { object: recorded(step, row, &prepared) })
            }
            (ChangeDecision::NoOp, _) => Err(self.idle_outcome(step, row, &prepared)),
            (ChangeDecision::Update { .. }, Action::Update)
            | (ChangeDecision::Replace { .. }, Action::Replace)
            | (ChangeDecision::Undetermined { .. }, Action::Update | Action::Replace) => {
                Ok(PendingCall::Send(prepared))
            }
            // A property that is always sent compares as changed, but the resolved create already sent this
            // value.
            (ChangeDecision::Update { .. }, Action::Create)
                if object.certainty == Certainty::Certain
                    && same(&object.sent.comparable(), &prepared.sent.comparable()) =>
            {
                Err(Outcome::Recorded { object: recorded(step, row, &prepared) })
            }
            (ChangeDecision::Update { .. }, Action::Create) => {
                Err(failed(drifted(step, "an interrupted create had succeeded with different properties")))
            }
            _ => Err(failed(drifted(step, "it needs a different change from the one that was planned"))),
        }
    }

    /// The change that the planner would still make to an object that was read as `seen` after an unanswered update.
    pub(crate) fn remaining_change(
        &self,
        step: &Step,
        object: Object,
        prepared: &ResolvedProperties,
        seen: &Stored,
    ) -> Option<ChangeDecision> {
        let pinned = self.progress.pinned(&step.type_name)?;
        let quiet = self.without_ignored_changes(step, seen);
        Some(diff(&Comparison {
            schema: &pinned.schema,
            capabilities: &pinned.capabilities,
            ownership: self.progress.ownership(step),
            desired: &as_planned(prepared),
            object: Some(&Object { certainty: Certainty::Uncertain, ..object }),
            observed: quiet.as_ref().or(Some(seen)),
        }))
    }
}
