//! Resolves a reference to a declared value that an update sends again, such as the name of a service that gains a port.

use super::{Resolver, subtree};
use crate::opinion::overlap;
use crate::planning::draft::NativeIdEffect;
use formwork_core_model::{Action, Certainty, Object, Ref, Stored, same};

impl<'a> Resolver<'_, 'a> {
    /// The referenced object, if its step leaves the referenced value as its last write returned it.
    pub(super) fn object_that_keeps(&self, node: u32, reference: &Ref) -> Option<&'a Object> {
        let outcome = self.planned_outcomes[node as usize]?;
        let step = self.steps.get(outcome.step.index())?;
        let is_in_place = matches!(outcome.identity, NativeIdEffect::Stays | NativeIdEffect::Renamed);
        if !is_in_place && step.action != Action::Read {
            return None;
        }
        let (object, live) = self.index.object_of(node)?;
        let path = reference.path.property()?;
        // An update sends the live value of an ignored path, which a plan must not depend on.
        if let Some(ignored) = &self.index.node(node).ignored
            && ignored.paths_in(&object.echo).iter().any(|other| overlap(other, &path))
        {
            return None;
        }
        let value_in = |state: &Stored| Some(subtree(state, path.segments())?.comparable());
        let declared = step.after.as_ref()?.at(&path)?.comparable()?;
        let returned = value_in(&object.echo)?;
        if declared.is_null() || !same(&declared, &value_in(&object.sent)?) {
            return None;
        }
        // A provider spells a single value the same way each time. Its additions to a collection may follow any change.
        let is_single = !returned.is_array() && !returned.is_object();
        let is_verbatim =
            same(&declared, &returned) && value_in(live).is_some_and(|live| same(&declared, &live));
        (is_verbatim || is_single && object.certainty == Certainty::Certain).then_some(object)
    }
}
