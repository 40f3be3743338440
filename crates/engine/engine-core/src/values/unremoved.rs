//! Detects an update that reports success although its response still has a list element that it should have
//! removed. If that response became the baseline, the element would never again show in a plan or as drift.

use super::Values;
use crate::durable_state::TrackKey;
use formwork_core_model::{
    Action, ErrorCode, Failure, FieldHint, Json, NativeId, NestedHints, Ownership, Path, Stored, same,
};

impl Values<'_> {
    /// The failure for an update whose response still has an element that it should have removed.
    pub(crate) fn unremoved(
        &self,
        key: TrackKey,
        native_id: &NativeId,
        answered: &Stored,
    ) -> Option<Failure> {
        let step = self.progress.step(key.step).filter(|step| step.action == Action::Update)?;
        let object = self.progress.current(&step.row).filter(|object| object.native_id == *native_id)?;
        if self.progress.ownership(step) == Ownership::Additive
            || self.progress.abilities(&step.type_name).plans
        {
            return None;
        }
        if let Some(name) = self.still_set(step, object, &self.progress.intent(key)?.sent, answered) {
            let message = format!(
                "The provider reported success, but `{}.{name}` still has the value that the update was to remove. \
                 Declare the property, or add it to `ignoreChanges`.",
                step.label
            );
            return Some(Failure::new(ErrorCode::Unknown, message));
        }
        let schema = &self.progress.pinned(&step.type_name)?.schema;
        let desired = self.progress.intent(key)?.sent.comparable();
        let answered = answered.comparable();
        let sent = object.sent.comparable();
        let echo = object.echo.comparable();
        let seen = step.before.as_ref().map_or_default(Stored::comparable);
        let states =
            UpdateValues { sent: &sent, echo: &echo, seen: &seen, desired: &desired, answered: &answered };
        let path = schema.properties.iter().find_map(|(name, property)| {
            states.member(name).unremoved(
                Path::root().key(name.clone()),
                &property.hint,
                property.within.as_deref(),
            )
        })?;
        let message = format!(
            "The provider reported success, but `{}.{path}` still has an element that the update was to remove.",
            step.label
        );
        Some(Failure::new(ErrorCode::Unknown, message))
    }
}

/// One value before and after an update; null where it is absent.
#[derive(Clone, Copy)]
struct UpdateValues<'a> {
    /// The value that the previous write sent.
    sent: &'a Json,
    /// The provider's response to that write.
    echo: &'a Json,
    /// The value that the plan observed.
    seen: &'a Json,
    desired: &'a Json,
    answered: &'a Json,
}

impl UpdateValues<'_> {
    /// The same five values for one member of an object.
    fn member(self, name: &str) -> Self {
        let Self { sent, echo, seen, desired, answered } = self;
        Self {
            sent: &sent[name],
            echo: &echo[name],
            seen: &seen[name],
            desired: &desired[name],
            answered: &answered[name],
        }
    }

    /// The path of the first declared list, at or below this value, that kept an element.
    fn unremoved(self, path: Path, hint: &FieldHint, within: Option<&NestedHints>) -> Option<Path> {
        match self.desired {
            // The provider may add elements of its own to a list that it has a default for.
            Json::Array(_) => (!hint.has_provider_default && self.kept_an_element()).then_some(path),
            Json::Object(members) => members.keys().find_map(|name| {
                let key = within.map_or(formwork_core_model::NestedKey::plain(), |within| within.key(name));
                self.member(name).unremoved(path.key(name.as_str()), &key.hint, Some(&key.within))
            }),
            _ => None,
        }
    }

    /// Whether the response's list still has an element that is not desired, and that was either sent before or added
    /// outside Formwork.
    fn kept_an_element(self) -> bool {
        let [sent, echo, seen, desired, answered] =
            [self.sent, self.echo, self.seen, self.desired, self.answered].map(elements);
        let among = |element: &Json, list: &[Json]| list.iter().any(|other| covers(element, other));
        // An element that is only spelled differently, or that the provider has always added, is not a surplus.
        let has_surplus =
            answered.len().saturating_sub(desired.len()) > echo.len().saturating_sub(sent.len());
        has_surplus
            && answered.iter().any(|element| {
                let was_added_outside = || among(element, seen) && !among(element, echo);
                !among(element, desired) && (among(element, sent) || was_added_outside())
            })
    }
}

fn elements(value: &Json) -> &[Json] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Whether an element of the response equals `other`, ignoring members that the provider filled in.
fn covers(answered: &Json, other: &Json) -> bool {
    match (answered, other) {
        (Json::Object(_), Json::Object(members)) => {
            members.iter().all(|(name, member)| covers(&answered[name], member))
        }
        _ => same(answered, other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Judges `[sent, echo, seen, desired, answered]`.
    fn kept(states: &Json) -> bool {
        UpdateValues {
            sent: &states[0],
            echo: &states[1],
            seen: &states[2],
            desired: &states[3],
            answered: &states[4],
        }
        .kept_an_element()
    }

    #[test]
    fn an_element_that_was_to_go_and_is_still_there_is_found() {
        assert!(kept(&json!([["a", "b"], ["a", "b"], ["a", "b"], ["a"], ["a", "b"]])), "no longer declared");
        assert!(kept(&json!([[], [], ["admins"], [], ["admins"]])), "added outside");
        let filled = json!([{"id": 1, "mode": "auto"}]);
        assert!(kept(&json!([[{"id": 1}], filled, filled, [], filled])), "with a default filled in");
    }

    #[test]
    fn spellings_and_the_providers_own_elements_are_not() {
        assert!(!kept(&json!([["a", "b"], ["a", "b"], ["a", "b"], ["a"], ["a"]])), "removed");
        assert!(!kept(&json!([["integer"], ["integer"], ["integer"], ["int"], ["integer"]])), "respelled");
        assert!(!kept(&json!([["a"], ["a", "own"], ["a", "own"], ["b"], ["b", "own"]])), "always added");
        assert!(!kept(&json!([["a"], ["a"], ["a"], ["b"], ["b", "own"]])), "added now");
    }
}
