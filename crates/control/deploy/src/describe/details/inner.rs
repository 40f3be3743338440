//! The changes of the objects in a group.

use super::PropertyChange;
use super::provider::{is_computed, put};
use crate::shared::secrets::attributes::with_omitted_secrets;
use formwork_core_model::group::{GroupChanges, InnerAction, ObjectChange, is_state_only};
use formwork_core_model::reserved::SECRET_PLACEHOLDER;
use formwork_core_model::{
    Action, Digest, InstanceKey, Json, Observation, Path, Plan, Planned, PlannedLeaf, PluginHints, Row,
    Segment, SourceRange, Step, Stored, StoredLeaf, Tree, digest_of, mask,
};
use std::sync::Arc;

/// The change of one object of a group.
#[derive(Clone, Debug)]
pub struct InnerChange {
    /// Its address in the group.
    pub address: String,
    /// The action on it.
    pub action: InnerAction,
    /// The address that it had, if the group moves it.
    pub moved_from: Option<String>,
    /// For a delete: the provider's id of the object, unless that may be a generated value or the checksum of a secret.
    pub id: Option<String>,
    /// The attributes that differ; for a delete, all that are set.
    pub properties: Vec<PropertyChange>,
    /// Where the group's code declares it.
    pub place: Option<SourceRange>,
}

impl InnerChange {
    /// Converts the planned change of one object, grouping its changed paths by top-level attribute.
    fn from_object(object: &ObjectChange<'_>) -> Self {
        let mut properties: Vec<PropertyChange> = Vec::new();
        for change in &object.attributes {
            let [Segment::Key(name), within @ ..] = change.path else { continue };
            if properties.last().is_none_or(|last| last.name != *name) {
                let mut property = PropertyChange { name: Arc::clone(name), ..PropertyChange::default() };
                if object.forced_by.contains(&&**name) {
                    property.forces_replacement.push(Path::root().key(Arc::clone(name)));
                }
                properties.push(property);
            }
            let Some(property) = properties.last_mut() else { continue };
            // A secret argument of a data source has only a placeholder there.
            if change.before.is_some() && object.action != InnerAction::Read {
                property.before = put(property.before.take(), within, change.before.cloned());
            }
            property.after = put(property.after.take(), within, change.after.cloned());
        }
        if object.action == InnerAction::Read {
            add_earlier_arguments(object, &mut properties);
        }
        // A replacement always gets new computed values, so they are not worth showing.
        if object.action == InnerAction::Replace {
            properties.retain(|property| {
                !property.forces_replacement.is_empty() || !is_computed(property.after.as_ref())
            });
        }
        let moved_from = object.moved_from.map(str::to_owned);
        let declaration = if object.follows_group { None } else { object.declaration.as_ref() };
        let place = declaration.map(|declared| declared.place(None));
        Self {
            address: object.address.to_owned(),
            action: object.action,
            moved_from,
            id: None,
            properties,
            place,
        }
    }
}

/// Adds the arguments of a data source's last read as the old values.
fn add_earlier_arguments(object: &ObjectChange<'_>, properties: &mut Vec<PropertyChange>) {
    for (name, value) in object.existing.and_then(Planned::members).unwrap_or_default() {
        let before = value.as_plain().cloned().map(Stored::Plain);
        match properties.iter_mut().find(|property| property.name == name) {
            Some(property) => property.before = before,
            None => properties.push(PropertyChange { name, before, ..PropertyChange::default() }),
        }
    }
}

/// The warning for a group whose objects are not known.
pub(super) fn warning(plan: &Plan, step: &Step) -> Option<String> {
    let text =
        "its objects are planned during the apply, because its target's configuration is not known yet";
    GroupChanges::from_step(plan, step)?.is_unplanned.then(|| text.to_owned())
}

/// The changes that a step makes inside a group; none for any other step.
pub(super) fn changes(
    plan: &Plan,
    step: &Step,
    row: Option<&Row>,
    observed: Option<&Observation>,
) -> Vec<InnerChange> {
    let deletes_all = matches!(step.action, Action::Delete { .. } | Action::Replace);
    let existing = if deletes_all { last_response(row, observed) } else { None };
    plan.object_changes(step, existing)
        .iter()
        .filter(|object| object.is_inner())
        .map(InnerChange::from_object)
        .collect()
}

/// Adds the ids and the attributes of the objects that are deleted.
pub(super) fn add_deleted(
    changes: &mut [InnerChange],
    row: Option<&Row>,
    observed: Option<&Observation>,
    hints: &PluginHints,
) {
    let Some(response) = last_response(row, observed) else { return };
    for change in changes.iter_mut().filter(|change| change.action == InnerAction::Delete) {
        let Some(Json::Object(mut attributes)) = with_omitted_secrets(response, &change.address, hints)
        else {
            continue;
        };
        if !is_state_only(&change.address) {
            change.id = attributes.get("id").and_then(Json::as_str).map(str::to_owned);
        }
        if change.id.is_some() {
            attributes.shift_remove("id");
        }
        attributes.sort_keys();
        for (name, value) in attributes {
            let before = Some(Stored::Plain(value));
            change.properties.push(PropertyChange { name: name.into(), before, ..PropertyChange::default() });
        }
    }
}

/// Turns the masks and the plugin's numbered placeholders in the changes' values into secrets.
pub(super) fn mark_secrets(changes: &mut [InnerChange], key: &InstanceKey) {
    for property in changes.iter_mut().flat_map(|change| &mut change.properties) {
        property.before = property.before.take().map(|before| with_secrets(before, key, StoredLeaf::Digest));
        property.after = property.after.take().map(|after| with_secrets(after, key, PlannedLeaf::Secret));
    }
}

/// A value with a secret for each placeholder. Equal placeholders give equal digests.
fn with_secrets<L>(value: Tree<L>, key: &InstanceKey, secret: fn(Digest) -> L) -> Tree<L> {
    let is_placeholder = |plain: &Json| plain[SECRET_PLACEHOLDER].is_u64() || *plain == mask();
    let below = |part: Tree<L>| with_secrets(part, key, secret);
    match value {
        Tree::Plain(plain) if is_placeholder(&plain) => Tree::Leaf(secret(digest_of(key, &plain))),
        Tree::Plain(Json::Array(items)) => {
            Tree::array(items.into_iter().map(Tree::Plain).map(below).collect())
        }
        Tree::Plain(Json::Object(members)) => Tree::object(
            members.into_iter().map(|(name, member)| (name.into(), below(Tree::Plain(member)))).collect(),
        ),
        Tree::Array(items) => Tree::array(items.into_iter().map(below).collect()),
        Tree::Object(members) => {
            Tree::object(members.into_iter().map(|(name, member)| (name, below(member))).collect())
        }
        other => other,
    }
}

/// The properties of a group, as they were read or else as they are stored.
fn last_response<'a>(row: Option<&'a Row>, observed: Option<&'a Observation>) -> Option<&'a Stored> {
    observed.and_then(Observation::properties).or_else(|| Some(&row?.current.as_ref()?.echo))
}
