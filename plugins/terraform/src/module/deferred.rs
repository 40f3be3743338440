//! The data sources that a module reads during the apply. Their arguments decide values that a plan cannot show, such as a
//! policy document, so they are shown and approved in their place.

use super::changes::keys;
use super::inner_address;
use super::parts::{MarkedValue, Part};
use super::stored::for_each_sensitive;
use crate::schema::Block;
use crate::secrets::Secrets;
use formwork_model::module_call::{ACTION, Approved, InnerAction, RESOURCES, inner_path};
use formwork_model::{Json, Path, Segment, same};
use serde_json::json;
use std::collections::BTreeMap;

/// The reads in the output of `show -json`. Each is listed like a new object. `block_of` finds a data source's schema.
pub(super) fn of_plan(
    plan: &Json,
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
        let path = Path::of([RESOURCES, inner_address(text("address"))]);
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
            let mut is_secret = *all.sensitive == true;
            for_each_sensitive(block.as_ref(), name, argument.value, &mut |_| is_secret = true);
            if is_secret {
                parts.push(Part::secret(path.key(name)));
            } else {
                argument.split(path.key(name), &mut parts);
            }
        }
    }
    parts
}

/// Describes an argument whose value the approved plan did not show, if there is one. It quotes no value.
///
/// A read that the plan does not list is not judged, since the plans of earlier releases list none.
pub(super) fn unapproved(parts: &[Part], approved: &[Approved]) -> Option<String> {
    let mut by_address: BTreeMap<&str, Vec<&Approved>> = BTreeMap::new();
    for entry in approved {
        by_address.entry(inner_path(&entry.path).map_or("", |(address, _)| address)).or_default().push(entry);
    }
    parts.iter().find_map(|part| {
        let (address, [Segment::Key(name), ..]) = inner_path(&part.path)? else { return None };
        // A block without any value may have had an unknown one.
        let value = part.value.as_ref().filter(|value| !value.is_object())?;
        let path = without_indices(&part.path);
        let allows = |approval: &&Approved| {
            (approval.is_open || same(&approval.after, value))
                && without_indices(&approval.path).contains(&path)
        };
        let is_allowed = by_address.get(address)?.iter().any(allows);
        (!is_allowed).then(|| format!("read `{address}` with another `{name}`"))
    })
}

/// The elements of a set change places when their values become known.
fn without_indices(path: &Path) -> Path {
    path.segments().iter().filter(|segment| matches!(segment, Segment::Key(_))).cloned().collect()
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
        of_plan(&json!({ "resource_changes": [planned] }), &Secrets::default(), |_, _| None)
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

    #[test]
    fn a_later_plan_may_fill_in_arguments_but_not_add_any() {
        let approval =
            |part: &Part| json!({ "path": part.path, "after": part.value, "is_open": part.value.is_none() });
        let approved: Vec<Approved> =
            serde_json::from_value(first_plan().iter().map(approval).collect()).expect("approvals");
        let later = |allow: &str| {
            read(&json!([{ "allow": allow }, { "allow": "send", "on": ["topic"] }]), &Json::Null)
        };
        assert_eq!(unapproved(&later("get"), &approved), None);
        assert_eq!(
            unapproved(&later("*"), &approved).as_deref(),
            Some("read `data.a_b.c` with another `statement`")
        );
        assert_eq!(unapproved(&later("*"), &[]), None);
    }
}
