//! The response to `Describe`, in which a plugin's process lists the optional calls that each of its types implements.

use super::{GROUP_TYPES, pb};
use crate::ResourcePlugin;
use formwork_model::{TypeAbilities, TypeName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tonic::Response;
use tonic::metadata::AsciiMetadataValue;

/// The optional calls that a plugin's types answer. The default is that of a plugin without `Describe`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Description {
    /// The abilities of the types that have any.
    pub abilities: BTreeMap<TypeName, TypeAbilities>,
    /// See [`ResourcePlugin::provider_version`].
    pub provider_version: Option<String>,
    /// Whether the process refuses calls without the host's key. The host takes this from the response to `Announce`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub checks_key: bool,
}

impl Description {
    /// Collects the abilities of a plugin's types.
    pub fn of(plugin: &dyn ResourcePlugin) -> Self {
        let abilities = plugin.types().into_iter().filter_map(|served| {
            let abilities = plugin.abilities(&served.name);
            (abilities != TypeAbilities::default()).then_some((served.name, abilities))
        });
        Self {
            abilities: abilities.collect(),
            provider_version: plugin.provider_version(),
            checks_key: false,
        }
    }

    /// The abilities of a type.
    pub fn abilities_of(&self, resource_type: &TypeName) -> TypeAbilities {
        self.abilities.get(resource_type).copied().unwrap_or_default()
    }

    /// Encodes the response to `Describe`. The types that are groups of objects go into its metadata, since a new field
    /// would break Rust code that builds the message.
    pub fn into_response(self) -> Response<pb::Description> {
        let groups = self.abilities.iter().filter(|(_, abilities)| abilities.groups_objects);
        let names: Vec<AsciiMetadataValue> =
            groups.filter_map(|(name, _)| name.as_str().parse().ok()).collect();
        let mut response = Response::new(self.into());
        for name in names {
            response.metadata_mut().append(GROUP_TYPES, name);
        }
        response
    }

    /// Decodes a response to `Describe`, including the groups in its metadata.
    pub fn from_response(response: Response<pb::Description>) -> Self {
        let (metadata, message, _) = response.into_parts();
        let mut description = Self::from(message);
        for name in metadata.get_all(GROUP_TYPES) {
            let name = TypeName::from(&*String::from_utf8_lossy(name.as_bytes()));
            description.abilities.entry(name).or_default().groups_objects = true;
        }
        description
    }
}

impl From<Description> for pb::Description {
    fn from(description: Description) -> Self {
        let entry = |(name, abilities): (TypeName, TypeAbilities)| {
            let TypeAbilities { plans, dry_runs, imports, data_source, receipts, reads_by_list, .. } =
                abilities;
            (
                name.to_string(),
                pb::TypeAbilities { plans, dry_runs, imports, data_source, receipts, reads_by_list },
            )
        };
        Self {
            abilities: description.abilities.into_iter().map(entry).collect(),
            provider_version: description.provider_version,
        }
    }
}

impl From<pb::Description> for Description {
    fn from(message: pb::Description) -> Self {
        let entry = |(name, announced): (String, pb::TypeAbilities)| {
            let mut abilities = TypeAbilities::default();
            abilities.plans = announced.plans;
            abilities.dry_runs = announced.dry_runs;
            abilities.imports = announced.imports;
            abilities.data_source = announced.data_source;
            abilities.receipts = announced.receipts;
            abilities.reads_by_list = announced.reads_by_list;
            (name.into(), abilities)
        };
        Self {
            abilities: message.abilities.into_iter().map(entry).collect(),
            provider_version: message.provider_version,
            checks_key: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_survive_the_wire() {
        let plans = TypeAbilities::default().with_plans();
        let group = plans.with_groups_objects();
        let abilities =
            [("A::B::Bundle".into(), group), ("A::B::Kit".into(), group), ("A::B::C".into(), plans)];
        let description = Description { abilities: abilities.into(), ..Description::default() };
        assert_eq!(Description::from_response(description.clone().into_response()), description);
    }
}
