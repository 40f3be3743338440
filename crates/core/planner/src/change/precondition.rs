//! The precondition of a step: its object is still as the plan saw it. The engine checks that before the call, and the
//! dry run of a saved plan checks it in advance.

use super::changed_secrets::has_other_secrets;
use super::declared::{declared_fingerprint, moved_only_as_declared};
use super::ignored::IgnoredChanges;
use super::ignored::co_owned::differ_only_in_foreign;
use super::newest::differ_only_in_newest;
use crate::renames_object;
use formwork_core_model::{Guard, Plan, Step, Stored, fingerprint};

/// The fingerprint of an observation for a guard. Where the provider plans, it covers only the properties that were sent.
pub fn baseline(
    provider_plans: bool,
    ignored: Option<&IgnoredChanges>,
    observed: &Stored,
    sent: &Stored,
) -> String {
    match ignored {
        Some(ignored) => ignored.baseline(observed, sent),
        None if provider_plans => declared_fingerprint(observed, sent),
        None => fingerprint(observed),
    }
}

/// A new read of a step's object.
#[derive(Clone, Copy, Debug)]
pub struct Reread<'a> {
    /// The live properties.
    pub seen: &'a Stored,
    /// Their [`baseline`].
    pub mark: &'a str,
    /// The properties of the last write, if the step's row has an object.
    pub sent: Option<&'a Stored>,
    /// The properties that the step would send, if they are known.
    pub sending: Option<&'a Stored>,
}

impl Reread<'_> {
    /// Whether the object has drifted since the plan. Changes that the step would make itself do not count, nor do those
    /// to other owners' members.
    pub fn has_drifted(self, plan: &Plan, step: &Step) -> bool {
        let Self { seen, mark, sent, sending } = self;
        let Guard::Unchanged { baseline: Some(baseline), .. } = &step.guard else { return false };
        let Some((sent, planned)) = sent.zip(step.before.as_ref()) else { return mark != baseline };
        // The fingerprint does not cover all secrets.
        if has_other_secrets(sent, planned, seen) {
            return true;
        }
        let pinned = plan.types.get(&step.type_name);
        if mark == baseline
            || differ_only_in_newest(planned, seen)
            || pinned.is_some_and(|pinned| differ_only_in_foreign(&pinned.schema, sent, planned, seen))
        {
            return false;
        }
        // Renaming an object also changes the objects that refer to it.
        let mut awaited = step.after_steps.iter().filter_map(|on| plan.step(*on));
        let may_be_ahead =
            plan.abilities(&step.type_name).plans || awaited.any(|on| renames_object(plan, on));
        let sending = sending.filter(|_| may_be_ahead && step.has_inputs());
        !sending.is_some_and(|sending| moved_only_as_declared(sent, planned, seen, sending))
    }
}
