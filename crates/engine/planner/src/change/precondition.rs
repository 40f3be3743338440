//! The precondition of a step: its object is still as the plan saw it. The engine checks that before the call, and the
//! dry run of a saved plan checks it in advance.

use super::changed_secrets::has_other_secrets;
use super::compare::{Sameness, Secrets, compare_property};
use super::compare_hinted::is_same;
use super::declared::{declared_fingerprint, moved_only_as_declared};
use super::ignored::IgnoredChanges;
use super::ignored::co_owned::{differ_only_in_foreign, without_foreign};
use super::newest::differ_only_in;
use super::rule::hint;
use super::view::View;
use crate::renames_object;
use formwork_core_model::reserved::{ADDED, CHANGED_SOURCES, NEWEST};
use formwork_core_model::{Guard, Plan, Schema, Step, Stored, fingerprint};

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
    pub fingerprint: &'a str,
    /// The properties of the last write, if the step's row has an object.
    pub sent: Option<&'a Stored>,
    /// The properties that the step would send, if they are known.
    pub sending: Option<&'a Stored>,
}

impl Reread<'_> {
    /// Whether the object has drifted since the plan. Changes that the step would make itself do not count, nor do those
    /// to other owners' members, or to the order of a set.
    pub fn has_drifted(self, plan: &Plan, step: &Step) -> bool {
        let Self { seen, fingerprint: actual, sent, sending } = self;
        let Guard::Unchanged { baseline: Some(baseline), .. } = &step.guard else { return false };
        let Some((sent, planned)) = sent.zip(step.before.as_ref()) else { return actual != baseline };
        // The fingerprint does not cover all secrets.
        if has_other_secrets(sent, planned, seen) {
            return true;
        }
        let pinned = plan.types.get(&step.type_name);
        if actual == baseline
            || differ_only_in(&[NEWEST, ADDED, CHANGED_SOURCES], planned, seen)
            || pinned.is_some_and(|pinned| differ_only_in_foreign(&pinned.schema, sent, planned, seen))
        {
            return false;
        }
        let is_as_seen = fingerprint(planned) == *baseline;
        if is_as_seen && pinned.is_some_and(|pinned| differ_only_in_form(&pinned.schema, sent, planned, seen))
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

/// Whether two observations are equal under the schema's hints. A service may return a set in another order each time.
fn differ_only_in_form(schema: &Schema, sent: &Stored, before: &Stored, now: &Stored) -> bool {
    let own = |seen: &Stored| without_foreign(schema, seen, &[sent]).members();
    let (Some(before), Some(now)) = (own(before), own(now)) else { return false };
    let is_equal = |name: &str, one: &Stored, other: &Stored| {
        let hint = hint(schema, name);
        match schema.property(name).and_then(|property| property.within.as_deref()) {
            // One direction alone would accept a new key that has a provider default.
            Some(within) => is_same(hint, within, one, other) && is_same(hint, within, other, one),
            None => {
                compare_property(&hint.update_method, View::of(one), View::of(other), Secrets::Strict)
                    == Sameness::Same
            }
        }
    };
    before.len() == now.len()
        && before
            .iter()
            .all(|(name, one)| now.iter().any(|(key, other)| key == name && is_equal(name, one, other)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Json, Kind, PropertySchema, UpdateMethod};
    use serde_json::json;

    #[test]
    fn another_order_of_a_set_is_not_a_change() {
        let mut set = PropertySchema::new(Kind::Any, "");
        set.hint.update_method = UpdateMethod::Set;
        let properties = [("set".into(), set)].into_iter().collect();
        let schema = Schema { type_name: "A::B::C".into(), doc: "".into(), properties };
        let before = Stored::Plain(json!({ "set": [1, 2], "list": [1, 2] }));
        let is_alike = |now: Json| differ_only_in_form(&schema, &before, &before, &Stored::Plain(now));
        assert!(is_alike(json!({ "list": [1, 2], "set": [2, 1] })));
        assert!(!is_alike(json!({ "set": [1, 3], "list": [1, 2] })));
        assert!(!is_alike(json!({ "set": [1, 2], "list": [2, 1] })));
        assert!(!is_alike(json!({ "set": [1, 2], "list": [1, 2], "new": 1 })));
    }
}
