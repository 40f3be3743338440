//! Resolves the references that a request watches, to the values that they will have after the plan has run.

use super::{RefValue, Resolver, SecretSource, select, subtree};
use crate::WatchedValue;
use crate::opinion::{Opinion, overlap};
use crate::planning::case::DeclaredResource;
use crate::planning::draft::PlanDraft;
use crate::planning::request_index::Referent;
use formwork_core_model::{Action, Diagnostics, Json, Ref, Stored};
use rustc_hash::FxHashMap;

/// The value of each watched reference to a declared resource.
pub(crate) fn watched_values(
    draft: &PlanDraft<'_, '_>,
    foreseen: &FxHashMap<u32, &Opinion>,
) -> Vec<(Ref, WatchedValue)> {
    let mut values = Vec::new();
    let mut unreported = Diagnostics::default();
    for reference in draft.index.request.watched {
        // A watched reference names its stack, so the one that it is looked up from does not matter.
        if let Referent::Node(index) = draft.index.find(0, &reference.to)
            && let Some(case) = DeclaredResource::new(draft.index, index)
        {
            let resolver = Resolver::new(draft, foreseen, &case, None, SecretSource::Lost, &mut unreported);
            values.push((reference.clone(), resolver.watched(index, reference)));
        }
    }
    values
}

impl Resolver<'_, '_> {
    fn watched(&self, node: u32, reference: &Ref) -> WatchedValue {
        let declared = self.sent_value(node, reference);
        let value = match self.known(reference).or_else(|| self.null_output(reference)) {
            // Somebody may have pasted a secret into a drifted value.
            RefValue::Value(_) if declared.is_none() && self.has_drifted(node, reference) => {
                RefValue::Unknown
            }
            RefValue::Unknown => {
                let expected = declared.filter(|value| self.is_returned_as_sent(node, reference, value));
                match expected.map_or(RefValue::Unknown, |value| select(value, reference.json.as_ref())) {
                    RefValue::Value(value) => return WatchedValue::Expected(value),
                    other => other,
                }
            }
            known => known,
        };
        match value {
            RefValue::Value(value) => WatchedValue::Known(value),
            RefValue::Secret(_) => WatchedValue::Secret,
            RefValue::Unknown => WatchedValue::Unknown,
        }
    }

    /// The referenced value as the declaration has it, if it is known, and neither secret nor ignored.
    fn sent_value(&self, node: u32, reference: &Ref) -> Option<Json> {
        let path = reference.path.property()?;
        self.index.node(node).resource.properties.at(&path)?;
        if let Some(ignored) = &self.index.node(node).ignored
            && let Some((object, _)) = self.index.object_of(node)
            && ignored.paths_in(&object.echo).iter().any(|other| overlap(other, &path))
        {
            return None;
        }
        let step = self.last_step(node)?;
        step.after.as_ref()?.at(&path)?.into_plain()
    }

    /// Whether the referenced value of the live object differs from the one that its last write returned.
    fn has_drifted(&self, node: u32, reference: &Ref) -> bool {
        let Some(((object, live), path)) = self.index.object_of(node).zip(reference.path.property()) else {
            return false;
        };
        let value_in = |state: &Stored| subtree(state, path.segments()).map(|value| value.comparable());
        !self.index.node(node).abilities.data_source && value_in(live) != value_in(&object.echo)
    }

    /// Whether the provider will return a value as its step writes it. A provider may add to a collection, and may spell
    /// a string differently, unless it plans the change or has returned that property verbatim before.
    fn is_returned_as_sent(&self, node: u32, reference: &Ref, value: &Json) -> bool {
        let step = self.last_step(node);
        if !step.is_some_and(|step| matches!(step.action, Action::Create | Action::Update | Action::Replace))
        {
            return false;
        }
        let before =
            self.index.object_of(node).zip(reference.path.property()).and_then(|((object, _), path)| {
                let value_in =
                    |state: &Stored| subtree(state, path.segments()).map(|value| value.comparable());
                Some((value_in(&object.sent)?, value_in(&object.echo)))
            });
        match (value, before) {
            (Json::Null | Json::Array(_) | Json::Object(_), _) => false,
            (_, Some((sent, returned))) => Some(sent) == returned,
            (Json::String(_), None) => self.index.node(node).abilities.plans,
            (Json::Number(_) | Json::Bool(_), None) => true,
        }
    }
}
