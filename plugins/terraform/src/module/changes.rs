//! Converts the plan that the program makes for a module call into changes of the call's properties, and checks a later
//! plan against the approved changes. Nothing here does I/O.

use super::call::{Call, INPUTS, ROOT_INPUTS};
use super::inner_address;
use super::parts::{MarkedValue, Part};
use super::root::VALUE;
use super::secrecy::{Secrecy, has_unknown_secret, is_as_shown, marks_at, marks_of, masked};
use super::stored::{Output, with_deposed};
use crate::failure::Failure;
use crate::json::is_blank;
use crate::schema::Block;
use crate::secrets::Secrets;
use formwork_core_model::group::EPHEMERAL_INPUTS;
use formwork_core_model::json::{agree, any_scalar};
use formwork_model::module_call::{
    ACTION, Approved, FORCED_BY, InnerAction, MOVED_FROM, OUTPUTS, RESOURCES, inner_path, is_action,
};
use formwork_model::module_edit::EXISTING;
use formwork_model::{Json, Path, Segment, same};
use formwork_plugin::PropertyChange;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The change of one value, with its secrets.
#[derive(Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, not states")]
pub(super) struct Change {
    path: Path,
    before: Json,
    after: Json,
    is_unknown: bool,
    is_secret: bool,
    /// Whether a null `after` is the value, and not its removal.
    is_set: bool,
    /// The differences within a secret attribute. An earlier plan may have shown them, while the secret was not known.
    parts: Vec<Change>,
    /// The parts of a list that is unknown as a whole because one of them is. They are only shown.
    elements: Vec<Part>,
    /// The values that are shown in place of `before` and `after`, with placeholders for their secrets.
    masked: Option<Box<[Json; 2]>>,
    /// The marks of the secret parts of `after`.
    secret_marks: Json,
    /// For the action of an object: whether the run gives it a secret that the plan does not know.
    brings_secret: bool,
}

impl Change {
    pub(super) fn new(path: Path, before: Json, after: Json) -> Self {
        Self { path, before, after, ..Self::default() }
    }

    /// Whether it only replaces null or empty values with others, at any depth.
    pub(super) fn swaps_blanks(&self) -> bool {
        !self.is_unknown && !same(&self.before, &self.after) && agree(&self.before, &self.after, is_alike)
    }

    /// The change as it is reported to the host, followed by the parts of a list that is partly known.
    pub(super) fn shown_in_parts(&self) -> impl Iterator<Item = PropertyChange> {
        std::iter::once(self.shown()).chain(self.elements.iter().map(Part::shown))
    }

    /// The change as it is reported to the host.
    pub(super) fn shown(&self) -> PropertyChange {
        let value = |value: &Json| Some(value.clone()).filter(|value| !value.is_null());
        let change = if let Some([before, after]) = self.masked.as_deref() {
            PropertyChange::new(self.path.clone(), value(before), value(after))
        } else if self.is_unknown {
            PropertyChange::unknown(self.path.clone(), value(&self.before))
        } else {
            let after = if self.is_set { Some(self.after.clone()) } else { value(&self.after) };
            PropertyChange::new(self.path.clone(), value(&self.before), after)
        };
        if self.is_secret { change.into_secret() } else { change }
    }
}

/// A value before and after, and the program's marks of the parts of it that are not known yet.
#[derive(Clone, Copy)]
struct Values<'a> {
    before: &'a Json,
    after: &'a Json,
    unknown: &'a Json,
}

impl<'a> Values<'a> {
    /// The three values at a key or an index.
    fn below<I: serde_json::value::Index + Copy>(self, index: I) -> Self {
        Self { before: &self.before[index], after: &self.after[index], unknown: &self.unknown[index] }
    }

    fn sides(self) -> [&'a Json; 2] {
        [self.before, self.after]
    }

    fn is_unknown(self) -> bool {
        has_any_mark(self.unknown)
    }

    /// Whether the value changes or is unknown. Null and empty values count as equal.
    fn differ(self) -> bool {
        self.is_unknown() || !is_alike(self.before, self.after)
    }

    fn change(self, path: Path, is_secret: bool) -> Change {
        Change {
            is_unknown: self.is_unknown(),
            is_secret,
            ..Change::new(path, self.before.clone(), self.after.clone())
        }
    }
}

/// Whether two values are equal, or are both null or empty.
fn is_alike(before: &Json, after: &Json) -> bool {
    same(before, after) || is_blank(before) && is_blank(after)
}

/// The keys of some objects.
pub(super) fn keys<const N: usize>(objects: [&Json; N]) -> BTreeSet<&str> {
    objects
        .into_iter()
        .filter_map(Json::as_object)
        .flat_map(|object| object.keys())
        .map(String::as_str)
        .collect()
}

/// Whether the program marks any part of a value.
pub(super) fn has_any_mark(marks: &Json) -> bool {
    any_scalar(marks, &|mark| *mark == true)
}

/// The action for one element of a plan's `resource_changes`; `None` if nothing happens to its object.
fn action_of(planned: &Json) -> Result<Option<InnerAction>, Failure> {
    let actions: Vec<&str> =
        planned["change"]["actions"].as_array().into_iter().flatten().filter_map(Json::as_str).collect();
    Ok(match actions[..] {
        ["no-op"] => planned["previous_address"].is_string().then_some(InnerAction::Move),
        // The old object of these stays at its provider.
        ["create"] | ["create", "forget"] | ["forget", "create"] => Some(InnerAction::Create),
        ["update"] => Some(InnerAction::Update),
        ["delete", "create"] | ["create", "delete"] => Some(InnerAction::Replace),
        ["delete"] => Some(InnerAction::Delete),
        ["forget"] => Some(InnerAction::Forget),
        _ => {
            let message = format!(
                "the module plans `{}`, which this version of Formwork does not know",
                actions.join(", ")
            );
            return Err(Failure::rejected(message));
        }
    })
}

/// The changes of the objects in the output of `show -json`. `block_of` finds the schema of a provider's type.
pub(super) fn of_objects(
    plan: &Json,
    secrets: &Secrets,
    block_of: impl Fn(&str, &str) -> Option<Arc<Block>>,
) -> Result<Vec<Change>, Failure> {
    let mut found = Vec::new();
    for planned in plan["resource_changes"]
        .as_array()
        .into_iter()
        .flatten()
        .filter(|resource| resource["mode"] == "managed")
    {
        let Some(action) = action_of(planned)? else { continue };
        let text = |key: &str| planned[key].as_str().unwrap_or_default();
        let path = Path::of([RESOURCES]).key(with_deposed(text("address"), &planned["deposed"]));
        let note = |key: &str, value: Json| Change::new(path.key(key), Json::Null, value);
        let change = &planned["change"];
        let brings_secret = has_unknown_secret(&change["after_sensitive"], &change["after_unknown"]);
        found.push(Change { brings_secret, ..note(ACTION, json!(action)) });
        found.extend(
            planned["previous_address"].as_str().map(|old| note(MOVED_FROM, inner_address(old).into())),
        );
        if matches!(action, InnerAction::Delete | InnerAction::Forget | InnerAction::Move) {
            continue;
        }
        let block = block_of(text("provider_name"), text("type"));
        let all =
            Values { before: &change["before"], after: &change["after"], unknown: &change["after_unknown"] };
        for name in keys([all.before, all.after, all.unknown]) {
            let values = all.below(name);
            let secrecy = Secrecy { secrets, block: block.as_deref(), name, marks: marks_of(planned, name) };
            add_attribute(path.key(name), values, secrecy.redact(values.sides()).each_ref(), &mut found);
        }
        let forcing: Vec<Json> =
            change["replace_paths"].as_array().into_iter().flatten().map(|steps| steps[0].clone()).collect();
        if !forcing.is_empty() {
            found.push(note(FORCED_BY, forcing.into()));
        }
    }
    Ok(found)
}

/// The invocations of actions in the output of `show -json`. Each is listed like a new object, with its configuration.
pub(super) fn of_actions(plan: &Json, secrets: &Secrets) -> Vec<Change> {
    let mut found = Vec::new();
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for invocation in plan["action_invocations"].as_array().into_iter().flatten() {
        let trigger = &invocation["lifecycle_action_trigger"];
        let event = trigger["action_trigger_event"].as_str().unwrap_or_default().to_lowercase();
        let mut name = format!(
            "{} ({} of {})",
            inner_address(invocation["address"].as_str().unwrap_or_default()),
            event.replace("before", "before_").replace("after", "after_"),
            inner_address(trigger["triggering_resource_address"].as_str().unwrap_or_default())
        );
        let count = counts.entry(name.clone()).or_default();
        *count += 1;
        if *count > 1 {
            name = format!("{name} #{count}");
        }
        let path = Path::of([RESOURCES]).key(name);
        found.push(Change::new(path.key(ACTION), Json::Null, json!(InnerAction::Invoke)));
        let marks = &invocation["config_sensitive"];
        let all = Values {
            before: &Json::Null,
            after: &invocation["config_values"],
            unknown: &invocation["config_unknown"],
        };
        for name in keys([all.after, all.unknown]) {
            let values = all.below(name);
            let secrecy = Secrecy { secrets, block: None, name, marks: [&Json::Null, marks_at(marks, name)] };
            add_attribute(path.key(name), values, secrecy.redact(values.sides()).each_ref(), &mut found);
        }
    }
    found
}

/// Adds the differences within an attribute, given the marks of its secret parts before and after. Only those are hidden.
///
/// How deep a path goes depends only on shapes that are known, so the paths of a later plan with more known values lie
/// within those of an earlier one.
fn add_attribute(path: Path, values: Values<'_>, secret: [&Json; 2], found: &mut Vec<Change>) {
    if !values.differ() {
        return;
    }
    let has_secret = secret.into_iter().any(has_any_mark);
    let has_public_parts = secret.iter().all(|marks| **marks != true);
    let was_list = values.before.is_array() || values.before.is_null();
    let is_list = has_public_parts && values.after.is_array() && (was_list || !has_secret);
    match (values.before, values.after) {
        (Json::Object(_) | Json::Null, Json::Object(_)) if has_public_parts => {
            for key in keys([values.before, values.after, values.unknown]) {
                add_attribute(path.key(key), values.below(key), secret.map(|marks| &marks[key]), found);
            }
        }
        (before, Json::Array(items))
            if is_list && matches!(&items[..], [Json::Object(_)]) && before[1].is_null() =>
        {
            add_attribute(path.index(0), values.below(0), secret.map(|marks| &marks[0]), found);
        }
        (_, after) if has_secret && (is_list || after.is_null()) && !values.is_unknown() => {
            let masked = Some(Box::new(masked(values.sides(), secret)));
            found.push(Change { masked, secret_marks: secret[1].clone(), ..values.change(path, false) });
        }
        (before, after) => {
            let mut whole =
                Change { secret_marks: secret[1].clone(), ..values.change(path.clone(), has_secret) };
            if is_list && values.is_unknown() {
                let list = MarkedValue {
                    value: after,
                    unknown: values.unknown,
                    sensitive: secret[1],
                    secrets: &Secrets::default(),
                    keeps_blanks: !is_blank(before),
                };
                list.split(path.clone(), &mut whole.elements);
            }
            if has_secret {
                add_attribute(path, values, [&Json::Null; 2], &mut whole.parts);
            }
            found.push(whole);
        }
    }
}

/// The changes of the outputs, given those that are stored and those that the plan has.
pub(super) fn of_outputs(
    plan: &Json,
    stored: &BTreeMap<String, Output>,
    planned: &BTreeMap<String, Output>,
) -> Vec<Change> {
    let mut found = Vec::new();
    let none = Output::default();
    for name in stored.keys().chain(planned.keys()).collect::<BTreeSet<_>>() {
        let before = stored.get(name).unwrap_or(&none);
        let after = planned.get(name).unwrap_or(&none);
        let unknown = &plan["output_changes"][format!("{VALUE}{name}")]["after_unknown"];
        let values = Values { before: &before.value, after: &after.value, unknown };
        let path = Path::of([OUTPUTS, name.as_str()]);
        // An output also changes when it appears, disappears, or starts or stops being secret.
        let is_kept =
            stored.contains_key(name) == planned.contains_key(name) && before.is_secret == after.is_secret;
        if before.is_secret || after.is_secret || !values.is_unknown() {
            let differs = !is_kept || values.is_unknown() || !same(values.before, values.after);
            if differs {
                let change = values.change(path, before.is_secret || after.is_secret);
                found.push(Change { is_set: planned.contains_key(name), ..change });
            }
        } else {
            partly_known(path, values, &mut found);
        }
    }
    found
}

/// Whether these changes leave a part of an output unknown.
pub(super) fn is_unknown_output(changes: &[Change], name: &str) -> bool {
    let path = Path::of([OUTPUTS, name]);
    changes.iter().any(|change| change.is_unknown && path.contains(&change.path))
}

/// Adds the differences within an output that has unknown parts, so that references to its other parts stay known. Applied to
/// the old value in their order, they give the new one; a value that loses a part is therefore unknown as a whole.
fn partly_known(path: Path, values: Values<'_>, found: &mut Vec<Change>) {
    if !values.is_unknown() {
        found.push(Change { is_set: true, ..values.change(path, false) });
        return;
    }
    let differs =
        |part: Values<'_>, is_new: bool| is_new || part.is_unknown() || !same(part.before, part.after);
    let new_keys = keys([values.after, values.unknown]);
    match (values.before, values.after) {
        (Json::Array(_) | Json::Null, Json::Array(after)) if values.before.get(after.len()).is_none() => {
            for index in 0..after.len() {
                if differs(values.below(index), values.before.get(index).is_none()) {
                    partly_known(path.index(index), values.below(index), found);
                }
            }
        }
        (Json::Object(_) | Json::Null, Json::Object(_)) if keys([values.before]).is_subset(&new_keys) => {
            for key in new_keys {
                if differs(values.below(key), values.before.get(key).is_none()) {
                    partly_known(path.key(key), values.below(key), found);
                }
            }
        }
        _ => found.push(values.change(path, false)),
    }
}

/// The changes of the declaration itself.
pub(super) fn of_declaration(old: &Call, new: &Call) -> Vec<Change> {
    let mut paths = Vec::from(
        ["source", "version", "checksum", "nullInputs", "workspace", EPHEMERAL_INPUTS]
            .map(|name| Path::of([name])),
    );
    for group in INPUTS.into_iter().chain(ROOT_INPUTS) {
        let names = keys([&old.properties[group], &new.properties[group]]);
        paths.extend(names.into_iter().map(|name| Path::of([group, name])));
    }
    paths.extend(super::as_is::linked_states::compared_paths([old, new]));
    let change = |path: Path| {
        let before = path.get(&old.properties).cloned().unwrap_or_default();
        let after = path.get(&new.properties).cloned().unwrap_or_default();
        let is_unknown = new.is_unknown_at(&path);
        let is_secret = old.is_secret_at(&path) || new.is_secret_at(&path);
        let is_same =
            same(&before, &after) || path.segments().len() == 1 && is_blank(&before) && is_blank(&after);
        (is_unknown || !is_same).then_some(Change {
            is_unknown,
            is_secret,
            ..Change::new(path, before, after)
        })
    };
    paths.into_iter().filter_map(change).collect()
}

/// The addresses at which these changes create an object.
pub(super) fn created(changes: &[Change]) -> BTreeSet<String> {
    let creates =
        |change: &&Change| is_action(&change.path) && (change.after == "create" || change.after == "replace");
    changes.iter().filter(creates).filter_map(|change| Some(inner_path(&change.path)?.0.to_owned())).collect()
}

/// The addresses of the objects that get a secret which is known only once they have changed.
pub(super) fn with_new_secrets(changes: &[Change]) -> BTreeSet<String> {
    let actions = changes.iter().filter(|change| change.brings_secret);
    actions.filter_map(|change| Some(inner_path(&change.path)?.0.to_owned())).collect()
}

/// The addresses from which these changes move or forget an object.
pub(super) fn readdressed(changes: &[Change]) -> impl Iterator<Item = String> {
    changes.iter().filter_map(|change| match inner_path(&change.path)? {
        (_, [Segment::Key(key)]) if &**key == MOVED_FROM => change.after.as_str().map(str::to_owned),
        (address, _) if is_action(&change.path) && change.after == "forget" => Some(address.to_owned()),
        _ => None,
    })
}

/// Adds the secret strings that these changes send.
pub(super) fn add_secrets(changes: &[Change], secrets: &mut Secrets) {
    fn add_marked(value: &Json, marks: &Json, secrets: &mut Secrets) {
        match marks {
            Json::Bool(true) => secrets.add_texts(value),
            Json::Array(items) => {
                items.iter().enumerate().for_each(|(at, mark)| add_marked(&value[at], mark, secrets));
            }
            Json::Object(members) => {
                members.iter().for_each(|(key, mark)| add_marked(&value[key], mark, secrets));
            }
            _ => {}
        }
    }
    for change in changes {
        add_marked(&change.after, &change.secret_marks, secrets);
    }
}

/// Describes a change of an object that was not approved, if there is one. It quotes no value.
///
/// The plan showed the `adopted` objects as creates. They may be updated instead, but not deleted.
pub(super) fn unapproved(
    changes: &[Change],
    approved: &[Approved],
    adopted: &BTreeMap<String, String>,
) -> Option<String> {
    let mut by_address: BTreeMap<&str, Vec<&Approved>> = BTreeMap::new();
    for entry in approved {
        by_address.entry(inner_path(&entry.path).map_or("", |(address, _)| address)).or_default().push(entry);
    }
    let creates = changes.iter().filter(|change| is_action(&change.path) && change.after == "create");
    let created: BTreeSet<&str> = creates.filter_map(|change| Some(inner_path(&change.path)?.0)).collect();
    changes.iter().find_map(|change| {
        let (address, [Segment::Key(name), ..]) = inner_path(&change.path)? else { return None };
        let is_allowed = if adopted.contains_key(address) {
            by_address.contains_key(address) && (&**name != ACTION || change.after == "update")
        } else {
            [FORCED_BY, EXISTING].contains(&&**name)
                || by_address.get(address).is_some_and(|all| {
                    is_approved(change, all)
                        || created.contains(address) && completes_replacement(change, all)
                })
        };
        if is_allowed {
            None
        } else if &**name == ACTION {
            Some(format!("{} `{address}`", change.after.as_str().unwrap_or_default()))
        } else {
            Some(format!("make a change to `{name}` of `{address}`"))
        }
    })
}

/// Whether a change, or each part of a secret one, is among the approved changes of its object. An open approval covers
/// any value at or below its path.
fn is_approved(change: &Change, approved: &[&Approved]) -> bool {
    let allows = |approval: &&Approved| {
        if approval.is_open {
            return approval.path.contains(&change.path) && has_shown_elements(change, approved);
        }
        // A change that an unknown value caused may turn out to be smaller.
        let is_less = is_action(&change.path)
            && matches!(
                (approval.after.as_str(), change.after.as_str()),
                (Some("replace"), Some("update")) | (Some("replace" | "update"), Some("move"))
            );
        approval.path == change.path
            && !change.is_unknown
            && (is_less || is_as_shown(&approval.after, &change.after))
    };
    approved.iter().any(allows)
        || !change.parts.is_empty() && change.parts.iter().all(|part| is_approved(part, approved))
}

/// Whether a part of a create agrees with the approved replacement of its object, which is gone already. That has shown
/// only the values that change.
fn completes_replacement(change: &Change, approved: &[&Approved]) -> bool {
    let agrees = |approval: &&Approved| {
        let Some(below) = approval.path.segments().strip_prefix(change.path.segments()) else { return true };
        let value = below.iter().cloned().collect::<Path>().get(&change.after).cloned().unwrap_or_default();
        approval.is_open || is_action(&approval.path) || is_as_shown(&approval.after, &value)
    };
    approved.iter().any(|approval| is_action(&approval.path) && approval.after == "replace")
        && approved.iter().all(agrees)
}

/// Whether a list that was partly known still has the scalar elements that were shown, and has not grown.
fn has_shown_elements(change: &Change, approved: &[&Approved]) -> bool {
    let mut count = 0;
    let elements = change.after.as_array().map_or(&[][..], Vec::as_slice);
    for approval in approved {
        let below = approval.path.segments().strip_prefix(change.path.segments());
        let Some([Segment::Index(index), rest @ ..]) = below else { continue };
        count = count.max(index + 1);
        let is_scalar = rest.is_empty() && !approval.after.is_object() && !is_blank(&approval.after);
        if is_scalar && !elements.iter().any(|element| same(element, &approval.after)) {
            return false;
        }
    }
    count == 0 || elements.len() <= count
}

#[cfg(test)]
mod tests {
    use super::*;

    fn planned(actions: &[&str], before: &Json, after: &Json, unknown: &Json) -> Vec<Change> {
        let change = json!({ "actions": actions, "before": before, "after": after, "after_unknown": unknown,
            "after_sensitive": { "login": [{ "password": true }] } });
        let plan = json!({ "resource_changes": [{ "address": "module.this.a_b.c", "mode": "managed", "change": change }] });
        of_objects(&plan, &Secrets::default(), |_, _| None).expect("its actions are known")
    }

    fn approval(changes: &[Change]) -> Vec<Approved> {
        let approved = |change: &Change| json!({ "path": change.path, "after": change.after, "is_open": change.is_unknown || change.is_secret });
        serde_json::from_value(changes.iter().map(approved).collect()).expect("they have that form")
    }

    #[test]
    fn a_later_plan_may_only_fill_in_what_was_unknown() {
        let before = json!({ "size": 1, "zone": "a", "tags": { "of": "x" } });
        let first =
            planned(&["update"], &before, &json!({ "size": 2, "zone": "a" }), &json!({ "tags": true }));
        let refusal = |actions: &[&str], after: Json| {
            unapproved(&planned(actions, &before, &after, &json!({})), &approval(&first), &BTreeMap::new())
        };
        assert_eq!(refusal(&["update"], json!({ "size": 2, "zone": "a", "tags": { "of": "y" } })), None);
        for (actions, after, expected) in [
            (&["update"][..], json!({ "size": 3, "zone": "a" }), "make a change to `size` of `a_b.c`"),
            (&["update"], json!({ "size": 2, "zone": "b" }), "make a change to `zone` of `a_b.c`"),
            (&["delete", "create"], json!({ "size": 2, "zone": "a" }), "replace `a_b.c`"),
            (&["delete"], Json::Null, "delete `a_b.c`"),
        ] {
            assert_eq!(refusal(actions, after).as_deref(), Some(expected));
        }
    }

    #[test]
    fn an_approved_replacement_covers_the_create_of_a_lost_object() {
        let before = json!({ "size": 1, "zone": "a", "in": "outer" });
        let is_allowed = |actions: &[&str], size: u8| {
            let first = planned(actions, &before, &json!({ "size": 2, "zone": "a" }), &json!({ "in": true }));
            let later = planned(
                &["create"],
                &Json::Null,
                &json!({ "size": size, "zone": "a", "in": "outer" }),
                &json!({}),
            );
            unapproved(&later, &approval(&first), &BTreeMap::new()).is_none()
        };
        assert!(is_allowed(&["delete", "create"], 2));
        assert!(!is_allowed(&["delete", "create"], 3));
        assert!(!is_allowed(&["update"], 2));
    }

    #[test]
    fn an_action_is_shown_without_its_secrets_and_needs_approval() {
        let invocation = json!({
            "address": "module.this.action.a_run.wipe",
            "config_values": { "command": "rm", "stdin": "pw" },
            "config_sensitive": { "stdin": true },
            "lifecycle_action_trigger":
                { "triggering_resource_address": "module.this.a_b.c", "action_trigger_event": "AfterCreate" },
        });
        let invoked = |count| {
            of_actions(&json!({ "action_invocations": vec![&invocation; count] }), &Secrets::default())
        };
        let shown: Vec<_> = invoked(1).iter().map(|change| change.shown().after).collect();
        assert_eq!(shown, [Some(json!("invoke")), Some(json!("rm")), None]);

        let refusal =
            |count, shown| unapproved(&invoked(count), &approval(&invoked(shown)), &BTreeMap::new());
        assert_eq!(refusal(1, 1), None);
        assert_eq!(refusal(1, 0).as_deref(), Some("invoke `action.a_run.wipe (after_create of a_b.c)`"));
        assert!(refusal(2, 1).is_some());
    }

    #[test]
    fn an_unknown_element_does_not_hide_the_rest_of_its_list() {
        let after = json!({ "sources": ["0.0.0.0/0", null] });
        let changes = planned(&["create"], &Json::Null, &after, &json!({ "sources": [false, true] }));
        let shown: Json = changes[1].shown_in_parts().map(|change| change.after).collect();
        assert_eq!(shown, json!([null, "0.0.0.0/0", null]));
    }

    #[test]
    fn the_known_elements_of_a_partly_unknown_list_are_binding() {
        let plan = |list: Json, unknown: Json| {
            planned(&["create"], &Json::Null, &json!({ "sources": list }), &json!({ "sources": unknown }))
        };
        let first = plan(json!(["a", null]), json!([false, true]));
        let shown = first.iter().flat_map(Change::shown_in_parts);
        let entries =
            shown.map(|part| json!({ "path": part.path, "after": part.after, "is_open": part.unknown }));
        let approved: Vec<Approved> = serde_json::from_value(entries.collect()).expect("approvals");
        let passes = |list| unapproved(&plan(list, Json::Null), &approved, &BTreeMap::new()).is_none();
        assert!(passes(json!(["b", "a"])));
        assert!(!passes(json!(["b", "c"])) && !passes(json!(["a", "b", "c"])));
    }

    #[test]
    fn an_adopted_object_may_be_updated_but_not_replaced() {
        let found = json!({ "size": 1 });
        let declared = json!({ "size": 2 });
        let shown = approval(&planned(&["create"], &Json::Null, &declared, &json!({})));
        let adopted = BTreeMap::from([("a_b.c".to_owned(), "id".to_owned())]);
        let refusal =
            |actions: &[&str]| unapproved(&planned(actions, &found, &declared, &json!({})), &shown, &adopted);
        assert_eq!(refusal(&["update"]), None);
        assert_eq!(refusal(&["delete", "create"]).as_deref(), Some("replace `a_b.c`"));
    }

    #[test]
    fn only_null_and_empty_values_are_swapped_without_a_run() {
        let swaps = |before, after| Change::new(Path::of([OUTPUTS, "a"]), before, after).swaps_blanks();
        assert!(
            swaps(Json::Null, json!({}))
                && swaps(json!([{ "id": 1, "tags": null }]), json!([{ "id": 1, "tags": {} }]))
        );
        for (before, after) in [
            (Json::Null, json!(false)),
            (json!([]), json!([""])),
            (json!({}), json!({ "a": "" })),
            (json!({ "id": 1, "tags": null }), json!({ "id": 2, "tags": {} })),
            // An output that only becomes secret.
            (json!("a"), json!("a")),
        ] {
            assert!(!swaps(before, after));
        }
    }

    /// The path, the old and the new value of each change that is shown below an object's action.
    fn shown(changes: &[Change]) -> Json {
        let parts = changes[1..].iter().flat_map(Change::shown_in_parts);
        let name = |path: &Path| path.segments()[2..].iter().cloned().collect::<Path>().pointer();
        parts.map(|part| json!([name(&part.path), part.before, part.after])).collect()
    }

    #[test]
    fn only_the_secret_entries_of_an_attribute_are_hidden() {
        let login = |user: &str, password: Json| json!({ "login": [{ "user": user, "password": password }] });
        let update =
            |password| planned(&["update"], &login("ada", "old".into()), &login("bob", password), &json!({}));
        let user = json!(["/login/0/user", "ada", "bob"]);
        assert_eq!(shown(&update("old".into())), json!([user]));
        assert_eq!(shown(&update("new".into())), json!([["/login/0/password", null, null], user]));
        assert_eq!(shown(&update(Json::Null)), json!([["/login/0/password", { "$secret": 0 }, null], user]));
    }

    #[test]
    fn the_plain_elements_of_a_list_with_a_secret_are_shown_and_binding() {
        let login = |user: &str, password: &str| json!({ "login": [{ "password": password }, user] });
        let update =
            |user, password| planned(&["update"], &login("ada", "old"), &login(user, password), &json!({}));
        let first = update("bob", "new");
        let masked = |number: u8, user: &str| json!([{ "password": { "$secret": number } }, user]);
        assert_eq!(shown(&first), json!([["/login", masked(0, "ada"), masked(1, "bob")]]));

        let entries = first.iter().map(Change::shown);
        let entries = entries.map(|part| json!({ "path": part.path, "after": part.after, "is_open": false }));
        let approved: Vec<Approved> = serde_json::from_value(entries.collect()).expect("approvals");
        let passes = |user| unapproved(&update(user, "newer"), &approved, &BTreeMap::new()).is_none();
        assert!(passes("bob") && !passes("eve"));
    }
}
