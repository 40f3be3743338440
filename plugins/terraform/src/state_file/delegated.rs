//! Finds the members of an object that separate resources declare, such as the rules of a security group.
//!
//! A refreshed state lists such a rule twice: as its own resource, and inside the group. Declaring both would make them
//! undo each other's changes.

use super::Instance;
use crate::schema::Block;
use formwork_model::Json;
use std::collections::{BTreeMap, BTreeSet};

/// The key under which an instance that is sent for its declaration lists its [`delegated`] members.
pub const DELEGATED_KEY: &str = "declared_elsewhere";

/// An instance with the schema of its type.
#[derive(Clone, Copy)]
struct InstanceWithSchema<'a> {
    instance: &'a Instance,
    block: &'a Block,
}

impl<'a> InstanceWithSchema<'a> {
    fn attributes(self) -> &'a Json {
        &self.instance.json.expose()["attributes"]
    }

    /// The scalars in its settable attributes; in the computed ones too if `with_computed`.
    fn values(self, with_computed: bool) -> BTreeSet<String> {
        let attributes = self.block.attributes.iter();
        let own = attributes
            .filter(|(_, attribute)| attribute.is_settable() && (with_computed || !attribute.computed));
        own.flat_map(|(name, _)| scalars(&self.attributes()[name])).collect()
    }

    /// Whether it says that it belongs in the collection `name`: by its type, a value or a flag.
    fn mentions(self, name: &str) -> bool {
        let mut values = self.attributes().as_object().into_iter().flatten();
        self.instance.provider_type.split('_').any(|word| word == name)
            || values.any(|(key, value)| value == name || key == name && *value == true)
    }
}

/// For each instance, the names of its members that other instances declare. `blocks` has the schema of each instance.
pub fn delegated(instances: &[Instance], blocks: &[&Block]) -> Vec<Vec<String>> {
    let all: Vec<InstanceWithSchema<'_>> = instances
        .iter()
        .zip(blocks)
        .map(|(instance, block)| InstanceWithSchema { instance, block })
        .collect();
    // A part, such as a rule, names the object that it belongs to in a required attribute.
    let mut by_owner: BTreeMap<&str, Vec<InstanceWithSchema<'_>>> = BTreeMap::new();
    for part in &all {
        let required = part.block.attributes.iter().filter(|(_, attribute)| attribute.required);
        for owner in required.filter_map(|(name, _)| part.attributes()[name].as_str()) {
            by_owner.entry(owner).or_default().push(*part);
        }
    }
    // An instance's candidates are its blocks and its optional, computed attributes. Its parts are the instances of
    // other types that name it.
    let of = |whole: &InstanceWithSchema<'_>| {
        let names = ["id", "arn", "name"].into_iter().filter_map(|key| whole.attributes()[key].as_str());
        let parts: Vec<InstanceWithSchema<'_>> =
            (names.filter_map(|name| by_owner.get(name)).flatten().copied())
                .filter(|part| part.instance.provider_type != whole.instance.provider_type)
                .collect();
        let computed =
            whole.block.attributes.iter().filter(|(_, attribute)| attribute.optional && attribute.computed);
        let members = computed.map(|(name, _)| name).chain(whole.block.blocks.keys());
        members.filter(|name| parts.iter().any(|part| declares(*part, *whole, name))).cloned().collect()
    };
    all.iter().map(of).collect()
}

/// Whether `part` declares the member `name` of `whole`, or one of its elements.
fn declares(part: InstanceWithSchema<'_>, whole: InstanceWithSchema<'_>, name: &str) -> bool {
    if part.instance.provider_type == format!("{}_{name}", whole.instance.provider_type) {
        return true;
    }
    let Some(elements) = whole.attributes()[name].as_array().filter(|elements| !elements.is_empty()) else {
        return false;
    };
    // Two members may have the same type, as `ingress` and `egress` do. Skip a part that belongs to the other one.
    let kind = |key: &str| whole.block.attributes.get(key).map(|attribute| &attribute.kind);
    let mut twins = whole.block.attributes.keys().filter(|key| *key != name && kind(key) == kind(name));
    let is_elsewhere = part.attributes()[name] == false || twins.any(|twin| part.mentions(twin));
    if is_elsewhere && !part.mentions(name) {
        return false;
    }
    let all = part.values(true);
    let chosen = part.values(false);
    elements.iter().any(|element| {
        let Json::Object(fields) = element else { return !scalars(element).is_disjoint(&chosen) };
        let fields: Vec<_> = fields.values().map(scalars).filter(|field| !field.is_empty()).collect();
        let shared = fields.iter().filter(|field| !field.is_disjoint(&all)).count();
        // Some fields have another spelling in the part, such as a protocol's name and its number.
        shared > 0 && shared * 3 >= fields.len() * 2
    })
}

/// The strings and numbers in a value that are not empty or zero. JSON text is compared without its layout.
fn scalars(value: &Json) -> BTreeSet<String> {
    match value {
        Json::String(text) if text.is_empty() => BTreeSet::new(),
        Json::String(text) if text.starts_with('{') => [text.split_whitespace().collect::<String>()].into(),
        Json::String(text) => [text.clone()].into(),
        Json::Number(number) if number.as_i64() != Some(0) => [number.to_string()].into(),
        Json::Array(items) => items.iter().flat_map(scalars).collect(),
        Json::Object(members) => members.values().flat_map(scalars).collect(),
        _ => BTreeSet::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::{Attribute, AttributeKind, Type};
    use crate::state_file::StateFile;
    use serde_json::json;

    /// The delegated members of the first object. An attribute of the others is required if it is named `owner`.
    fn of_first(objects: &[(&str, Json)]) -> Vec<String> {
        let resource = |(at, (kind, attributes)): (usize, &(&str, Json))| json!({"mode": "managed", "type": kind, "name": format!("r{at}"), "provider": "provider.x", "instances": [{"attributes": attributes}]});
        let resources: Vec<Json> = objects.iter().enumerate().map(resource).collect();
        let state =
            StateFile::parse(&json!({"version": 4, "resources": resources}).to_string()).expect("a state");
        let block = |(at, (_, attributes)): (usize, &(&str, Json))| {
            let attribute = |name: &String| {
                let required = name == "owner";
                let plain = Attribute::new(AttributeKind::Plain(Type::Dynamic));
                (name.clone(), Attribute { required, optional: !required, computed: at == 0, ..plain })
            };
            Block {
                attributes: attributes.as_object().expect("an object").keys().map(attribute).collect(),
                ..Block::default()
            }
        };
        let blocks: Vec<Block> = objects.iter().enumerate().map(block).collect();
        delegated(&state.instances, &blocks.iter().collect::<Vec<_>>()).remove(0)
    }

    #[test]
    fn a_rule_with_its_own_resource_is_delegated_and_an_inline_one_is_not() {
        let rule = json!({"from_port": 22, "to_port": 22, "protocol": "tcp", "cidr_blocks": ["0.0.0.0/0"], "description": ""});
        let group = ("x_group", json!({"id": "sg-1", "ingress": [rule], "egress": [rule]}));
        let own = |owner: &str| json!({"owner": owner, "source": "sg-1", "port": 22, "ip_protocol": "tcp", "cidr": "0.0.0.0/0"});
        assert_eq!(of_first(&[group.clone(), ("x_ingress_rule", own("sg-1"))]), ["ingress"]);
        assert_eq!(of_first(&[group.clone(), ("x_ingress_rule", own("sg-2"))]), [""; 0]);
        for (flag, name) in [(true, "egress"), (false, "ingress")] {
            let mut flagged = own("sg-1");
            flagged["egress"] = flag.into();
            assert_eq!(of_first(&[group.clone(), ("x_acl_rule", flagged)]), [name]);
        }
    }

    #[test]
    fn attachments_and_policies_are_delegated() {
        let role =
            ("x_role", json!({"name": "app", "policy_arns": ["arn:p"], "policy": "{}", "zones": ["a"]}));
        let attachment = ("x_attachment", json!({"owner": "app", "policy_arn": "arn:p"}));
        let policy = ("x_role_policy", json!({"owner": "app", "policy": "{ }"}));
        assert_eq!(of_first(&[role, attachment, policy]), ["policy", "policy_arns"]);
    }
}
