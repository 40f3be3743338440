//! The abilities and tiers of pinned types, against the released encoding.

use crate::released::round_trip;
use formwork_core_model::{
    Kind, PinnedType, PropertySchema, Schema, TextAt, Tier, TypeAbilities, TypeCapabilities,
};
use std::sync::Arc;

struct Rules {
    schema: Arc<Schema>,
    capabilities: TypeCapabilities,
    abilities: TypeAbilities,
    provider_version: Option<&'static str>,
    tier: Option<Tier>,
}

/// Implements the core's trait and the released one alike.
macro_rules! implement {
    ($type_rules:path) => {
        impl $type_rules for Rules {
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
    };
}

implement!(formwork_core_model::TypeRules);
implement!(formwork_model::TypeRules);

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

#[test]
fn every_combination_is_stored_as_the_released_type_is() {
    let none = TypeAbilities::default();
    let all_abilities = [
        none,
        none.with_imports(),
        none.with_plans().with_imports(),
        none.with_data_source(),
        none.with_receipts(),
    ];
    for abilities in all_abilities {
        for provider_version in [None, Some(""), Some("registry/a/b 1.0.0")] {
            for tier in [None, Some(Tier::awaited(1))] {
                let rules = rules(abilities, provider_version, tier);
                let released = formwork_model::PinnedType::of(&rules);
                let pinned: PinnedType = round_trip(&serde_json::to_string(&released).expect("JSON"));
                assert_eq!(pinned, PinnedType::of(&rules));
                assert_eq!(pinned.abilities, released.abilities());
                assert_eq!(pinned.provider_version.as_deref(), released.provider_version());
                assert_eq!(pinned.has_tiers, released.has_tiers());
                assert_eq!(pinned.schema.names().collect::<Vec<_>>(), ["size", "name"]);
            }
        }
    }
}

/// `TypeAbilities` is shared with plugins and can grow, so the released type is no witness for its own members.
#[test]
fn abilities_are_stored_with_the_members_that_the_releases_had() {
    let pinned = PinnedType::of(&rules(TypeAbilities::default().with_plans(), None, None));
    assert_eq!(
        serde_json::json!(pinned)["schema"]["properties"]["$provider"]["default"].to_string(),
        r#"{"plans":true,"dry_runs":false,"imports":false,"data_source":false,"receipts":false,"reads_by_list":false}"#
    );
}
