//! Declared drift and guards for types whose provider plans. Such a provider reports far more than was declared, other
//! resources can change those values, and a read turns null into empty. So only declared values count, and
//! null equals empty.

use super::additive::property_of;
use super::ignored::IgnoredChanges;
use super::view::View;
use formwork_core_model::reserved::TARGET_ADDRESS;
use formwork_core_model::{
    Json, Lifecycle, OMITTED_SECRETS, Object, Segment, Stored, StoredLeaf, canonical_bytes, is_digest, same,
    sha256_hex,
};

/// The fingerprint for such an object's guard. It covers the observed values of the properties that were
/// sent.
pub fn declared_fingerprint(observed: &Stored, sent: &Stored) -> String {
    sha256_hex(&canonical_bytes(&guarded(observed, sent)))
}

/// Whether each guarded property has the value that the plan saw, or already the value that the step would
/// send.
pub(super) fn moved_only_as_declared(
    sent: &Stored,
    planned: &Stored,
    observed: &Stored,
    sending: &Stored,
) -> bool {
    let [planned, observed, sending] = [planned, observed, sending].map(|state| guarded(state, sent));
    let mut names = View::<StoredLeaf>::of(sent).members().map(|(name, _)| name);
    names.all(|name| same(&observed[name], &planned[name]) || same(&observed[name], &sending[name]))
}

/// The values that a guard covers. Those that were sent as references are not among them, because an earlier step can
/// change them: renaming a role renames the owner of its databases.
fn guarded(observed: &Stored, sent: &Stored) -> Json {
    let mut literal = sent.comparable();
    // An adopted object counts its first read as sent, and its import had no secret digests for secrets.
    if let Some(members) = literal.as_object_mut() {
        members.shift_remove(OMITTED_SECRETS);
        members.shift_remove(TARGET_ADDRESS);
    }
    let observed = without_ignored(observed.comparable(), &literal);
    // Drop each property that contains a resolved reference.
    sent.for_each_leaf(&mut |path, leaf| {
        if let (StoredLeaf::Resolved { .. }, Some(Segment::Key(name)), Some(members)) =
            (leaf, path.segments().first(), literal.as_object_mut())
        {
            members.shift_remove(&**name);
        }
    });
    narrowed(&observed, &[&literal], None).unwrap_or_default()
}

/// Normalises an observation of such an object for drift detection. A declared property that differs only in
/// ignored ways gets the value from the provider's response to the last write.
pub fn observed_as_declared(object: &Object, observed: &Stored) -> Stored {
    let mut members =
        observed.members().unwrap_or_default().into_iter().collect::<indexmap::IndexMap<_, _>>();
    let all_sent = object.sent.comparable();
    let [all_before, all_now] =
        [&object.echo, observed].map(|state| without_ignored(state.comparable(), &all_sent));
    for (name, _) in View::<StoredLeaf>::of(&object.sent).members() {
        let [echo, seen] = [&object.echo, observed].map(|state| property_of(state, name));
        let declared = &all_sent[name];
        let before = &all_before[name];
        let [was, is] =
            [before, &all_now[name]].map(|returned| narrowed(returned, &[declared], Some(&[before])));
        // If the parts that count are unchanged, report the echo, so that no drift is found.
        let value = if same(&was.unwrap_or_default(), is.as_ref().unwrap_or(&Json::Null)) {
            echo
        } else {
            match seen {
                Some(Stored::Plain(seen)) => Some(Stored::Plain(declarable(&seen, &[declared], &[before]))),
                other => other,
            }
        };
        match value {
            Some(value) => _ = members.insert(name.into(), value),
            None => _ = members.shift_remove(name),
        }
    }
    Stored::object(members)
}

/// Properties without those whose changes the declaration ignores.
pub(super) fn without_ignored(properties: Json, sent: &Json) -> Json {
    match IgnoredChanges::of_provider(&sent[Lifecycle::PROPERTY]) {
        Some(ignored) => ignored.removed_from(&Stored::Plain(properties)).into_plain().unwrap_or_default(),
        None => properties,
    }
}

/// Removes empty values and undeclared members; `None` if nothing is left. With `echo`, an undeclared member
/// stays unless the provider set it itself, because it was then added outside Formwork, such as a tag.
///
/// Array elements cannot be paired reliably, so each is checked against all elements in `sent` and `echo`.
fn narrowed(value: &Json, sent: &[&Json], echo: Option<&[&Json]>) -> Option<Json> {
    let kept = match value {
        // A secret, or a value that was declared whole as one.
        Json::Object(_) if sent.iter().chain([&value]).any(|candidate| is_digest(candidate)) => value.clone(),
        Json::Object(members) => {
            let kept = members.iter().filter_map(|(name, member)| {
                let sent = members_named(sent, name);
                let echo = echo.map(|echo| members_named(echo, name));
                // A member counts if it was declared, or if the last write's response had no value for it.
                let counts = !sent.is_empty()
                    || echo.as_ref().is_some_and(|echo| echo.iter().all(|returned| is_empty(returned)));
                if !counts {
                    return None;
                }
                Some((name.clone(), narrowed(member, &sent, echo.as_deref())?))
            });
            Json::Object(kept.collect())
        }
        Json::Array(items) => {
            let sent = elements(sent);
            let echo = echo.map(elements);
            items.iter().map(|item| narrowed(item, &sent, echo.as_deref()).unwrap_or_default()).collect()
        }
        _ => value.clone(),
    };
    (!is_empty(&kept)).then_some(kept)
}

/// A changed value without the undeclared members that are empty or that the provider set itself.
fn declarable(value: &Json, sent: &[&Json], echo: &[&Json]) -> Json {
    match value {
        Json::Object(members) => {
            let kept = members.iter().filter_map(|(name, member)| {
                let sent = members_named(sent, name);
                let echo = members_named(echo, name);
                let is_added = !is_empty(member) && echo.iter().all(|returned| is_empty(returned));
                (!sent.is_empty() || is_added).then(|| (name.clone(), declarable(member, &sent, &echo)))
            });
            Json::Object(kept.collect())
        }
        Json::Array(items) => {
            let sent = elements(sent);
            let echo = elements(echo);
            items.iter().map(|item| declarable(item, &sent, &echo)).collect()
        }
        _ => value.clone(),
    }
}

/// Flattens arrays by one level. A block may be declared as an object and returned as a list of one, or vice
/// versa.
pub(super) fn elements<'j>(values: &[&'j Json]) -> Vec<&'j Json> {
    values
        .iter()
        .flat_map(|value| value.as_array().map_or(std::slice::from_ref(*value), Vec::as_slice))
        .collect()
}

/// The member `name` of each of the values, and of each element of those that are arrays.
pub(super) fn members_named<'j>(values: &[&'j Json], name: &str) -> Vec<&'j Json> {
    elements(values).into_iter().filter_map(|value| value.get(name)).collect()
}

/// Whether a value is null or its type's zero value: `false`, 0, or an empty string, array or object.
pub(super) fn is_empty(value: &Json) -> bool {
    match value {
        Json::Null => true,
        Json::Bool(value) => !value,
        Json::Number(number) => number.as_i64() == Some(0),
        Json::String(text) => text.is_empty(),
        Json::Array(items) => items.is_empty(),
        Json::Object(members) => members.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Certainty, DeletionPolicy, TargetRev};
    use serde_json::json;

    fn as_declared(sent: Json, echo: Json, seen: Json) -> Json {
        let object = Object {
            native_id: "id".into(),
            type_name: "T".into(),
            target: TargetRev::default(),
            deletion_policy: DeletionPolicy::Delete,
            sent: sent.into(),
            echo: echo.into(),
            observed: None,
            drifted_since: None,
            kept_marks: std::collections::BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        };
        observed_as_declared(&object, &seen.into()).comparable()
    }

    #[test]
    fn null_equals_empty() {
        let sent = json!({ "tags": {}, "rule": [{ "port": 80 }] });
        let echo = json!({ "rule": [{ "port": 80 }] });
        let seen = json!({ "tags": {}, "rule": [{ "port": 80, "groups": [], "self": false, "note": "" }] });
        assert_eq!(as_declared(sent, echo.clone(), seen), echo);
    }

    #[test]
    fn what_the_provider_computes_inside_a_block_is_not_drift_and_an_added_entry_is() {
        let sent = json!({ "metadata": { "name": "a", "labels": { "app": "x" } } });
        let state =
            |version, labels| json!({ "metadata": { "name": "a", "labels": labels, "version": version } });
        let echo = state("1", json!({ "app": "x" }));
        assert_eq!(as_declared(sent.clone(), echo.clone(), state("2", json!({ "app": "x" }))), echo);
        let labels = json!({ "app": "x", "owner": "ada" });
        let drifted = as_declared(sent, echo, state("2", labels.clone()));
        assert_eq!(drifted, json!({ "metadata": { "name": "a", "labels": labels } }));
    }

    #[test]
    fn a_declared_value_that_becomes_false_is_drift() {
        let on = json!({ "enabled": true });
        assert_eq!(as_declared(on.clone(), on, json!({ "enabled": false })), json!({ "enabled": false }));
    }

    #[test]
    fn ignored_changes_are_not_drift() {
        let state = |count, owner| json!({ "desired_count": count, "tags": { "Owner": owner }, "rule": [{ "port": count }] });
        let drifts = |ignored: Json| {
            let mut sent = state(1, "ada");
            sent["lifecycle"] = ignored;
            as_declared(sent, state(1, "ada"), state(2, "bob")) != state(1, "ada")
        };
        assert!(!drifts(json!(["desiredCount", "tags.Owner", "rule[0].port"])));
        assert!(!drifts(json!(["all"])));
        assert!(drifts(json!(["desired_count", "tags.Other", "rule"])));
    }

    #[test]
    fn a_path_ignores_the_same_values_as_in_the_providers_plan() {
        let state = |at: &str| {
            let value = |name: &str| i32::from(name == at) + 1;
            json!({
                "type": value("type"),
                "tags": { "Owner": value("Owner"), "owner": value("owner") },
                "health_check": { "port": value("port"), "labels": { "port": value("label") } },
                "steps": [{ "to_port": value("first") }, { "to_port": value("second") }],
            })
        };
        for (path, expected) in [
            ("type_", "type"),
            ("tags.Owner", "Owner"),
            ("tags.owner", "owner"),
            ("healthCheck[*].port", "port"),
            ("health_check.0.port", "port"),
            ("healthCheck[0]", "port label"),
            ("steps.1.toPort", "second"),
            ("steps.toPort", "first second"),
        ] {
            let mut sent = state("");
            sent["lifecycle"] = json!([path]);
            let is_ignored = |at: &&str| as_declared(sent.clone(), state(""), state(at)) == state("");
            let all = ["type", "Owner", "owner", "port", "label", "first", "second"];
            assert_eq!(all.into_iter().filter(is_ignored).collect::<Vec<_>>().join(" "), expected, "{path}");
        }
    }

    #[test]
    fn a_guard_accepts_what_an_earlier_step_has_changed() {
        let owned = |owner: &str| Stored::Plain(json!({ "owner": owner }));
        let accepts =
            |seen| moved_only_as_declared(&owned("old"), &owned("old"), &owned(seen), &owned("new"));
        assert!(accepts("new") && !accepts("other"));

        let reference = formwork_core_model::Ref::native_id("role").into();
        let sent = Stored::object(
            [("owner".into(), Stored::Leaf(StoredLeaf::Resolved { reference, sent: json!("old") }))].into(),
        );
        assert_eq!(declared_fingerprint(&owned("old"), &sent), declared_fingerprint(&owned("new"), &sent));
    }

    #[test]
    fn a_guard_ignores_what_siblings_change() {
        let sent = Stored::Plain(json!({ "vpc_id": "v", "tags": { "a": "1" } }));
        let mark = |seen: Json| declared_fingerprint(&seen.into(), &sent);
        let planned = mark(json!({ "vpc_id": "v", "tags": { "a": "1" }, "route": [{ "to": "igw" }] }));
        assert_eq!(planned, mark(json!({ "vpc_id": "v", "tags": { "a": "1" }, "route": [] })));
        assert_ne!(planned, mark(json!({ "vpc_id": "v", "tags": { "a": "2" } })));
    }
}
