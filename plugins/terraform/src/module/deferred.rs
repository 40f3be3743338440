//! The data sources that a module reads during the apply. Their arguments decide values that a plan cannot show, such as a
//! policy document, so they are shown and approved in their place.

use super::changes::keys;
use super::inner_address;
use super::parts::{MarkedValue, Part};
use super::stored::{contains_secret, has_sensitive};
use crate::json::is_blank;
use crate::schema::Block;
use crate::secrets::Secrets;
use formwork_model::module_call::{ACTION, Approved, InnerAction, RESOURCES, inner_path};
use formwork_model::module_edit::EXISTING;
use formwork_model::{Json, Path, Segment, same};
use serde_json::{Map, json};
use std::collections::{BTreeMap, BTreeSet};

/// The reads in the output of `show -json`. Each is listed like a new object, with its `earlier` arguments.
/// `block_of` finds a data source's schema.
pub(super) fn of_plan(
    plan: &Json,
    earlier: &BTreeMap<String, Map<String, Json>>,
    secrets: &Secrets,
    block_of: impl Fn(&str, &str) -> Option<Block>,
) -> Vec<Part> {
    let mut parts = Vec::new();
    for planned in plan["resource_changes"].as_array().into_iter().flatten() {
        let change = &planned["change"];
        if planned["mode"] != "data" || change["actions"][0] != "read" {
            continue;
        }
        let text = |key: &str| planned[key].as_str().unwrap_or_default();
        let address = inner_address(text("address"));
        let path = Path::of([RESOURCES, address]);
        let first = parts.len();
        parts.push(Part::known(path.key(ACTION), json!(InnerAction::Read)));
        let block = block_of(text("provider_name"), text("type"));
        let all = MarkedValue {
            value: &change["after"],
            unknown: &change["after_unknown"],
            sensitive: &change["after_sensitive"],
            secrets,
            keeps_blanks: false,
        };
        for name in keys([all.value, all.unknown]) {
            let argument = all.below(name);
            if !argument.is_set() {
                continue;
            }
            if *all.sensitive == true || has_sensitive(block.as_ref(), name, argument.value) {
                parts.push(Part::secret(path.key(name)));
            } else {
                argument.split(path.key(name), &mut parts);
            }
        }
        let mut old = earlier.get(address).cloned().unwrap_or_default();
        // The old value of an argument that has become secret may be that secret.
        old.retain(|name, value| {
            let argument = path.key(name.as_str());
            !contains_secret(secrets, value)
                && !parts[first..].iter().any(|part| part.is_secret && argument.contains(&part.path))
        });
        if !old.is_empty() {
            parts.push(Part::known(path.key(EXISTING), without_blanks(&old.into())));
        }
    }
    parts
}

/// A value without the members that its parts would leave out.
fn without_blanks(value: &Json) -> Json {
    match value {
        Json::Array(items) => items.iter().map(without_blanks).collect(),
        Json::Object(members) if !members.values().all(is_blank) => {
            let set = members.iter().filter(|(_, member)| !is_blank(member));
            set.map(|(name, member)| (name.as_str(), without_blanks(member))).collect()
        }
        _ => value.clone(),
    }
}

/// Describes an argument whose value the approved plan did not show, if there is one. It quotes no value.
///
/// The later plan has the `parts` of the reads that it still defers, and has `finished` those that waited only for the
/// call's inputs or dependencies. A read that the approved plan does not list is not judged, since the plans of earlier
/// releases list none.
pub(super) fn unapproved(
    parts: &[Part],
    finished: &BTreeMap<String, Vec<Json>>,
    approved: &[Approved],
) -> Option<String> {
    let shown =
        by_address(approved.iter().map(|entry| (&entry.path, (!entry.is_open).then_some(&entry.after))));
    let deferred = by_address(parts.iter().map(|part| (&part.path, part.value.as_ref())));
    shown.iter().find_map(|(address, shown)| {
        let name = if let Some(later) = deferred.get(address) {
            shown.differing_member(later)?
        } else {
            // These requests all had the same result, so it is enough that one was approved.
            let requests = finished.get(*address)?.iter();
            let names: Option<Vec<&str>> =
                requests.map(|sent| shown.differing_member(&Assembled::known(sent))).collect();
            names?.pop()?
        };
        Some(format!("read `{address}` with another `{name}`"))
    })
}

/// A value that is put together from its parts. The default is a value that is not set.
#[derive(Default)]
struct Assembled<'a> {
    /// Whether it is unknown or secret.
    is_open: bool,
    scalar: Option<&'a Json>,
    members: BTreeMap<&'a str, Self>,
    elements: BTreeMap<usize, Self>,
}

/// Puts the parts of each object together. A part without a value is open.
fn by_address<'a>(
    parts: impl Iterator<Item = (&'a Path, Option<&'a Json>)>,
) -> BTreeMap<&'a str, Assembled<'a>> {
    let mut objects: BTreeMap<&str, Assembled<'a>> = BTreeMap::new();
    for (path, value) in parts {
        let Some((address, segments)) = inner_path(path) else { continue };
        let mut node = objects.entry(address).or_default();
        if matches!(segments, [Segment::Key(key)] if [ACTION, EXISTING].contains(&&**key)) {
            continue;
        }
        for segment in segments {
            node = match segment {
                Segment::Key(key) => node.members.entry(&**key).or_default(),
                Segment::Index(index) => node.elements.entry(*index).or_default(),
            };
        }
        node.is_open = value.is_none();
        // A block without any value may have had an unknown one.
        node.scalar = value.filter(|value| !value.is_object());
    }
    objects
}

impl<'a> Assembled<'a> {
    /// A value that is known in full.
    fn known(value: &'a Json) -> Self {
        match value {
            Json::Object(members) => {
                let set = members.iter().filter(|(_, member)| !is_blank(member));
                let members = set.map(|(name, member)| (name.as_str(), Self::known(member))).collect();
                Self { members, ..Self::default() }
            }
            Json::Array(items) if !items.is_empty() => {
                Self { elements: items.iter().map(Self::known).enumerate().collect(), ..Self::default() }
            }
            _ => Self { scalar: Some(value), ..Self::default() },
        }
    }

    /// Whether a later value differs from this one only in parts that are open.
    fn allows(&self, later: &Self) -> bool {
        self.is_open
            || later.is_open
            || same(self.scalar.unwrap_or(&Json::Null), later.scalar.unwrap_or(&Json::Null))
                && self.differing_member(later).is_none()
                && self.allows_elements(later)
    }

    /// The first member that a later value adds, removes or changes.
    fn differing_member(&self, later: &Self) -> Option<&'a str> {
        let unset = Self::default();
        let names: BTreeSet<&'a str> = self.members.keys().chain(later.members.keys()).copied().collect();
        names.into_iter().find(|name| {
            !self.members.get(name).unwrap_or(&unset).allows(later.members.get(name).unwrap_or(&unset))
        })
    }

    fn allows_elements(&self, later: &Self) -> bool {
        let shown = &self.elements;
        let planned = &later.elements;
        if shown.len() == planned.len()
            && shown.values().zip(planned.values()).all(|(old, new)| old.allows(new))
        {
            return true;
        }
        // The elements of a set change places, and may merge, when their values become known.
        self.has_open_part()
            && planned.len() <= shown.len()
            && shown.values().all(|old| planned.values().any(|new| old.allows(new)))
            && planned.values().all(|new| shown.values().any(|old| old.allows(new)))
    }

    fn has_open_part(&self) -> bool {
        self.is_open || self.members.values().chain(self.elements.values()).any(Self::has_open_part)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(statements: &Json, unknown: &Json) -> Vec<Part> {
        let change = json!({
            "actions": ["read"],
            "after": { "statement": statements, "version": null },
            "after_unknown": { "statement": unknown },
            "after_sensitive": { "statement": [{ "token": true }] },
        });
        let planned = json!({ "address": "module.this.data.a_b.c", "mode": "data", "change": change });
        of_plan(&json!({ "resource_changes": [planned] }), &BTreeMap::new(), &Secrets::default(), |_, _| None)
    }

    fn first_plan() -> Vec<Part> {
        read(
            &json!([{ "allow": "send", "token": "pw" }, { "allow": "get", "sid": null }]),
            &json!([{ "on": true }, {}]),
        )
    }

    #[test]
    fn only_the_unknown_and_secret_parts_of_an_argument_are_hidden() {
        let shown: Json = first_plan().iter().map(|part| part.shown().after).collect();
        assert_eq!(shown, json!(["read", "send", null, null, "get"]));
    }

    fn approvals() -> Vec<Approved> {
        let approval =
            |part: &Part| json!({ "path": part.path, "after": part.value, "is_open": part.value.is_none() });
        serde_json::from_value(first_plan().iter().map(approval).collect()).expect("approvals")
    }

    #[test]
    fn a_read_that_is_no_longer_deferred_must_have_the_approved_arguments() {
        let passes = |second: Json| {
            let sent =
                json!({ "statement": [{ "allow": "send", "on": ["topic"] }, second], "version": null });
            unapproved(&[], &[("data.a_b.c".to_owned(), vec![sent])].into(), &approvals()).is_none()
        };
        assert!(passes(json!({ "allow": "get", "on": [] })));
        assert!(!passes(json!({ "allow": "*" })) && !passes(json!({ "allow": "get", "sid": "new" })));
    }

    #[test]
    fn a_later_plan_may_fill_in_arguments_but_not_add_remove_or_move_any() {
        let approved = approvals();
        let later = |allow: &str| {
            read(&json!([{ "allow": allow }, { "allow": "send", "on": ["topic"] }]), &Json::Null)
        };
        assert_eq!(unapproved(&later("get"), &BTreeMap::new(), &approved), None);
        assert_eq!(
            unapproved(&later("*"), &BTreeMap::new(), &approved).as_deref(),
            Some("read `data.a_b.c` with another `statement`")
        );
        assert_eq!(unapproved(&later("*"), &BTreeMap::new(), &[]), None);
        let removed = json!([{ "allow": "send" }]);
        let moved = json!([{ "allow": "send" }, { "allow": "get", "on": ["topic"] }]);
        for statements in [removed, moved] {
            assert!(
                unapproved(&read(&statements, &Json::Null), &BTreeMap::new(), &approved).is_some(),
                "{statements}"
            );
        }
    }
}
