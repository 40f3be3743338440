//! Derives the members that newer plans have, for plans that lack them: those of an older server, and those that were
//! stored earlier. A change's *effect* is the action to show and whether it destroys data. Its *cause* is a chain of
//! sentences (*links*) that say why it is needed, each of a certain kind.
//!
//! **Architecture invariant:** no other code reads a plan's sentences or labels. These rules describe plans that exist
//! already, so a new action or kind of cause does not belong here.

use crate::view::{self, Change, DriftedResource};
use crate::{CauseKind, CauseLink, ChangeDetails, ChangeEffect, ShownAction};
use formwork_model::Json;
use serde_json::json;

/// The members of a change that imply its effect.
pub(crate) struct OlderChange<'a> {
    pub(crate) action: &'a str,
    pub(crate) resource_type: &'a str,
    pub(crate) has_cause: bool,
    pub(crate) details: &'a mut ChangeDetails,
}

impl OlderChange<'_> {
    /// Marks the inner changes that destroy, and returns the effect of the whole change.
    pub(crate) fn describe(self) -> ChangeEffect {
        for inner in &mut self.details.inner_changes {
            inner.destroys = destroys(&inner.action.as_str().into());
        }
        let shown_action = self.shown_action();
        let policy = self.details.settings.iter().find(|setting| setting.name == "deletion policy");
        ChangeEffect {
            destroys: destroys(&shown_action)
                || self.details.inner_changes.iter().any(|inner| inner.destroys),
            shown_action,
            new_deletion_policy: policy
                .map(|policy| policy.after.as_ref().and_then(Json::as_str).unwrap_or("delete").to_owned()),
        }
    }

    /// Refines the change's raw action into the one to show, from its other members.
    fn shown_action(&self) -> ShownAction {
        let details = &*self.details;
        match self.action {
            "no-op" if !details.settings.is_empty() => ShownAction::Update,
            // A `no-op` has a cause only if it writes to the state.
            "no-op" if self.has_cause && !self.resource_type.contains("::DataSource::") => {
                ShownAction::Record
            }
            // The first release does not list the properties, so any of its adoptions may change some.
            "adopt" if details.properties.as_ref().is_none_or(|changed| !changed.is_empty()) => {
                ShownAction::Overwrite
            }
            "update" if !details.moved_from.is_empty() => ShownAction::Move,
            "delete" if details.keeps_object => ShownAction::Forget,
            action => action.into(),
        }
    }
}

/// Whether an action can lose data. An unknown one counts.
fn destroys(action: &ShownAction) -> bool {
    use ShownAction::{Adopt, Create, Move, NoOp, Record, Update};
    !matches!(action, Create | Adopt | Update | Move | Record | NoOp)
}

/// The kind of each link of the cause of the resource `label`.
///
/// A stored plan has only the sentences. They are part of its hash, so their wording is fixed.
pub fn cause_kinds(label: &str, cause: &[CauseLink]) -> Vec<CauseKind> {
    let mut kinds = Vec::with_capacity(cause.len());
    let mut follows_reference = false;
    for link in cause {
        let after_label = link.text.strip_prefix('`').and_then(|text| text.strip_prefix(label));
        let kind = match after_label {
            Some(rest) if rest.starts_with('.') => property_kind(rest),
            // The links of the resource that is referred to come last.
            _ if follows_reference => CauseKind::Upstream,
            Some("` is new") => CauseKind::New,
            Some("` must be replaced") => CauseKind::Replacement,
            Some("` was deleted outside") => CauseKind::Drift,
            None if !link.text.starts_with('`') && link.text.ends_with(" changed") => CauseKind::Setting,
            _ => CauseKind::Other,
        };
        follows_reference |= kind == CauseKind::Reference;
        kinds.push(kind);
    }
    kinds
}

/// The kind of a sentence about one of the resource's own properties.
fn property_kind(text: &str) -> CauseKind {
    if ["` changed", "` is new", "` is no longer declared"].iter().any(|ending| text.ends_with(ending)) {
        CauseKind::Property
    } else if text.ends_with("` changed outside") {
        CauseKind::Drift
    } else if text.contains("` follows `") {
        CauseKind::Reference
    } else {
        CauseKind::Other
    }
}

/// Marks the changes that overwrite drift, unless the server has marked any. A drift entry does not name its stack, so
/// a resource with the same label in another stack is told apart by its object's id, and is marked too if that is not
/// known.
pub(crate) fn mark_overwritten_drift(changes: &mut [Change], drift: &[DriftedResource]) {
    if changes.iter().any(|change| change.details.overwrites_drift) {
        return;
    }
    for change in changes {
        change.details.overwrites_drift = drift.iter().any(|drifted| change.may_be_about(drifted));
    }
}

/// Adds the effects and the kinds of causes to a stored [`FormaAnswer`](crate::FormaAnswer) that has none.
pub fn complete(answer: &mut Json) {
    let changes = answer.pointer_mut("/plan/changes").and_then(Json::as_array_mut);
    for stored in changes.into_iter().flatten().filter(|change| change.get("shown_action").is_none()) {
        // A client reports a change that cannot be read, so it is passed on as it is.
        let Ok(change) = view::decode::<Change>(stored) else { continue };
        for (link, kind) in items(stored, "cause").zip(&change.cause_kinds) {
            link.insert("kind".to_owned(), json!(kind));
        }
        for (stored_inner, inner) in items(stored, "inner_changes").zip(&change.details.inner_changes) {
            if inner.destroys {
                stored_inner.insert("destroys".to_owned(), true.into());
            }
        }
        if let (Some(members), Json::Object(effect)) = (stored.as_object_mut(), json!(change.effect)) {
            members.extend(effect);
        }
    }
}

/// The objects in a list that is a member of a change.
fn items<'a>(
    change: &'a mut Json,
    list: &str,
) -> impl Iterator<Item = &'a mut serde_json::Map<String, Json>> {
    change.get_mut(list).and_then(Json::as_array_mut).into_iter().flatten().filter_map(Json::as_object_mut)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(action: &str, more: &Json) -> Json {
        let mut change = json!({ "logical_id": "db", "resource_type": "A::B::C", "action": action });
        for (name, value) in more.as_object().into_iter().flatten() {
            change[name] = value.clone();
        }
        change
    }

    fn read(change: &Json) -> Change {
        view::decode(change).expect("a change")
    }

    #[test]
    fn the_effect_of_an_older_change_follows_from_its_members() {
        let cause = json!([{ "text": "in any words" }]);
        for (action, more, shown, destroys) in [
            ("create", json!({}), "create", false),
            ("update", json!({}), "update", false),
            ("update", json!({ "moved_from": { "label": "old" } }), "move", false),
            ("update", json!({ "inner_changes": [{ "address": "a.b", "action": "move" }] }), "update", false),
            (
                "update",
                json!({ "inner_changes": [{ "address": "a.b", "action": "forget" }] }),
                "update",
                true,
            ),
            ("adopt", json!({ "properties": [] }), "adopt", false),
            ("adopt", json!({ "properties": [{ "name": "size" }] }), "overwrite", true),
            ("adopt", json!({}), "overwrite", true),
            ("replace", json!({}), "replace", true),
            ("delete", json!({}), "delete", true),
            ("delete", json!({ "keeps_object": true }), "forget", true),
            ("replace-cleanup", json!({}), "replace-cleanup", true),
            ("replace-retained", json!({}), "replace-retained", true),
            ("no-op", json!({}), "no-op", false),
            ("no-op", json!({ "settings": [{ "name": "metadata" }] }), "update", false),
            ("no-op", json!({ "cause": cause }), "record", false),
            ("no-op", json!({ "cause": cause, "resource_type": "A::DataSource::C" }), "no-op", false),
            ("teleport", json!({}), "teleport", true),
        ] {
            let effect = read(&change(action, &more)).effect;
            assert_eq!((effect.shown_action.as_str(), effect.destroys), (shown, destroys), "{action} {more}");
        }
    }

    #[test]
    fn the_servers_description_is_not_second_guessed() {
        let described = json!({
            "shown_action": "archive", "destroys": false, "settings": [{ "name": "deletion policy" }],
            "cause": [{ "text": "`db` is new", "kind": "of-a-newer-server" }, { "text": "any", "kind": "new" }],
        });
        let change = read(&change("delete", &described));
        assert_eq!(change.effect, ChangeEffect::new(ShownAction::Other("archive".to_owned()), false));
        assert_eq!(change.cause_kinds, [CauseKind::Other, CauseKind::New]);
    }

    #[test]
    fn the_kinds_of_an_older_cause_follow_from_its_sentences() {
        let expected = [
            ("`db` is new", CauseKind::New),
            ("`db` was deleted outside", CauseKind::Drift),
            ("`db` must be replaced", CauseKind::Replacement),
            ("`db` must be replaced if what it refers to changes", CauseKind::Other),
            ("the deletion policy of `db` changed", CauseKind::Setting),
            ("`db2.size` changed", CauseKind::Other),
            ("`db.size` changed outside", CauseKind::Drift),
            ("`db.zone` follows `net.zone`", CauseKind::Reference),
            ("`db.tags` is no longer declared", CauseKind::Property),
            ("`net` must be replaced", CauseKind::Upstream),
        ];
        let cause = expected.map(|(text, _)| CauseLink { text: text.to_owned(), place: None });
        assert_eq!(cause_kinds("db", &cause), expected.map(|(_, kind)| kind));
    }

    #[test]
    fn a_stored_answer_gains_only_the_missing_members() {
        let older = json!({
            "cause": [{ "text": "`db.size` changed" }], "unknown": 1,
            "settings": [{ "name": "deletion policy", "before": "protect", "after": "delete" }],
            "inner_changes": [{ "address": "a.b", "action": "delete" }, { "address": "a.c", "action": "create" }],
        });
        let described = change("delete", &json!({ "shown_action": "archive", "destroys": false }));
        let mut answer = json!({ "plan": { "changes": [change("update", &older), described] } });
        let mut expected = answer.clone();
        let first = &mut expected["plan"]["changes"][0];
        first["shown_action"] = "update".into();
        first["destroys"] = true.into();
        first["new_deletion_policy"] = "delete".into();
        first["cause"][0]["kind"] = "property".into();
        first["inner_changes"][0]["destroys"] = true.into();
        complete(&mut answer);
        assert_eq!(answer, expected);
    }
}
