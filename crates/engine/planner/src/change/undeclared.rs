//! The drift of settable values that no declaration has, and of the objects inside a group.
//!
//! A value has drifted if it differs from its [baseline](baseline_in), and none of our [own objects](OwnObjects) accounts
//! for that.

use super::baseline::{baseline_in, is_attempted, is_equivalent, with_created};
use super::changed_secrets::changed_inner_secrets;
use super::declared::{elements, members_named, without_ignored};
use super::ignored::IgnoredChanges;
use super::ignored::co_owned::without_foreign;
use super::omitted::appeared;
use super::rule::is_private;
use super::shared::{OwnObjects, Subject, may_be_shared};
use formwork_core_model::group::{RESOURCES, inner_path, type_in};
use formwork_core_model::reserved::{DECLARED_ATTRIBUTES, UNWATCHED};
use formwork_core_model::{
    Certainty, Json, NestedHints, NestedKey, Object, Path, PluginHints, PropertySchema, Row, Schema, Segment,
    Stored, TypeCapabilities, is_digest, mask, omits_secret,
};
use std::borrow::Cow;
use std::collections::BTreeSet;

/// The facts about a type that decide which of its values can drift.
#[derive(Clone, Copy)]
pub struct DriftRules<'a> {
    /// Its properties.
    pub schema: &'a Schema,
    /// Its capabilities.
    pub capabilities: &'a TypeCapabilities,
    /// The plugins' facts.
    pub hints: &'a PluginHints,
    /// Whether its provider plans.
    pub plans: bool,
    /// Whether its resources are groups.
    pub is_group: bool,
}

/// A value that differs from its baseline. Null is no value, and secrets are masked.
#[derive(Clone, Debug, PartialEq)]
pub struct UndeclaredChange {
    /// A property, a key inside a declared one, a group's object, or one of its attributes.
    pub path: Path,
    /// The baseline, with the parts of the live value that our own objects account for.
    pub was: Json,
    /// The live value.
    pub is: Json,
}

/// The undeclared values of a row's object, or the attributes of its group's objects, that have changed without
/// explanation.
pub fn undeclared_changes(
    rules: &DriftRules<'_>,
    row: &Row,
    live: &Stored,
    own: &OwnObjects<'_>,
) -> Vec<UndeclaredChange> {
    let Some(object) = &row.current else { return Vec::new() };
    let mut changes = differences(rules, object, live);
    changes.retain(|change| !is_unfinished(rules.is_group, row, &change.path, live));
    if changes.is_empty() || !rules.is_group && !may_be_shared(rules.hints, object) {
        return changes;
    }
    let inside = OwnObjects::in_group(row, live);
    let attributes = live.masked();
    changes.retain_mut(|change| {
        let (type_name, at) = match inner_path(&change.path).filter(|_| rules.is_group) {
            Some((_, [])) => return true,
            Some((address, _)) => (type_in(address), Path::of([RESOURCES, address])),
            None => (object.type_name.as_str(), Path::root()),
        };
        let (Some(Segment::Key(name)), Some(attributes)) =
            (change.path.segments().last(), at.get(&attributes))
        else {
            return true;
        };
        if change.is == mask() {
            return true;
        }
        let subject = Subject { row, type_name, attributes };
        let mut referrers = own.referrers(&subject);
        referrers.0.extend(inside.referrers(&subject).0);
        let expected = referrers.expected(&subject, name, &change.was, &change.is);
        let is_explained = expected != change.was && is_equivalent(&expected, &change.is);
        change.was = expected;
        !is_explained
    });
    changes
}

/// Whether a write that has not ended well may have made a change. In a group, only the objects that a run began to change count.
fn is_unfinished(is_group: bool, row: &Row, path: &Path, live: &Stored) -> bool {
    row.current.as_ref().is_some_and(|object| {
        let is_settled = object.certainty == Certainty::Certain && row.intent.is_none() && !row.is_unready();
        !is_settled && (!is_group || is_attempted(&object.echo, live, path))
    })
}

/// The settable values that differ from their baseline, whoever has changed them.
pub fn differences(rules: &DriftRules<'_>, object: &Object, live: &Stored) -> Vec<UndeclaredChange> {
    let mut baseline = baseline_in(&object.echo);
    if rules.is_group && object.certainty != Certainty::Certain {
        baseline = Cow::Owned(with_created(&baseline, live));
    }
    if !rules.capabilities.read || *baseline == *live {
        return Vec::new();
    }
    let mut changes = if rules.is_group {
        inner_differences(rules.hints, &baseline, live)
    } else {
        own_differences(rules, object, &baseline, live)
    };
    // A secret has no value to compare, and one in the baseline must not be copied.
    changes.retain(|change| {
        let is_plain = baseline.at(&change.path).is_none_or(|was| was.as_plain().is_some());
        is_plain && !omits_secret(&baseline, &change.path) && !omits_secret(live, &change.path)
            || inner_path(&change.path).is_some_and(|(_, within)| rules.is_group && within.is_empty())
    });
    if rules.is_group {
        let is_new = |path: &Path| changes.iter().all(|change| !change.path.contains(path));
        let mut secrets = changed_inner_secrets(&object.echo, live);
        secrets.retain(|path| is_new(path) && is_watched_secret(live, path));
        changes.extend(secrets.into_iter().map(|path| UndeclaredChange { path, was: mask(), is: mask() }));
    }
    changes
}

fn own_differences(
    rules: &DriftRules<'_>,
    object: &Object,
    baseline: &Stored,
    live: &Stored,
) -> Vec<UndeclaredChange> {
    let type_name = object.type_name.as_str();
    let sent = object.sent.comparable();
    let unwatched = live.at(&Path::of([UNWATCHED, ""])).unwrap_or_default().masked();
    let [before, after] = [baseline, live].map(|state| {
        let own = watched(&without_foreign(rules.schema, state, &[&object.sent]).masked(), &unwatched);
        rules.hints.without_moved(type_name, &without_ignored(own, &sent))
    });
    let namespace = type_name.split("::").next().unwrap_or_default();
    let is_complete = rules.capabilities.iam.is_some() || rules.hints.has_complete_reads(namespace);
    let mut comparison = SettableValues { plans: rules.plans, is_complete, found: Vec::new() };
    for (name, property) in &rules.schema.properties {
        let is_unknown = before.get(&**name).is_none() && !is_complete && may_be_unseen(rules, property);
        if is_private(&property.hint) || is_unknown || has_own_rule(rules.hints, type_name, name) {
            continue;
        }
        let within = property.within.as_deref().unwrap_or(&NestedKey::plain().within);
        if let Some([was, is]) = values_of(name, [&before, &after]) {
            comparison.add(Path::of([&**name]), within, [&sent[&**name], &was, &is]);
        }
    }
    // A value that a plan would remove is drift even if its parts are empty, as in `{"approval": false}`.
    for name in appeared(rules.schema, object, &after.clone().into()) {
        let path = Path::of([&**name]);
        if let Some([was, is]) = values_of(name, [&before, &after])
            && was != is
            && comparison.found.iter().all(|change| !path.contains(&change.path))
        {
            comparison.found.push(UndeclaredChange { path, was, is });
        }
    }
    comparison.found
}

/// Whether a plugin's response may lack a property although the object has a value for it: it is a default, or the type's
/// writes are not followed by a read.
fn may_be_unseen(rules: &DriftRules<'_>, property: &PropertySchema) -> bool {
    !rules.plans && (property.hint.has_provider_default || property.within.is_none())
}

/// Whether an attribute [stands for a content](super::ContentChange).
fn has_own_rule(hints: &PluginHints, type_name: &str, name: &str) -> bool {
    hints.content_attribute(type_name).is_some_and(|content| content.attribute == name)
}

/// The baseline and the live value of an attribute; `None` if they do not count.
///
/// A provider may repeat a map such as `tags` in `tags_all`, together with the defaults of the target. Only those are
/// compared there, and the map has not changed unless its repetition has.
fn values_of(name: &str, states: [&Json; 2]) -> Option<[Json; 2]> {
    let [was_all, is_all] = states.map(|state| &state[format!("{name}_all")]);
    if was_all.is_object() && is_equivalent(was_all, is_all) {
        return None;
    }
    let mut values = states.map(|state| state[name].clone());
    if let Some(repeated) = name.strip_suffix("_all") {
        let is_default = |key: &String| {
            states[0][name].get(key).is_some()
                && states.iter().all(|state| state[repeated].get(key).is_none())
        };
        for members in values.iter_mut().filter_map(Json::as_object_mut) {
            members.retain(|key, _| is_default(key));
        }
    }
    Some(values)
}

/// Collects the differences in the values of an object that are settable and not declared.
struct SettableValues {
    plans: bool,
    /// Whether reads have every value, so that 0 differs from none.
    is_complete: bool,
    found: Vec<UndeclaredChange>,
}

impl SettableValues {
    fn add(&mut self, path: Path, within: &NestedHints, [sent, was, is]: [&Json; 3]) {
        if is_digest(sent) {
            return;
        }
        if let (Json::Object(_), Json::Object(old), Json::Object(new)) = (sent, was, is) {
            for name in old.keys().chain(new.keys().filter(|name| !old.contains_key(*name))) {
                let key = within.key(name);
                let is_unknown =
                    !old.contains_key(name) && key.hint.has_provider_default && !self.is_complete;
                if self.is_settable(within, name) && !is_unknown {
                    self.add(path.key(name.as_str()), &key.within, [sent, was, is].map(|value| &value[name]));
                }
            }
            return;
        }
        let declared = if sent.is_null() { Vec::new() } else { vec![sent] };
        let [old, new] = [was, is].map(|value| self.undeclared_part(value, within, &declared));
        let has_lost_zero = self.is_complete && old.is_number() != new.is_number();
        if !is_equivalent(&old, &new) || has_lost_zero {
            self.found.push(UndeclaredChange { path, was: was.clone(), is: is.clone() });
        }
    }

    /// The settable part of a value that none of the `sent` values has. Elements cannot be paired reliably, so each is
    /// checked against all that were sent.
    fn undeclared_part(&self, value: &Json, within: &NestedHints, sent: &[&Json]) -> Json {
        match value {
            // The comparison of declared values covers all entries of a mapping, and a secret as a whole.
            Json::Object(_) if sent.iter().any(|sent| within.named.is_empty() || is_digest(sent)) => {
                Json::Null
            }
            Json::Object(members) => {
                let settable = members.iter().filter(|(name, _)| self.is_settable(within, name));
                let part = |(name, member): (&String, &Json)| {
                    let part =
                        self.undeclared_part(member, &within.key(name).within, &members_named(sent, name));
                    (name.clone(), part)
                };
                Json::Object(settable.map(part).collect())
            }
            Json::Array(items) => {
                let parts = items.iter().map(|item| self.undeclared_part(item, within, &elements(sent)));
                parts.filter(|part| sent.is_empty() || !is_equivalent(part, &Json::Null)).collect()
            }
            _ if sent.is_empty() => value.clone(),
            _ => Json::Null,
        }
    }

    /// Whether a nested key can be set and read back. A provider's schema names all the keys of a block but its outputs.
    fn is_settable(&self, within: &NestedHints, name: &str) -> bool {
        let is_output = self.plans && !within.named.is_empty() && !within.named.contains_key(name);
        !is_output && !is_private(&within.key(name).hint)
    }
}

/// The objects of a group that are gone, and the changed attributes of the others.
fn inner_differences(hints: &PluginHints, baseline: &Stored, live: &Stored) -> Vec<UndeclaredChange> {
    let [before, after] = [baseline, live].map(Stored::masked);
    let mut changes = Vec::new();
    for (address, old) in before[RESOURCES].as_object().into_iter().flatten() {
        let path = Path::of([RESOURCES, address.as_str()]);
        let Some(new) = path.get(&after) else {
            if !address.contains(" (deposed ") {
                changes.push(UndeclaredChange { path, was: old.clone(), is: Json::Null });
            }
            continue;
        };
        if old == new {
            continue;
        }
        let type_name = type_in(address);
        let unwatched = &after[UNWATCHED][address];
        let whole = [old, new].map(|state| watched(state, unwatched));
        let unmoved = whole.each_ref().map(|state| hints.without_moved(type_name, state));
        let members = whole.iter().filter_map(Json::as_object);
        for name in members.flat_map(serde_json::Map::keys).collect::<BTreeSet<_>>() {
            let states =
                if is_declared(&after[DECLARED_ATTRIBUTES], address, name) { &whole } else { &unmoved };
            let differs =
                values_of(name, states.each_ref()).is_some_and(|[was, is]| !is_equivalent(&was, &is));
            if differs && !has_own_rule(hints, type_name, name) {
                let [was, is] = [old, new].map(|state| state[name].clone());
                changes.push(UndeclaredChange { path: path.key(name.as_str()), was, is });
            }
        }
    }
    changes
}

/// Whether a group's code sets an attribute, by its [list](DECLARED_ATTRIBUTES).
pub(super) fn is_declared(declared: &Json, address: &str, name: &str) -> bool {
    declared[address].as_array().is_none_or(|names| names.iter().any(|other| other == name))
}

/// An object's attributes without those at the `unwatched` paths.
fn watched(attributes: &Json, unwatched: &Json) -> Json {
    match IgnoredChanges::of_provider(unwatched) {
        Some(ignored) => ignored.removed_from(&attributes.clone().into()).masked(),
        None => attributes.clone(),
    }
}

fn is_watched_secret(live: &Stored, path: &Path) -> bool {
    let Some((address, [Segment::Key(name), ..])) = inner_path(path) else { return false };
    let unwatched = live.at(&Path::of([UNWATCHED, address])).unwrap_or_default().masked();
    watched(&serde_json::json!({ &**name: true }), &unwatched).get(&**name).is_some()
}
