//! Links the unmanaged resources of an extract to their parents.
//!
//! An unmanaged resource identifies its parent by plain values. If the parent is extracted too, those values
//! become references, so that the child is created and deleted in the right order and follows changes to its
//! parent.

use super::index::Index;
use super::values::takes;
use super::{FoundResource, Observed, ObservedLeaf, PackageShapes, Parents, UNMANAGED};
use crate::extract::Kind;
use formwork_core_model::{
    Json, Parent, Path, ProjectId, Ref, RefPath, RefTarget, Segment, StackKey, TypeName, Visibility,
};
use formwork_forma_model::references::path as parsed_path;
use std::collections::{BTreeMap, HashMap};
use std::iter::successors;
use std::sync::Arc;

/// The longest chain of parents that is followed.
const MAX_LEVELS: usize = 64;

/// Makes each unmanaged resource refer to its parent. The parent must be among `resources`, on the same
/// target, and the only match for all identifying values. Properties whose types do not accept references are
/// unchanged.
pub fn refer_to_parents(
    resources: &mut [FoundResource],
    parents: &Parents,
    packages: &[PackageShapes],
    project: &ProjectId,
) {
    let index = Index::new(packages);
    let mut known = ParentIndex { resources: &*resources, by_value: HashMap::new() };
    let mut links = Links::new();
    for (at, resource) in
        resources.iter().enumerate().filter(|(_, resource)| resource.managed_stack().is_none())
    {
        // If the parent is not extracted, as with a system object, use the nearest ancestor that is.
        let ancestors =
            successors(parents.get(&resource.type_name).cloned(), |parent| grandparent(parent, parents));
        let nearest = ancestors.take(MAX_LEVELS).find_map(|parent| {
            let whole = known.parent_of(resource, &parent).filter(|whole| *whole != at)?;
            Some((parent, whole))
        });
        let Some((parent, whole)) = nearest else { continue };
        let Some(class) = index.of_resource(resource).first().copied() else { continue };
        for mapping in &parent.list_parameters {
            let member = class.shape.members.iter().find(|member| member.key == *mapping.parameter);
            // A nested property that does not accept a reference is written with its value.
            let is_nested = mapping.parameter.contains('.');
            if member.map_or(is_nested, |member| takes(&member.takes, &[Kind::Reference])) {
                let own = Arc::clone(&mapping.parameter);
                let there = Arc::clone(&mapping.parent_property);
                links.insert((at, own), (whole, there));
            }
        }
    }
    // Refer to the ancestor where each value originates, which need not be the direct parent.
    let found: Vec<(usize, Arc<str>, Ref)> = links
        .keys()
        .filter_map(|link| {
            let (whole, property) = source(&links, link)?;
            Some((
                link.0,
                Arc::clone(&link.1),
                reference(&resources[*whole], RefPath::Property(parsed_path(property)), project),
            ))
        })
        .collect();
    for (at, parameter, to) in found {
        refer(&mut resources[at].properties, &parameter, &to);
    }
}

/// The parent of a parent, with the properties by which the child names it; `None` if the child lacks one of them.
fn grandparent(parent: &Parent, parents: &Parents) -> Option<Parent> {
    let mut above = parents.get(&parent.type_name)?.clone();
    for mapping in &mut above.list_parameters {
        let own = parent.list_parameters.iter().find(|inner| inner.parent_property == mapping.parameter)?;
        mapping.parameter = Arc::clone(&own.parameter);
    }
    Some(above)
}

/// Maps a child's index and property to its parent's index and the property that holds the same value.
type Links = BTreeMap<(usize, Arc<str>), (usize, Arc<str>)>;

/// Follows links to the ancestor where a value originates, since a parent may take it from its own parent.
/// Returns `None` if they form a cycle.
fn source<'l>(links: &'l Links, link: &(usize, Arc<str>)) -> Option<&'l (usize, Arc<str>)> {
    let mut found = links.get(link)?;
    for _ in 0..MAX_LEVELS {
        match links.get(found) {
            Some(next) => found = next,
            None => return Some(found),
        }
    }
    None
}

/// A reference to a value of the resource `whole`.
pub(super) fn reference(whole: &FoundResource, path: RefPath, project: &ProjectId) -> Ref {
    let stack = whole.stack.clone().unwrap_or_else(|| UNMANAGED.into());
    Ref {
        to: RefTarget::Resource {
            stack: Some(StackKey { project: project.clone(), name: stack }),
            type_name: Some(whole.type_name.clone()),
            label: whole.label.clone(),
        },
        path,
        json: None,
        visibility: Visibility::Clear,
    }
}

/// Replaces the value at `parameter`, a key or a dotted path, with a reference that remembers the value.
fn refer(properties: &mut Observed, parameter: &str, to: &Ref) {
    let gave = plain(properties, &parsed_path(parameter));
    if parameter.contains('.') && properties.child(&Segment::Key(parameter.into())).is_none() {
        let reference = |_| ObservedLeaf::Reference { to: to.clone(), gave };
        return properties.replace_plain(&parsed_path(parameter), reference);
    }
    let Some(members) = properties.members() else { return };
    let referring = members.into_iter().map(|(name, member)| {
        let is_parameter = *name == *parameter;
        let reference = || ObservedLeaf::Reference { to: to.clone(), gave: gave.clone() };
        (name, if is_parameter { Observed::Leaf(reference()) } else { member })
    });
    *properties = Observed::object(referring.collect());
}

/// A type and the properties that identify its resources.
type IdentifyingProperties = (TypeName, Vec<Arc<str>>);
/// A target and the values of those properties.
type IdentifyingValues = (Arc<str>, Vec<String>);

/// Finds parents by their identifying values. It is built lazily for each type.
struct ParentIndex<'a> {
    resources: &'a [FoundResource],
    /// The index of each resource, by its identifying values. Ambiguous values map to `None`.
    by_value: HashMap<IdentifyingProperties, HashMap<IdentifyingValues, Option<usize>>>,
}

impl ParentIndex<'_> {
    /// The index of the only resource on the same target that has the parent's type and identifying values.
    fn parent_of(&mut self, resource: &FoundResource, parent: &Parent) -> Option<usize> {
        if parent.list_parameters.is_empty() {
            return None;
        }
        let names: Vec<Arc<str>> =
            parent.list_parameters.iter().map(|mapping| Arc::clone(&mapping.parent_property)).collect();
        let resources = self.resources;
        let wholes = self.by_value.entry((parent.type_name.clone(), names)).or_insert_with_key(|key| {
            let (type_name, names) = key;
            let mut wholes = HashMap::new();
            for (at, whole) in
                resources.iter().enumerate().filter(|(_, resource)| resource.type_name == *type_name)
            {
                let Some(values) = values(whole, names.iter()) else { continue };
                let place = (Arc::from(whole.target.as_str()), values);
                wholes.entry(place).and_modify(|taken| *taken = None).or_insert(Some(at));
            }
            wholes
        });
        let own = values(resource, parent.list_parameters.iter().map(|mapping| &mapping.parameter))?;
        wholes.get(&(Arc::from(resource.target.as_str()), own)).copied().flatten()
    }
}

/// The plain values of these properties, as JSON text; `None` if one is missing or null.
fn values<'n>(resource: &FoundResource, names: impl Iterator<Item = &'n Arc<str>>) -> Option<Vec<String>> {
    let value = |name: &Arc<str>| match plain(&resource.properties, &parsed_path(name))? {
        Json::Null => None,
        value => Some(value.to_string()),
    };
    names.map(value).collect()
}

/// The plain value at a path, or the value that a reference there resolved to.
fn plain(properties: &Observed, path: &Path) -> Option<Json> {
    match properties.at(path)? {
        Observed::Plain(value) => Some(value),
        Observed::Leaf(ObservedLeaf::Reference { gave, .. }) => gave,
        Observed::Leaf(_) | Observed::Array(_) | Observed::Object(_) => None,
    }
}
