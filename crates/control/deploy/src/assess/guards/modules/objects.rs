//! Represents the objects of plain resources and of groups in one form, and tests whether two records describe the same
//! object. No I/O.

use crate::shared::same_object::compare_objects;
use formwork_core_model::group::{GroupChanges, InnerAction, RESOURCES, is_root};
use formwork_core_model::{
    Action, Comparison, Json, Observation, Plan, Planned, Row, RowRef, Sameness, Segment, StackId, Step,
    Stored, TargetName,
};
use formwork_plugin::{AttributeRole, IdentifyingAttribute, ObjectIdentity, ResourceProperties};
use serde_json::Map;
use std::collections::BTreeMap;

/// A resource that has objects, or for which the plan creates some.
pub(super) struct Owner<'a> {
    pub(super) row: RowRef,
    pub(super) stack: &'a StackId,
    pub(super) label: &'a str,
    pub(super) target: &'a TargetName,
    /// Whether the plan creates the objects.
    pub(super) is_new: bool,
    /// Whether it is a root module, whose providers may lead anywhere: only its own code configures them.
    pub(super) is_root: bool,
}

/// An object at a provider: that of a plain resource, or one of a group's.
pub(super) struct ProviderObject<'a> {
    pub(super) owner: &'a Owner<'a>,
    pub(super) identity: ObjectIdentity,
}

impl ProviderObject<'_> {
    /// Its address, if it is in a group.
    pub(super) fn address(&self) -> Option<&str> {
        self.identity.address.as_deref()
    }

    /// Its provider and its type there.
    pub(super) fn full_kind(&self) -> (&str, &str) {
        (&self.identity.provider, &self.identity.kind)
    }

    /// The identifying attributes, as names and values. Two records of one object share at least one of them.
    pub(super) fn keys(&self) -> impl Iterator<Item = (&str, &str)> {
        self.identity.attributes.iter().filter_map(|attribute| {
            let is_key = attribute.role != AttributeRole::Parent || self.identity.is_link;
            let text = attribute.value.as_str()?;
            (is_key && !text.is_empty()).then_some((attribute.name.as_str(), text))
        })
    }

    /// The values of its names, if those are known and identify it.
    pub(super) fn whole_name(&self) -> Option<BTreeMap<&str, &str>> {
        if !self.identity.is_identified_by_name {
            return None;
        }
        let is_name = |attribute: &&IdentifyingAttribute| {
            matches!(attribute.role, AttributeRole::OwnName | AttributeRole::Name)
        };
        let names = self.identity.attributes.iter().filter(is_name);
        names.map(|attribute| Some((attribute.name.as_str(), attribute.value.as_str()?))).collect()
    }

    /// Whether its whole name is a path.
    pub(super) fn is_path(&self) -> bool {
        let is_path = |value: &&str| self.identity.relative_to.is_some() || value.starts_with('/');
        self.whole_name().is_some_and(|name| name.len() == 1 && name.values().all(is_path))
    }

    /// Whether both have the same own name, or this object is a link between others. Other attributes do not count,
    /// since siblings share many.
    pub(super) fn has_same_name(&self, other: &Self) -> bool {
        let is_shared_name = |attribute: &IdentifyingAttribute| {
            attribute.role == AttributeRole::OwnName
                && attribute.value.is_string()
                && other.value(&attribute.name) == Some(&attribute.value)
        };
        self.identity.is_link || self.identity.attributes.iter().any(is_shared_name)
    }

    /// Whether the two are one object; `None` if an attribute tells them apart.
    pub(super) fn compare(&self, other: &Self) -> Option<Comparison> {
        Some(compare_objects(&self.identity, &other.identity))
            .filter(|found| found.proven() != Sameness::Different)
    }

    /// Whether both have a globally unique id, and those differ.
    pub(super) fn has_other_global_id(&self, other: &Self) -> bool {
        self.identity
            .global_id
            .as_ref()
            .zip(other.identity.global_id.as_ref())
            .is_some_and(|(own, theirs)| own != theirs)
    }

    /// Its name in messages.
    pub(super) fn description(&self) -> String {
        let label = self.owner.label;
        self.address().map_or_else(|| format!("`{label}`"), |address| format!("`{address}` in `{label}`"))
    }

    /// The value of an identifying attribute.
    fn value(&self, name: &str) -> Option<&Json> {
        let attribute = self.identity.attributes.iter().find(|attribute| attribute.name == name)?;
        Some(&attribute.value)
    }
}

/// The objects that a row has. The echo of a group whose run failed lacks some, so its observation is preferred.
pub(super) fn existing<'a>(
    row: &'a Row,
    seen: Option<&Observation>,
    is_group: bool,
) -> Option<(Owner<'a>, ResourceProperties)> {
    let object = row.current.as_ref()?;
    let mut properties = match seen {
        Some(Observation::Gone { .. }) => return None,
        Some(Observation::Present { properties, .. }) => properties.comparable(),
        _ => object.echo.comparable(),
    };
    if is_group {
        let mut objects = properties.get_mut(RESOURCES)?.take();
        objects.as_object_mut()?.values_mut().for_each(remove_unset);
        properties = Json::from_iter([(RESOURCES, objects)]);
    } else {
        remove_unset(&mut properties);
    }
    let owner = Owner {
        row: RowRef::Existing(row.id.clone()),
        stack: &row.stack,
        label: row.label.as_str(),
        target: &object.target.name,
        is_new: false,
        is_root: is_root(&object.type_name, &object.sent),
    };
    Some((owner, ResourceProperties::new(object.type_name.clone(), properties)))
}

/// Removes the attributes without a value, since null stands for one that is not known yet.
fn remove_unset(attributes: &mut Json) {
    if let Some(attributes) = attributes.as_object_mut() {
        attributes.retain(|_, value| !value.is_null() && *value != "");
    }
}

/// The objects that a step creates.
pub(super) fn created<'a>(plan: &Plan, step: &'a Step) -> Option<(Owner<'a>, ResourceProperties)> {
    let properties = match GroupChanges::from_step(plan, step) {
        Some(changes) => Json::from_iter([(RESOURCES, created_in_group(step, &changes))]),
        None if matches!(step.action, Action::Create | Action::Replace) => {
            let members = step.after.as_ref()?.members()?.into_iter();
            members.map(|(name, value)| (name.to_string(), value.into_plain().unwrap_or_default())).collect()
        }
        None => return None,
    };
    let owner = Owner {
        row: step.row.clone(),
        stack: &step.stack,
        label: step.label.as_str(),
        target: &step.target.name,
        is_new: true,
        is_root: step.after.as_ref().is_some_and(|after| is_root(&step.type_name, after)),
    };
    Some((owner, ResourceProperties::new(step.type_name.clone(), properties)))
}

/// The attributes of each object that a step creates in a group, by address.
fn created_in_group(step: &Step, changes: &GroupChanges<'_>) -> Json {
    let before = match step.action {
        Action::Update => step.before.as_ref().map_or_default(Stored::comparable),
        _ => Json::Null,
    };
    let mut objects: BTreeMap<&str, Map<String, Json>> = BTreeMap::new();
    for object in &changes.objects {
        if !matches!(object.action, InnerAction::Create | InnerAction::Replace | InnerAction::Adopt) {
            continue;
        }
        // The patch of a replacement has only the attributes that change.
        let existing = object.existing.and_then(Planned::as_plain);
        let mut attributes =
            existing.unwrap_or(&before[RESOURCES][object.address]).as_object().cloned().unwrap_or_default();
        for change in &object.attributes {
            if let [Segment::Key(name)] = change.path {
                let value = change.after.and_then(Planned::as_plain);
                attributes.insert(name.to_string(), value.cloned().unwrap_or_default());
            }
        }
        objects.insert(object.address, attributes);
    }
    objects.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Compares two objects with these attributes, which have the roles that the module runner reports.
    fn compare(
        kind: &str,
        attributes: [&Json; 2],
        comparison: impl Fn(&ProviderObject<'_>, &ProviderObject<'_>) -> bool,
    ) -> bool {
        let stack = StackId::from("s");
        let target = TargetName::from("t");
        let owner = Owner {
            row: RowRef::New(0),
            stack: &stack,
            label: "it",
            target: &target,
            is_new: false,
            is_root: false,
        };
        let [first, second] = attributes.map(|attributes| {
            let mut identity = ObjectIdentity::new(0, "cloud".to_owned(), kind.to_owned());
            identity.is_link = kind == "link";
            identity.is_identified_by_name = kind == "file";
            for (name, value) in attributes.as_object().into_iter().flatten() {
                let role = match name.as_str() {
                    "name" | "filename" => AttributeRole::OwnName,
                    "key_name" => AttributeRole::Name,
                    "id" => AttributeRole::Id,
                    _ => AttributeRole::Parent,
                };
                identity.attributes.push(IdentifyingAttribute::new(name.clone(), value.clone(), role));
            }
            ProviderObject { owner: &owner, identity }
        });
        comparison(&first, &second)
    }

    #[test]
    fn only_an_objects_own_name_makes_it_a_namesake() {
        for (attributes, expected) in
            [(json!({ "key_name": "ops" }), false), (json!({ "name": "ops" }), true)]
        {
            let found = compare("instance", [&attributes; 2], |one, other| other.has_same_name(one));
            assert_eq!(found, expected, "{attributes}");
        }
    }

    #[test]
    fn only_a_random_or_qualified_id_proves_that_two_objects_are_one() {
        for (id, expected) in [
            ("5f0c7a1e-93b2-4c6d-8e1f-0a1b2c3d4e5f", true),
            ("/subscriptions/1/resourceGroups/shop", true),
            ("00000000-0000-0000-0000-000000000002", false),
            ("shop", false),
        ] {
            let attributes = json!({ "id": id });
            let found = compare("policy", [&attributes; 2], |one, other| {
                other.compare(one).is_some_and(|found| found.evidence == formwork_core_model::Evidence::Id)
            });
            assert_eq!(found, expected, "{id}");
        }
    }

    #[test]
    fn objects_are_the_same_by_name_id_or_the_parents_that_they_link() {
        let attached = json!({ "id": "1", "role": "r", "policy_arn": "p" });
        for (kind, one, other, expected) in [
            ("vpc", json!({ "id": "vpc-1" }), json!({ "id": "vpc-1" }), true),
            ("subnet", json!({ "id": "1", "vpc_id": "v" }), json!({ "id": null, "vpc_id": "v" }), false),
            ("group", json!({ "id": "1", "name": "a" }), json!({ "id": "2", "name": "a" }), false),
            ("role", json!({ "id": "a", "name": "a" }), json!({ "id": null, "name": "a" }), true),
            ("file", json!({ "id": "1", "filename": "a" }), json!({ "id": "1", "filename": "b" }), false),
            ("file", json!({ "id": "1", "filename": "a" }), json!({ "id": "2", "filename": "a" }), true),
            ("link", attached.clone(), json!({ "id": "2", "role": "r", "policy_arn": "p" }), true),
            ("link", attached.clone(), json!({ "id": null, "role": null, "policy_arn": "p" }), false),
        ] {
            let is_same = compare(kind, [&one, &other], |first, second| {
                let shares_key = first.keys().any(|key| second.keys().any(|theirs| theirs == key));
                shares_key && first.compare(second).is_some()
            });
            assert_eq!(is_same, expected, "{one} {other}");
        }
    }
}
