//! The reader of stored plans, which derives the members that they lack. A change's effect is the action to show and
//! whether it destroys data. Its cause is a chain of sentences (links) that say why it is needed, each of a certain
//! kind.
//!
//! **Architecture invariant:** no other code reads a plan's sentences or labels. These rules describe plans that exist
//! already, so a new action or kind of cause does not belong here.

use crate::{CauseKind, ChangeDetails, ChangeEffect, ShownAction, view};
use formwork_model::Json;
use serde_json::json;

/// Adds the effects and the kinds of causes to a plan that was stored without them: that of a review, or of a template's
/// plan file, up to 0.2.0.
pub fn complete(plan: &mut Json) {
    for change in items(plan, "changes").filter(|change| change.get("shown_action").is_none()) {
        // A client reports a change that cannot be read, so it is passed on as it is.
        let Ok(details) = view::decode::<ChangeDetails>(change) else { continue };
        let shown_action = shown_action(change, &details);
        let mut effect = ChangeEffect::new(shown_action.clone(), destroys(&shown_action));
        let policy = details.settings.iter().find(|setting| setting.name == "deletion policy");
        effect.new_deletion_policy =
            policy.map(|policy| policy.after.as_ref().and_then(Json::as_str).unwrap_or("delete").to_owned());
        for inner in items(change, "inner_changes").filter(|inner| destroys(&text(inner, "action").into())) {
            inner["destroys"] = true.into();
            effect.destroys = true;
        }
        let sentences = change["cause"].as_array().into_iter().flatten().map(|link| text(link, "text"));
        let kinds = cause_kinds(text(change, "logical_id"), sentences);
        for (link, kind) in items(change, "cause").zip(kinds) {
            link["kind"] = json!(kind);
        }
        if let (Some(members), Json::Object(effect)) = (change.as_object_mut(), json!(effect)) {
            members.extend(effect);
        }
    }
}

/// Refines a change's raw action into the one to show, from its other members.
fn shown_action(change: &Json, details: &ChangeDetails) -> ShownAction {
    let has_cause = change["cause"].get(0).is_some();
    match text(change, "action") {
        "no-op" if !details.settings.is_empty() => ShownAction::Update,
        // A `no-op` has a cause only if it writes to the state.
        "no-op" if has_cause && !text(change, "resource_type").contains("::DataSource::") => {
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

/// Whether an action can lose data. An unknown one counts.
fn destroys(action: &ShownAction) -> bool {
    use ShownAction::{Adopt, Create, Move, NoOp, Record, Update};
    !matches!(action, Create | Adopt | Update | Move | Record | NoOp)
}

/// The kind of each link of the cause of the resource `label`.
///
/// A stored plan has only the sentences. They are part of its hash, so their wording is fixed.
pub fn cause_kinds<'a>(label: &str, sentences: impl IntoIterator<Item = &'a str>) -> Vec<CauseKind> {
    let mut kinds = Vec::new();
    let mut follows_reference = false;
    for sentence in sentences {
        let after_label = sentence.strip_prefix('`').and_then(|text| text.strip_prefix(label));
        let kind = match after_label {
            Some(rest) if rest.starts_with('.') => property_kind(rest),
            // The links of the resource that is referred to come last.
            _ if follows_reference => CauseKind::Upstream,
            Some("` is new") => CauseKind::New,
            Some("` must be replaced") => CauseKind::Replacement,
            Some("` was deleted outside") => CauseKind::Drift,
            None if !sentence.starts_with('`') && sentence.ends_with(" changed") => CauseKind::Setting,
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

fn text<'a>(object: &'a Json, member: &str) -> &'a str {
    object[member].as_str().unwrap_or_default()
}

/// The objects in a list that is a member of `parent`.
fn items<'a>(parent: &'a mut Json, list: &str) -> impl Iterator<Item = &'a mut Json> + use<'a> {
    parent.get_mut(list).and_then(Json::as_array_mut).into_iter().flatten().filter(|item| item.is_object())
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

    fn read(change: &Json) -> view::Change {
        let mut plan = json!({ "changes": [change] });
        complete(&mut plan);
        view::decode(&plan["changes"][0]).expect("a change")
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
        let kinds: Vec<_> = change.cause.iter().map(|link| link.kind).collect();
        assert_eq!(kinds, [Some(CauseKind::Other), Some(CauseKind::New)]);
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
        assert_eq!(cause_kinds("db", expected.map(|(text, _)| text)), expected.map(|(_, kind)| kind));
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
        complete(&mut answer["plan"]);
        assert_eq!(answer, expected);
    }
}
