//! The stored form of the abilities and tiers of pinned types.

use crate::released::round_trip;
use formwork_core_model::{
    Kind, PinnedType, PropertySchema, Schema, TextAt, Tier, TypeAbilities, TypeCapabilities, TypeRules,
};
use serde_json::json;
use std::sync::Arc;

struct Rules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
    abilities: TypeAbilities,
    provider_version: Option<&'static str>,
    tier: Option<Tier>,
}

impl TypeRules for Rules {
    fn schema(&self) -> &Arc<Schema> {
        &self.schema
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.capabilities
    }

    fn abilities(&self) -> TypeAbilities {
        self.abilities
    }

    fn provider_version(&self) -> Option<&str> {
        self.provider_version
    }

    fn tier(&self, _: TextAt<'_>) -> Option<Tier> {
        self.tier
    }
}

fn rules(abilities: TypeAbilities, provider_version: Option<&'static str>, tier: Option<Tier>) -> Rules {
    let properties =
        ["size", "name"].map(|name| (name.into(), PropertySchema::new(Kind::Any, "A property.")));
    let schema = Schema { type_name: "A::B::C".into(), doc: "A type.".into(), properties: properties.into() };
    Rules {
        schema: Arc::new(schema),
        capabilities: TypeCapabilities::of_plugin(),
        abilities,
        provider_version,
        tier,
    }
}

/// The stored text of a type whose schema has one more property, and whose own properties have no docs.
fn stored_with(rules: &Rules, name: &str, added: PropertySchema) -> String {
    let mut schema = Schema::clone(&rules.schema);
    for property in schema.properties.values_mut() {
        property.doc = "".into();
    }
    schema.properties.insert(name.into(), added);
    json!({ "schema": schema, "capabilities": rules.capabilities }).to_string()
}

#[test]
fn a_type_without_pinned_abilities_or_tiers_is_stored_with_its_own_schema() {
    for abilities in [TypeAbilities::default(), TypeAbilities::default().with_imports()] {
        let rules = rules(abilities, Some("registry/a/b 1.0.0"), None);
        let stored = json!({ "schema": rules.schema, "capabilities": rules.capabilities });
        assert_eq!(round_trip::<PinnedType>(&stored.to_string()), PinnedType::from_rules(&rules));
    }
}

#[test]
fn tiers_are_stored_as_the_last_property() {
    let rules = rules(TypeAbilities::default(), None, Some(Tier::awaited(1)));
    let pinned: PinnedType = round_trip(&stored_with(&rules, "$tiers", PropertySchema::new(Kind::Any, "")));
    assert_eq!(pinned, PinnedType::from_rules(&rules));
    assert!(pinned.has_tiers);
}

#[test]
fn abilities_and_the_version_are_stored_as_the_last_property() {
    let none = TypeAbilities::default();
    for abilities in [none.with_plans().with_imports(), none.with_data_source(), none.with_receipts()] {
        for provider_version in [None, Some(""), Some("registry/a/b 1.0.0")] {
            for tier in [None, Some(Tier::awaited(1))] {
                let rules = rules(abilities, provider_version, tier);
                let mut added = PropertySchema::new(Kind::Any, provider_version.unwrap_or_default());
                added.default = Some(json!(abilities));
                let pinned: PinnedType = round_trip(&stored_with(&rules, "$provider", added));
                assert_eq!(pinned, PinnedType::from_rules(&rules));
                assert_eq!(pinned.abilities, abilities);
                assert_eq!(pinned.schema.names().collect::<Vec<_>>(), ["size", "name"]);
            }
        }
    }
}

/// The hashes of saved plans cover these members.
#[test]
fn abilities_are_stored_with_the_members_that_the_releases_had() {
    let pinned = PinnedType::from_rules(&rules(TypeAbilities::default().with_plans(), None, None));
    assert_eq!(
        json!(pinned)["schema"]["properties"]["$provider"]["default"].to_string(),
        r#"{"plans":true,"dry_runs":false,"imports":false,"data_source":false,"receipts":false,"reads_by_list":false}"#
    );
}
