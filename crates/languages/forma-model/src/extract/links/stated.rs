//! Finds the references that need no guess: to an object's parent, and those that hints state, such as a foreign key's.

use super::{LinkContext, Linkable, Linker, Outline, beside, select};
use crate::extract::{ObservedLeaf, Parents};
use crate::references::path as parsed;
use formwork_core_model::{ExtractFact, Json, Parent, Path, Ref, RefPath, StatedLink, TypeName};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::iter::successors;

/// The longest chain of parents that is followed.
const MAX_LEVELS: usize = 64;

/// The position of an object, and a path in it.
type Property = (usize, Path);

/// For each object, the references that it gets.
pub(super) fn references(
    linker: &mut Linker<'_>,
    users: &[usize],
    outlines: &[Outline<'_>],
    context: &LinkContext<'_>,
) -> Vec<BTreeMap<Path, ObservedLeaf>> {
    let objects = linker.objects;
    let mut index = Index { objects, by_values: HashMap::new() };
    let mut links: Vec<(Property, Property)> = Vec::new();
    for &user in users {
        // If the parent is not extracted, as with a system object, use the nearest ancestor that is.
        let parent = context.parents.get(&objects[user].type_name).cloned();
        let ancestors = successors(parent, |parent| grandparent(parent, context.parents)).take(MAX_LEVELS);
        let mut found = ancestors.map(|ancestor| index.links(user, &to_parent(&ancestor)));
        links.extend(found.find(|pairs| !pairs.is_empty()).unwrap_or_default());
    }
    for &user in users {
        for fact in context.hints.extract_facts(&objects[user].type_name, &objects[user].properties) {
            if let ExtractFact::Link(link) = fact {
                links.extend(index.links(user, link));
            }
        }
    }
    links.retain(|((user, path), _)| outlines[*user].accepts_reference(path));
    let sources: HashMap<Property, Property> = links.iter().cloned().collect();
    let to_origins = links.iter().filter(|(_, named)| !sources.contains_key(named));
    let mut ordered: HashSet<(usize, usize)> = to_origins.map(|(own, named)| (own.0, named.0)).collect();
    let mut leaves = vec![BTreeMap::new(); objects.len()];
    for ((user, path), named) in &links {
        // Refer to the object where the value originates: a table takes its database from the database, not its schema.
        // But one reference must stay with the named object, or nothing would order the two.
        let levels = if ordered.insert((*user, named.0)) { 1 } else { MAX_LEVELS };
        let chain = successors(Some(named), |property| sources.get(*property));
        let (source, property) = chain.take(levels).last().unwrap_or(named);
        if linker.try_order(*user, *source) {
            let to = Ref { path: RefPath::Property(property.clone()), ..linker.object(*source) };
            let gave = path.get(objects[*user].declaration.expose()).cloned();
            leaves[*user].insert(path.clone(), ObservedLeaf::Reference { to, gave });
        }
    }
    leaves
}

fn to_parent(parent: &Parent) -> StatedLink {
    let mappings = parent.list_parameters.iter();
    StatedLink {
        to: parent.type_name.clone(),
        names: mappings.map(|one| (one.parameter.to_string(), one.parent_property.to_string())).collect(),
        scope: Vec::new(),
    }
}

/// The parent of a parent, with the properties by which the child names it; `None` if the child lacks one of them.
fn grandparent(parent: &Parent, parents: &Parents) -> Option<Parent> {
    let mut above = parents.get(&parent.type_name)?.clone();
    for mapping in &mut above.list_parameters {
        let own = parent.list_parameters.iter().find(|inner| inner.parent_property == mapping.parameter)?;
        mapping.parameter = std::sync::Arc::clone(&own.parameter);
    }
    Some(above)
}

/// The position of each object by its [`identity`]; `None` if several share one.
type Positions = HashMap<Vec<String>, Option<usize>>;

/// Finds objects by their identifying values. It is built lazily, for each type and set of paths.
struct Index<'a> {
    objects: &'a [Linkable],
    by_values: HashMap<(TypeName, Vec<Path>), Positions>,
}

impl Index<'_> {
    /// The properties by which an object names others, each with the property that it equals.
    fn links(&mut self, user: usize, link: &StatedLink) -> Vec<(Property, Property)> {
        let Some((first, _)) = link.names.first() else { return Vec::new() };
        let objects = self.objects;
        let pairs = || link.names.iter().chain(&link.scope);
        let theirs: Vec<Path> = pairs().map(|(_, other)| parsed(other)).collect();
        let entry = self.by_values.entry((link.to.clone(), theirs.clone()));
        let positions = entry.or_insert_with(|| positions_of(objects, &link.to, &theirs));
        let object = &objects[user];
        let declaration = object.declaration.expose();
        let mut links = Vec::new();
        for (element, _) in select(first, declaration) {
            let own: Vec<Path> = pairs().map(|(own, _)| beside(own, &element)).collect();
            let Some(values) = identity(object, declaration, &own) else { continue };
            let Some(&Some(named)) = positions.get(&values) else { continue };
            if named == user || objects[named].origin.is_unreachable {
                continue;
            }
            for (path, other) in own.into_iter().zip(&theirs).take(link.names.len()) {
                links.push(((user, path), (named, other.clone())));
            }
        }
        links
    }
}

fn positions_of(objects: &[Linkable], type_name: &TypeName, paths: &[Path]) -> Positions {
    let mut positions = Positions::new();
    for (position, object) in objects.iter().enumerate() {
        if object.type_name == *type_name
            && let Some(values) = identity(object, &object.properties, paths)
        {
            positions.entry(values).and_modify(|taken| *taken = None).or_insert(Some(position));
        }
    }
    positions
}

/// An object's target and its values at some paths, as text; `None` if one is missing or secret.
fn identity(object: &Linkable, properties: &Json, paths: &[Path]) -> Option<Vec<String>> {
    let mut values = vec![object.origin.target.clone()];
    for path in paths {
        let value = path.get(properties)?;
        if value.is_null() || object.secret_paths.contains(path) {
            return None;
        }
        values.push(value.to_string());
    }
    Some(values)
}
