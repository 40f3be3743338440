//! Passes the facts that the core needs to the host, under Formwork's names for the types.

use super::{FACTS, Patterns};
use crate::naming::resource_type_name;
use formwork_core_model::{DependentFate, DependentHint, Path, PluginHints, ReplaceOrder, Segment};
use serde::Deserialize;

#[derive(Deserialize)]
pub(super) struct Upload {
    attribute: String,
}

#[derive(Deserialize)]
pub(super) struct Attached {
    dependents: Patterns,
    /// A JSON pointer to the property in which they name the object.
    property: String,
    /// The text that comes before the name in that property.
    #[serde(default)]
    prefix: String,
}

#[derive(Deserialize)]
pub(super) struct Survivors {
    dependents: Patterns,
}

#[derive(Deserialize)]
pub(super) struct SecretHolder {
    creates_first: bool,
    shortest_rotation_minutes: Option<u64>,
}

#[derive(Deserialize)]
pub(super) struct Global {
    is_global: bool,
}

/// Adds the facts about the provider at an address, such as `hashicorp/aws`, whose plugin has this namespace.
pub fn add_hints(hints: &mut PluginHints, address: &str, namespace: &str) {
    let prefix = format!("{}_", address.rsplit('/').next().unwrap_or_default());
    super::discovery::add(hints.discovery_mut(), &prefix, namespace);
    let own = |patterns: &Patterns| -> Vec<String> {
        patterns.iter().filter_map(|pattern| own_pattern(pattern, &prefix, namespace)).collect()
    };
    let mut add = |named: &Patterns, dependents: &Patterns, fate: DependentFate| {
        let hint = DependentHint { named: own(named), dependents: own(dependents), fate };
        if !hint.named.is_empty() && !hint.dependents.is_empty() {
            hints.add_dependents(hint);
        }
    };
    let path_of =
        |pointer: &str| -> Path { pointer.split('/').skip(1).map(|key| Segment::Key(key.into())).collect() };
    for entry in FACTS.containers.entries() {
        add(&entry.types, &entry.fact.contents, DependentFate::GoesFirst(path_of(&entry.fact.property)));
    }
    for entry in FACTS.attachments.entries() {
        let Attached { dependents, property, prefix } = &entry.fact;
        add(&entry.types, dependents, DependentFate::GoesFirstBelow(path_of(property), prefix.clone()));
    }
    for entry in FACTS.survivors.entries() {
        add(&entry.types, &entry.fact.dependents, DependentFate::Survives);
    }
    super::extracts::add(hints, namespace, &own);
    for entry in FACTS.secret_holders.entries() {
        let order =
            if entry.fact.creates_first { ReplaceOrder::CreateFirst } else { ReplaceOrder::DeleteFirst };
        for type_name in own(&entry.types) {
            hints.add_secret_only_store(&type_name, Some(order));
            if let Some(minutes) = entry.fact.shortest_rotation_minutes {
                hints.add_shortest_rotation(type_name.as_str().into(), minutes);
            }
        }
        for in_module in entry.types.iter() {
            hints.add_secret_only_store(in_module, None);
        }
    }
    for entry in FACTS.secret_stores.entries() {
        for type_name in own(&entry.types) {
            hints.add_secret_store(type_name.as_str().into());
        }
    }
    for entry in FACTS.content_attributes.entries() {
        // The objects of a module have the provider's names of their types.
        for type_name in own(&entry.types).into_iter().chain(entry.types.iter().map(str::to_owned)) {
            hints.add_content_attribute(type_name, entry.fact.clone());
        }
    }
    for entry in FACTS.moved_by_service.entries() {
        for type_name in own(&entry.types).into_iter().chain(entry.types.iter().map(str::to_owned)) {
            hints.add_moved_by_service(type_name, &entry.fact.attributes);
        }
    }
    for entry in FACTS.cleared_by_empty_block.entries() {
        for type_name in own(&entry.types) {
            hints.add_cleared_by_empty_block(type_name, &entry.fact.attributes);
        }
    }
    for entry in FACTS.unseen_data.entries() {
        for type_name in own(&entry.types).into_iter().chain(entry.types.iter().map(str::to_owned)) {
            hints.add_unseen_data(type_name);
        }
    }
    for entry in FACTS.uploads.entries() {
        for type_name in own(&entry.types) {
            hints.add_upload(type_name, entry.fact.attribute.clone());
        }
    }
    for entry in FACTS.global.entries() {
        for service in entry.types.iter().filter_map(|pattern| pattern.strip_prefix(&prefix)) {
            for provider in [namespace, &prefix] {
                hints.set_global(&format!("{provider}{service}"), entry.fact.is_global);
            }
        }
    }
    if FACTS.many_writes.has(&prefix) {
        hints.allow_many_writes(namespace);
    }
    for type_name in FACTS.fully_described.entries().flat_map(|entry| own(&entry.types)) {
        hints.add_fully_described(type_name.as_str().into());
    }
}

/// Formwork's spelling of a pattern of types; `None` if they are another provider's.
fn own_pattern(pattern: &str, prefix: &str, namespace: &str) -> Option<String> {
    if pattern == "*" {
        return Some(pattern.to_owned());
    }
    Some(match pattern.strip_prefix(prefix)? {
        "*" => format!("{namespace}::*"),
        rest if rest.ends_with('*') => format!("{}?*", resource_type_name(namespace, pattern)),
        _ => resource_type_name(namespace, pattern),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_providers_that_retry_or_make_no_requests_get_many_writes() {
        for (name, is_allowed) in [("aws", true), ("time", true), ("consul", false), ("awscc", false)] {
            let mut hints = PluginHints::default();
            add_hints(&mut hints, &format!("hashicorp/{name}"), "CLOUD");
            assert_eq!(hints.allows_many_writes("CLOUD"), is_allowed, "{name}");
        }
    }

    #[test]
    fn iam_cloudfront_and_route_53_are_global_but_its_resolver_is_not() {
        let mut hints = PluginHints::default();
        add_hints(&mut hints, "hashicorp/aws", "TFAWS");
        for (provider_type, is_global) in [
            ("aws_iam_user", true),
            ("aws_cloudfront_distribution", true),
            ("aws_route53_zone", true),
            ("aws_route53_record", true),
            ("aws_route53_resolver_rule", false),
            ("aws_route53profiles_profile", false),
            ("aws_sns_topic", false),
        ] {
            assert_eq!(hints.is_global(provider_type), is_global, "{provider_type}");
            assert_eq!(
                hints.is_global(&resource_type_name("TFAWS", provider_type)),
                is_global,
                "{provider_type}"
            );
        }
    }

    #[test]
    fn a_table_holds_unseen_data_in_a_forma_and_in_a_module() {
        let mut hints = PluginHints::default();
        add_hints(&mut hints, "hashicorp/aws", "TFAWS");
        for (provider_type, has_data) in [("aws_dynamodb_table", true), ("aws_sns_topic", false)] {
            assert_eq!(hints.has_unseen_data(provider_type), has_data);
            assert_eq!(hints.has_unseen_data(&resource_type_name("TFAWS", provider_type)), has_data);
        }
    }

    #[test]
    fn a_service_moves_the_same_values_in_a_forma_and_in_a_module() {
        let mut hints = PluginHints::default();
        add_hints(&mut hints, "hashicorp/aws", "TFAWS");
        let live = serde_json::json!({
            "read_capacity": 5, "billing_mode": "PROVISIONED", "global_secondary_index": [{ "name": "a", "read_capacity": 5 }],
        });
        for table in ["aws_dynamodb_table".to_owned(), resource_type_name("TFAWS", "aws_dynamodb_table")] {
            assert!(hints.moves(&table, &Path::of(["read_capacity"])));
            assert!(!hints.moves(&table, &Path::of(["billing_mode"])));
            assert_eq!(
                hints.without_moved(&table, &live),
                serde_json::json!({ "billing_mode": "PROVISIONED", "global_secondary_index": [{ "name": "a" }] })
            );
        }
        assert_eq!(hints.without_moved("aws_sns_topic", &live), live);
    }

    #[test]
    fn the_facts_of_a_provider_hold_in_any_namespace_and_for_no_other_provider() {
        let mut hints = PluginHints::default();
        add_hints(&mut hints, "registry.terraform.io/hashicorp/aws", "CLOUD");
        let fates = |dependent: &str, named: &str| -> Vec<DependentFate> {
            hints.fates(&dependent.into(), &named.into()).cloned().collect()
        };
        let by_bucket = DependentFate::GoesFirst(Path::of(["bucket"]));
        assert_eq!(fates("CLOUD::S3::BucketPolicy", "CLOUD::S3::Bucket"), [by_bucket]);
        assert_eq!(fates("CLOUD::S3::Bucket", "CLOUD::S3::Bucket"), []);
        assert_eq!(fates("CLOUD::Schema::Schema", "CLOUD::Database::Database"), []);
    }
}
