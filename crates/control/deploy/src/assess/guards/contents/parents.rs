//! Uses the schemas to find the contained objects inside deleted objects, where the plugin does not say.
//!
//! It is determined by value, from a type's parent and its mappings. So this also finds resources that name their
//! parent without a reference, and those whose direct parent is unmanaged.

use super::DeletionSite;
use super::inventory::{Lifetime, ObjectState};
use super::judge::Containment;
use formwork_core_model::{Catalog, Json, Object, Parent, Path, Segment, Stored, TypeName, same};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of ancestors followed. A limit is needed because a type may be its own parent.
const MAX_DEPTH: usize = 8;

/// An object that contains another: its type, and the values of the properties that identify it.
#[derive(Debug, PartialEq)]
pub(in crate::assess::guards) struct Container {
    pub(in crate::assess::guards) type_name: TypeName,
    pub(in crate::assess::guards) identity: Vec<(Arc<str>, Json)>,
}

impl Container {
    /// Whether an object of the container's type has its identity. The native id stands in for a missing property.
    fn is(&self, object: &Object) -> bool {
        self.identity.iter().all(|(name, value)| match stored(Some(&object.echo), Some(&object.sent), name) {
            Some(own) => same(&own, value),
            None => *value == object.native_id.as_str(),
        })
    }
}

/// The contained objects of a site that are inside one of its deletions, apart from the `answered` ones.
pub(super) fn inside(
    site: &DeletionSite<'_>,
    answered: &BTreeSet<usize>,
    catalog: &dyn Catalog,
) -> Vec<Containment> {
    let mut by_type: BTreeMap<&TypeName, Vec<usize>> = BTreeMap::new();
    for (index, deletion) in site.deletions.iter().enumerate().filter(|(index, _)| !answered.contains(index))
    {
        by_type.entry(&deletion.object.type_name).or_default().push(index);
    }
    // Many contained objects have the same container, which is compared with the deletions only once.
    let mut known: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    let mut inside = Vec::new();
    for (index, (contained_object, _)) in site.contained_objects.iter().enumerate() {
        if !contained_object.remains() {
            continue;
        }
        let parent_of = |name: &TypeName| catalog.get(name)?.parent().cloned();
        for container in
            containers(contained_object.type_name, |name| property(contained_object, name), parent_of)
        {
            let Some(candidates) = by_type.get(&container.type_name) else { continue };
            let is_container = |at: &usize| {
                let deletion = site.deletions[*at];
                container.is(deletion.object)
                    && !deletion.successor.is_some_and(|successor| container.is(successor))
            };
            let deletions = known
                .entry(format!("{container:?}"))
                .or_insert_with(|| candidates.iter().copied().filter(is_container).collect());
            inside.extend(deletions.iter().map(|deletion| Containment {
                deletion: *deletion,
                contained_object: index,
                relation: "contains".to_owned(),
            }));
        }
    }
    inside
}

/// The containers of an object of a type, innermost first, as far as its own properties identify them.
pub(in crate::assess::guards) fn containers(
    type_name: &TypeName,
    property: impl Fn(&str) -> Option<Json>,
    parent_of: impl Fn(&TypeName) -> Option<Parent>,
) -> Vec<Container> {
    let mut chain: Vec<Container> = Vec::new();
    while chain.len() < MAX_DEPTH {
        let inner = chain.last();
        let Some(parent) = parent_of(inner.map_or(type_name, |inner| &inner.type_name)) else { break };
        let value = |name: &str| match inner {
            Some(inner) => {
                inner.identity.iter().find(|(known, _)| **known == *name).map(|(_, value)| value.clone())
            }
            None => property(name),
        };
        let identity: Option<Vec<_>> = (parent.list_parameters.iter())
            .map(|mapping| Some((mapping.parent_property.clone(), value(&mapping.parameter)?)))
            .collect();
        let Some(identity) = identity.filter(|identity| !identity.is_empty()) else { break };
        chain.push(Container { type_name: parent.type_name, identity });
    }
    chain
}

/// A property of a contained object; `None` if it is not known yet. An update leaves those alone that it does not declare.
fn property(contained_object: &ObjectState<'_>, name: &str) -> Option<Json> {
    if let Lifetime::From(step) = contained_object.lifetime
        && let Some(planned) = step.after.as_ref().and_then(|after| after.at(&dotted(name)))
    {
        return planned.comparable().filter(|value| !value.is_null());
    }
    stored(contained_object.echo, contained_object.sent, name)
}

/// A property as the provider returned it, or else as it was sent.
fn stored(echo: Option<&Stored>, sent: Option<&Stored>, name: &str) -> Option<Json> {
    let path = dotted(name);
    let value = echo.into_iter().chain(sent).find_map(|properties| properties.at(&path))?.comparable();
    (!value.is_null()).then_some(value)
}

/// Parses a dotted property name as a path.
pub(in crate::assess::guards) fn dotted(name: &str) -> Path {
    name.split('.').map(|key| Segment::Key(key.into())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::ListParameter;
    use serde_json::json;

    fn parent_of(type_name: &TypeName) -> Option<Parent> {
        let (parent, mappings): (_, &[_]) = match type_name.as_str() {
            "Table" => ("Schema", &[("database", "database"), ("name", "schema")]),
            "Schema" => ("Database", &[("name", "database")]),
            "Folder" => ("Folder", &[("in", "in")]),
            _ => return None,
        };
        let mapping = |(parent_property, parameter): &(&str, &str)| ListParameter {
            parent_property: (*parent_property).into(),
            parameter: (*parameter).into(),
        };
        Some(Parent { type_name: parent.into(), list_parameters: mappings.iter().map(mapping).collect() })
    }

    fn chain(type_name: &str, properties: &Json) -> Vec<Container> {
        containers(&type_name.into(), |name| properties.get(name).cloned(), parent_of)
    }

    #[test]
    fn a_table_is_in_its_schema_and_in_that_schemas_database() {
        let found = chain("Table", &json!({ "database": "shop", "schema": "public", "name": "orders" }));
        let schema = vec![("database".into(), json!("shop")), ("name".into(), json!("public"))];
        assert_eq!(
            found,
            [
                Container { type_name: "Schema".into(), identity: schema },
                Container { type_name: "Database".into(), identity: vec![("name".into(), json!("shop"))] },
            ]
        );
    }

    #[test]
    fn a_parent_that_is_only_partly_identified_is_not_guessed() {
        assert_eq!(chain("Table", &json!({ "schema": "public" })), []);
    }

    #[test]
    fn a_type_that_is_its_own_parent_ends() {
        assert_eq!(chain("Folder", &json!({ "in": "a" })).len(), MAX_DEPTH);
    }
}
