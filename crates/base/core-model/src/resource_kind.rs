//! The kinds of resource that the core treats differently.

use crate::generator::is_generator;
use crate::group::is_group;
use crate::target::is_target;
use crate::{Object, PinnedType, Plan, RowObject, Stored, TypeAbilities, TypeName};

/// The kind of a type's resources.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResourceKind {
    /// A [target](crate::target). It exists only in the state.
    Target,
    /// A [generator](crate::generator). It exists only in the state.
    Generator,
    /// Values that are only read. It has no object.
    DataSource,
    /// A [group](crate::group) of objects, whose changes its plugin plans.
    Group,
    /// One object, whose changes its provider plans.
    ProviderPlanned,
    /// One object, whose changes Formwork plans from its schema.
    SchemaPlanned,
}

impl ResourceKind {
    /// The kind of a type. Pass the default abilities for a type whose plugin is missing.
    pub fn from_type(type_name: &TypeName, abilities: TypeAbilities) -> Self {
        if is_target(type_name) {
            Self::Target
        } else if is_generator(type_name) {
            Self::Generator
        } else if abilities.data_source {
            Self::DataSource
        } else if is_group(type_name, abilities) {
            Self::Group
        } else if abilities.plans {
            Self::ProviderPlanned
        } else {
            Self::SchemaPlanned
        }
    }

    /// The objects that a row of this kind has, by one of its responses: its own, and then those inside it.
    pub fn objects_in<'a>(self, object: &'a Object, response: &'a Stored) -> Vec<RowObject<'a>> {
        let mut all = object.objects_in(response);
        // Any other type may have an ordinary property with the name of a group's list.
        all.retain(|found| self == Self::Group || !found.is_inner());
        all
    }

    /// Whether such a resource only passes values on to others, so that its own steps create and destroy nothing.
    pub fn only_passes_values(self) -> bool {
        match self {
            Self::Target | Self::DataSource => true,
            Self::Generator | Self::Group | Self::ProviderPlanned | Self::SchemaPlanned => false,
        }
    }
}

impl PinnedType {
    /// The kind of its resources.
    pub fn kind(&self) -> ResourceKind {
        ResourceKind::from_type(&self.schema.type_name, self.abilities)
    }
}

impl Plan {
    /// The abilities that the plan has pinned for a type; the defaults for a type that it does not use.
    pub fn abilities(&self, type_name: &TypeName) -> TypeAbilities {
        self.types.get(type_name).map_or_default(|pinned| pinned.abilities)
    }

    /// The kind of one of the plan's types.
    pub fn kind_of(&self, type_name: &TypeName) -> ResourceKind {
        ResourceKind::from_type(type_name, self.abilities(type_name))
    }

    /// Whether the resources of one of the plan's types are groups.
    pub fn is_group(&self, type_name: &TypeName) -> bool {
        self.kind_of(type_name) == ResourceKind::Group
    }

    /// The [objects](ResourceKind::objects_in) of a row of one of the plan's types.
    pub fn objects_in<'a>(&self, object: &'a Object, response: &'a Stored) -> Vec<RowObject<'a>> {
        self.kind_of(&object.type_name).objects_in(object, response)
    }

    /// Whether one of the plan's types is a data source.
    pub fn is_data_source(&self, type_name: &TypeName) -> bool {
        self.kind_of(type_name) == ResourceKind::DataSource
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{TARGET_TYPE, generator, group};

    #[test]
    fn a_built_in_type_has_its_kind_without_a_plugin() {
        let kind = |name: TypeName| ResourceKind::from_type(&name, TypeAbilities::default());
        assert_eq!(kind(TARGET_TYPE.into()), ResourceKind::Target);
        assert_eq!(kind(generator::PASSWORD.into()), ResourceKind::Generator);
        assert_eq!(kind(group::module_call_type()), ResourceKind::Group);
    }

    #[test]
    fn the_abilities_decide_the_kind_of_any_other_type() {
        let kind = |abilities| ResourceKind::from_type(&"A::B::C".into(), abilities);
        let none = TypeAbilities::default();
        assert_eq!(kind(none.with_dry_runs()), ResourceKind::SchemaPlanned);
        assert_eq!(kind(none.with_plans()), ResourceKind::ProviderPlanned);
        assert_eq!(kind(none.with_plans().with_groups_objects()), ResourceKind::Group);
        assert_eq!(kind(none.with_data_source()), ResourceKind::DataSource);
    }
}
