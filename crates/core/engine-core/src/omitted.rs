//! Notes which omitted properties have no value after an apply, and lets an update remove the values that appear in them.
//!
//! A property is *omitted* if the declaration leaves it out, and *unset* if the object had no value for it either. A
//! value has *appeared* if someone later set it outside Formwork. A *reconcile* is an apply whose declarations own all
//! fields.

use crate::operation::Operation;
use formwork_core_model::{
    Action, Guard, Object, Outcome, Ownership, Patch, Path, Plan, Schema, Segment, Step, Stored,
};
use formwork_planner::{appeared, unset_properties, with_appeared, without_shared};
use std::borrow::Cow;
use std::sync::Arc;

/// Whether a step applies the declaration of a reconciled forma. A template's stack never owns all fields.
pub fn is_reconciled(plan: &Plan, step: &Step) -> bool {
    let stack = plan.stacks.iter().find(|stack| stack.id == step.stack);
    step.has_inputs() && stack.is_some_and(|stack| stack.ownership == Ownership::Full)
}

/// Whether a response has a property that was not sent, and so does more than repeat the request.
pub fn adds_properties(schema: &Schema, sent: &Stored, response: &Stored) -> bool {
    let mut keys = schema.properties.keys().map(|name| Segment::Key(Arc::clone(name)));
    keys.any(|key| sent.child(&key).is_none() && response.child(&key).is_some())
}

impl Operation {
    /// Notes the [unset](Object::unset) properties of an object that a step has written or recorded. Only a reconcile that has
    /// seen the object adds any.
    pub(crate) fn note_unset(&self, step: &Step, object: &mut Object, was_seen: bool) {
        let Some(pinned) = self.pinned(&object.type_name) else { return };
        let before = self.row_for(&step.row).and_then(|row| row.current.as_ref());
        let watched = before.map_or(&[][..], |before| before.unset.as_slice());
        let adds = was_seen && is_reconciled(&self.plan, step);
        if !adds && watched.is_empty() {
            return;
        }
        // A step that does not own all fields leaves a value that has appeared alone. The value is dropped from the
        // recorded response, so that it does not become the baseline for drift.
        if let (Some(before), Some(seen)) = (before, &step.before)
            && self.ownership(step) != Ownership::Full
        {
            let mut left: Vec<&Arc<str>> = appeared(&pinned.schema, before, seen).collect();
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
        self.pinned(&object.type_name).is_some_and(|pinned| {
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
        let pinned = self.pinned(&object.type_name).filter(|pinned| pinned.follows_hints());
        match pinned.zip(self.reverted_observation(step)) {
            Some((pinned, seen)) => {
                with_appeared(&pinned.schema, &self.with_planned_unset(step, object), seen, &sent)
            }
            None => sent,
        }
    }

    /// An omitted property whose value an update was to remove, and that its response still has.
    pub(crate) fn still_set(
        &self,
        step: &Step,
        object: &Object,
        desired: &Stored,
        response: &Stored,
    ) -> Option<Arc<str>> {
        let schema = &self.pinned(&object.type_name)?.schema;
        let seen = self.reverted_observation(step)?;
        let object = &*self.with_planned_unset(step, object);
        let mut removed = appeared(schema, object, seen);
        let desired = desired.comparable();
        let stays = |name: &&Arc<str>| {
            desired.get(&***name).is_none() && appeared(schema, object, response).any(|other| other == *name)
        };
        removed.find(stays).cloned()
    }

    /// An object without the unset properties whose values a step's plan leaves to other resources.
    fn with_planned_unset<'o>(&self, step: &Step, object: &'o Object) -> Cow<'o, Object> {
        let Some(pinned) = self.pinned(&object.type_name) else { return Cow::Borrowed(object) };
        let Some(seen) = &step.before else { return Cow::Borrowed(object) };
        let mut planned = Cow::Borrowed(object);
        if let Patch::Final(patch) = &step.patch {
            if appeared(&pinned.schema, object, seen).next().is_some() {
                let is_changed = |name: &Arc<str>| patch.iter().any(|change| change.path == Path::of([name]));
                planned.to_mut().unset.retain(is_changed);
            }
        } else if let Some(row) = self.row_for(&step.row)
            && let Some(unshared) = without_shared(&pinned.schema, row, seen, self.rows.values())
        {
            planned = Cow::Owned(unshared);
        }
        planned
    }

    /// The observation of a step's plan, if the step reverts the values that have appeared in it.
    fn reverted_observation<'s>(&self, step: &'s Step) -> Option<&'s Stored> {
        let reverts = step.action == Action::Update && self.ownership(step) == Ownership::Full;
        if reverts { step.before.as_ref() } else { None }
    }
}
