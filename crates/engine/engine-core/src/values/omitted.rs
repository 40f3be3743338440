//! Notes which omitted properties have no value after an apply, and lets an update remove the values that appear in them.
//!
//! A property is omitted if the declaration leaves it out, and unset if the object had no value for it either. A
//! value has appeared if someone later set it outside Formwork. A *reconcile* is an apply whose declarations own all
//! fields.

use super::Values;
use formwork_core_model::{
    Action, Guard, Object, Outcome, Ownership, Patch, Path, Plan, Schema, Segment, Step, Stored,
};
use formwork_planner::{
    appeared, shared_elements, unset_properties, with_appeared, with_values, without_shared,
};
use std::borrow::Cow;
use std::sync::Arc;

/// Whether a step applies the declaration of a reconciled forma. A template's stack never owns all fields.
fn is_reconciled(plan: &Plan, step: &Step) -> bool {
    let stack = plan.stack(&step.stack);
    step.has_inputs() && stack.is_some_and(|stack| stack.ownership == Ownership::Full)
}

/// Whether a response has a property that was not sent, and so does more than repeat the request.
pub fn adds_properties(schema: &Schema, sent: &Stored, response: &Stored) -> bool {
    let mut keys = schema.properties.keys().map(|name| Segment::Key(Arc::clone(name)));
    keys.any(|key| sent.child(&key).is_none() && response.child(&key).is_some())
}

impl Values<'_> {
    /// Notes the [unset](Object::unset) properties of an object that a step has written or recorded. Only a reconcile that has
    /// seen the object adds any.
    pub(crate) fn note_unset(&self, step: &Step, object: &mut Object, was_seen: bool) {
        let Some(pinned) = self.progress.pinned(&object.type_name) else { return };
        let before = self.progress.current(&step.row);
        let watched = before.map_or(&[][..], |before| before.unset.as_slice());
        let adds = was_seen && is_reconciled(&self.progress.plan, step);
        if !adds && watched.is_empty() {
            return;
        }
        // A step leaves shared elements alone and, unless it owns all fields, any value that has appeared. Those are dropped
        // from the recorded response, so that they do not become the baseline for drift.
        if let (Some(before), Some(seen)) = (before, &step.before) {
            let mut left: Vec<&Arc<str>> = Vec::new();
            if self.progress.ownership(step) != Ownership::Full {
                left.extend(appeared(&pinned.schema, before, seen));
            } else if let Some(shared) = self.without_shared(step, &pinned.schema, &object.echo) {
                left.extend(
                    watched.iter().filter(|name| shared_elements(&pinned.schema, &shared, name).is_some()),
                );
            }
            left.retain(|name| object.sent.child(&Segment::Key(Arc::clone(name))).is_none());
            if !left.is_empty()
                && let Some(mut members) = object.echo.members()
            {
                members.retain(|(name, _)| !left.contains(&name));
                object.echo = Stored::object(members.into_iter().collect());
            }
        }
        object.unset = unset_properties(pinned, &object.sent, &object.echo);
        object.unset.retain(|name| adds || watched.contains(name));
    }

    /// Whether a write's response shows its whole object. One that may only repeat the request is completed by a read, unless
    /// its type has a settle time.
    pub(crate) fn is_whole(&self, object: &Object) -> bool {
        self.progress.pinned(&object.type_name).is_some_and(|pinned| {
            pinned.capabilities.settle_millis == 0
                || adds_properties(&pinned.schema, &object.sent, &object.echo)
        })
    }

    /// Notes the unset properties in the outcome of a step that records a declaration without a call.
    pub(crate) fn follow_omissions(&self, step: &Step, outcome: &mut Outcome) {
        if let Outcome::Recorded { object: Some(object) } = outcome
            && step.has_inputs()
        {
            let was_seen = matches!(step.guard, Guard::Unchanged { baseline: Some(_), .. });
            self.note_unset(step, object, was_seen);
        }
    }

    /// The properties that an update may remove: those that were `sent`, and those that its plan saw appear.
    pub(crate) fn removable(&self, step: &Step, object: &Object, sent: Stored) -> Stored {
        let pinned = self.progress.pinned(&object.type_name).filter(|pinned| pinned.follows_hints());
        match pinned.zip(self.reverted_observation(step)) {
            Some((pinned, seen)) => {
                with_appeared(&pinned.schema, &self.with_planned_unset(step, object), seen, &sent)
            }
            None => sent,
        }
    }

    /// The properties that an update sends, with the shared elements of the omitted properties from which it removes others.
    pub(crate) fn with_shared_elements(&self, step: &Step, object: &Object, mut desired: Stored) -> Stored {
        let Some((pinned, seen)) =
            self.progress.pinned(&object.type_name).zip(self.reverted_observation(step))
        else {
            return desired;
        };
        let object = &*self.with_planned_unset(step, object);
        for name in appeared(&pinned.schema, object, seen) {
            let path = Path::of([name]);
            if let (None, Some(kept)) = (desired.at(&path), shared_elements(&pinned.schema, object, name)) {
                desired = with_values(&desired, &[(path, kept)]);
            }
        }
        desired
    }

    /// An omitted property whose value an update was to remove, and that its response still has.
    pub(crate) fn still_set(
        &self,
        step: &Step,
        object: &Object,
        desired: &Stored,
        response: &Stored,
    ) -> Option<Arc<str>> {
        let schema = &self.progress.pinned(&object.type_name)?.schema;
        let seen = self.reverted_observation(step)?;
        let object = &*self.with_planned_unset(step, object);
        let mut removed = appeared(schema, object, seen);
        let desired = desired.comparable();
        let stays = |name: &&Arc<str>| {
            desired.get(&***name).is_none() && appeared(schema, object, response).any(|other| other == *name)
        };
        removed.find(stays).cloned()
    }

    /// An object for which only those values have appeared that a step's plan removes.
    fn with_planned_unset<'o>(&self, step: &Step, object: &'o Object) -> Cow<'o, Object> {
        let Some(pinned) = self.progress.pinned(&object.type_name) else { return Cow::Borrowed(object) };
        let Some(seen) = &step.before else { return Cow::Borrowed(object) };
        let mut planned =
            self.without_shared(step, &pinned.schema, seen).map_or(Cow::Borrowed(object), Cow::Owned);
        if let Patch::Final(patch) = &step.patch
            && appeared(&pinned.schema, object, seen).next().is_some()
        {
            let is_changed = |name: &Arc<str>| patch.iter().any(|change| change.path == Path::of([name]));
            planned.to_mut().unset.retain(is_changed);
        }
        planned
    }

    fn without_shared(&self, step: &Step, schema: &Schema, seen: &Stored) -> Option<Object> {
        without_shared(
            schema,
            self.hints,
            self.progress.row_for(&step.row)?,
            seen,
            self.progress.rows.values(),
        )
    }

    /// The observation of a step's plan, if the step reverts the values that have appeared in it.
    fn reverted_observation<'s>(&self, step: &'s Step) -> Option<&'s Stored> {
        let reverts = step.action == Action::Update && self.progress.ownership(step) == Ownership::Full;
        if reverts { step.before.as_ref() } else { None }
    }
}
