//! The facts for discovery, and their translation into hints. Their types have no wildcards, except in `labels`.

use super::{FACTS, Section};
use crate::naming::resource_type_name;
use formwork_core_model::{DiscoveryHints, ListParameter, PartHint, TypeName};
use serde::Deserialize;
use std::collections::BTreeMap;

/// The file's spelling of a [`PartHint`]. The values of its maps are the parent's attributes.
#[derive(Deserialize)]
pub(super) struct Part {
    parent: String,
    #[serde(default)]
    pub(super) list: BTreeMap<String, String>,
    /// By default, the same as `list`.
    link: Option<BTreeMap<String, String>>,
    /// By default, the words that the type's name adds to the parent's.
    label: Option<Vec<String>>,
}

/// An argument for each of whose values a type is listed.
#[derive(Deserialize)]
pub(crate) struct ListArgument {
    pub(crate) argument: String,
    #[serde(default)]
    pub(crate) values: Vec<String>,
    /// A data source, and its attribute with the values.
    pub(crate) from: Option<(String, String)>,
}

/// A data source that takes the arguments of a type's list.
#[derive(Deserialize)]
pub(crate) struct ListingDataSource {
    pub(crate) data_source: String,
    /// Its attribute with an element for each object.
    pub(crate) attribute: String,
    /// The members of an identity that each element has.
    pub(crate) members: Vec<String>,
}

#[derive(Deserialize)]
pub(crate) struct ListLimit {
    pub(crate) most: u32,
}

#[derive(Deserialize)]
pub(crate) struct Witness {
    /// A type with the same identity, whose read does fail.
    pub(crate) witness: String,
}

#[derive(Deserialize)]
pub(super) struct AccountLimit {
    per_second: u64,
    /// The requests of one read.
    requests: u64,
}

#[derive(Deserialize)]
pub(super) struct InlineKeys {
    keys: BTreeMap<String, Vec<String>>,
}

impl<T> Section<T> {
    /// Formwork's name of each type that starts with `prefix`, with a value made from its fact.
    fn by_type<V>(&self, prefix: &str, namespace: &str, value: fn(&T) -> V) -> Vec<(TypeName, V)> {
        let facts = self.entries().flat_map(|entry| entry.types.iter().map(|name| (name, &entry.fact)));
        let own = facts.filter(|(name, _)| name.starts_with(prefix));
        own.map(|(name, fact)| (TypeName::new(resource_type_name(namespace, name)), value(fact))).collect()
    }
}

/// Adds the facts about the types that start with `prefix`.
pub(super) fn add(hints: &mut DiscoveryHints, prefix: &str, namespace: &str) {
    let is_own = |provider_type: &&str| provider_type.starts_with(prefix);
    let name_of = |provider_type: &str| TypeName::new(resource_type_name(namespace, provider_type));
    for entry in FACTS.parents.entries() {
        let Part { parent, list, link, label } = &entry.fact;
        for provider_type in entry.types.iter().filter(is_own) {
            let added_words = provider_type.trim_start_matches(parent.as_str()).trim_start_matches('_');
            let part = PartHint {
                parent: name_of(parent),
                link: parameters(link.as_ref().unwrap_or(list)),
                list: parameters(list),
                label: label.clone().unwrap_or_else(|| vec![added_words.replace('_', "-")]),
            };
            hints.parts.insert(name_of(provider_type), part);
            if !list.is_empty() {
                hints.also_listed.insert(name_of(provider_type));
            }
        }
    }
    hints.also_listed.extend(FACTS.list_arguments.types().filter(is_own).map(name_of));
    hints.on_request.extend(FACTS.scanned_on_request.types().filter(is_own).map(name_of));
    hints.omit_unreadable.extend(FACTS.lists_without_unreadable.types().filter(is_own).map(name_of));
    let read_millis = |limit: &AccountLimit| limit.requests * 1000 / limit.per_second;
    hints.read_millis.extend(FACTS.account_limits.by_type(prefix, namespace, read_millis));
    hints.hidden_by.extend(FACTS.hiding_settings.by_type(prefix, namespace, Clone::clone));
    hints.inline_keys.extend(FACTS.inline_keys.by_type(prefix, namespace, |fact| fact.keys.clone()));
    for (type_name, hint) in FACTS.default_objects.by_type(prefix, namespace, Clone::clone) {
        hints.defaults.entry(type_name).or_default().push(hint);
    }
    if let Some(labels) = FACTS.labels.for_type(prefix) {
        hints.names.insert(namespace.to_owned(), labels.attributes.clone());
    }
}

fn parameters(pairs: &BTreeMap<String, String>) -> Vec<ListParameter> {
    let pairs = pairs.iter().map(|(own, of_parent)| ListParameter {
        parameter: own.as_str().into(),
        parent_property: of_parent.as_str().into(),
    });
    pairs.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value as Json, json};

    fn aws() -> DiscoveryHints {
        let mut hints = DiscoveryHints::default();
        add(&mut hints, "aws_", "A");
        hints
    }

    fn is_default(type_name: &str, object: &Json, parent: Option<&Json>) -> bool {
        aws().defaults_of(&type_name.into()).iter().any(|hint| hint.matches(object, parent))
    }

    #[test]
    fn a_part_is_named_after_its_parent() {
        for (type_name, properties, expected) in [
            ("A::S3::BucketPublicAccessBlock", json!({}), "shop.test-public-access-block"),
            ("A::Route53::Record", json!({ "name": "www.shop.test.", "type": "A" }), "shop.test-www-A"),
            (
                "A::Iam::RolePolicyAttachment",
                json!({ "policy_arn": "arn:aws:iam::1:policy/read" }),
                "shop.test-read",
            ),
            ("A::Vpc::SecurityGroupEgressRule", json!({ "from_port": -1 }), "shop.test-egress"),
            ("A::Internet::Gateway", json!({ "tags": { "Name": " door " } }), "door"),
        ] {
            assert_eq!(
                aws().parts[&TypeName::from(type_name)].label_below("shop.test", &properties),
                expected
            );
        }
    }

    #[test]
    fn the_name_servers_of_a_zone_are_a_default_and_a_delegation_is_not() {
        let zone = json!({ "name": "shop.test" });
        let record = |name: &str| json!({ "type": "NS", "name": name });
        assert!(is_default("A::Route53::Record", &record("shop.test."), Some(&zone)));
        assert!(!is_default("A::Route53::Record", &record("eu.shop.test"), Some(&zone)));
    }

    #[test]
    fn a_default_policy_with_another_statement_is_no_longer_a_default() {
        let first = json!({ "Sid": "__default_statement_ID", "Condition": { "StringEquals": { "AWS:SourceOwner": "1" } } });
        let policy = |statements: Json| json!({ "policy": json!({ "Statement": statements }).to_string() });
        assert!(is_default("A::Sns::TopicPolicy", &policy(json!([first])), None));
        assert!(!is_default("A::Sns::TopicPolicy", &policy(json!([first, { "Sid": "mine" }])), None));
    }

    #[test]
    fn only_the_default_networks_route_to_the_internet_is_a_default() {
        let hints = aws();
        let of_routes = hints.defaults_of(&"A::Route::Route".into());
        let ids = std::collections::BTreeSet::from(["rtb-1", "igw-1"].map(str::to_owned));
        for (gateway, expected) in [("igw-1", true), ("igw-2", false)] {
            let route = json!({ "destination_cidr_block": "0.0.0.0/0", "route_table_id": "rtb-1", "gateway_id": gateway });
            assert_eq!(of_routes.iter().any(|hint| hint.joins_defaults(&route, &ids)), expected);
            assert!(!is_default("A::Route::Route", &route, None));
        }
    }

    #[test]
    fn a_role_of_identity_center_is_a_default_with_its_policies() {
        for (path, expected) in [("/aws-reserved/sso.amazonaws.com/", true), ("/", false)] {
            let role = json!({ "path": path });
            assert_eq!(is_default("A::Iam::Role", &role, None), expected);
            assert_eq!(is_default("A::Iam::RolePolicy", &json!({}), Some(&role)), expected);
        }
    }

    #[test]
    fn a_type_that_is_listed_through_one_on_request_is_on_request_too() {
        let hints = aws();
        for (type_name, part) in &hints.parts {
            assert!(!hints.on_request.contains(&part.parent) || hints.on_request.contains(type_name));
        }
    }

    #[test]
    fn a_parent_that_could_not_be_listed_proves_no_default() {
        let gateway = json!({ "vpc_id": "vpc-1" });
        assert!(is_default("A::Internet::Gateway", &gateway, Some(&Json::Null)));
        assert!(!is_default("A::Internet::Gateway", &gateway, None));
    }
}
