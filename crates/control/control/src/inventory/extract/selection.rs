//! Decides which objects a query extracts. A part has the tags of its parent, and the cloud's default objects must be
//! asked for.

use formwork_commands::records::unmanaged::UnmanagedDoc;
use formwork_core_model::{
    Catalog as _, Json, NativeId, Object, Parent, Row, TargetName, TypeName, link_of_parent, link_of_part,
};
use formwork_services::query::{Query, Searchable, SearchableRow, Tags};
use formwork_services::types::catalog::TypeCatalog;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The most ancestors whose tags an object inherits. It also ends a cycle of parents.
const MAX_ANCESTORS: usize = 16;

type ObjectKey = (TargetName, TypeName, NativeId);

/// An object that may pass tags on, or inherit them.
pub(super) struct Candidate {
    key: ObjectKey,
    properties: Json,
    tags: Tags,
}

impl Candidate {
    pub(super) fn managed(object: &Object) -> Self {
        Self { key: key_of_object(object), properties: object.echo.masked(), tags: Tags::of_object(object) }
    }

    pub(super) fn unmanaged(doc: &UnmanagedDoc) -> Self {
        Self {
            key: key_of_doc(doc),
            properties: doc.properties.masked(),
            tags: Tags::from_properties(&doc.properties),
        }
    }
}

/// A query, with the tags that it sees on each object.
pub(super) struct Selection<'q> {
    pub(super) query: &'q Query,
    tags: BTreeMap<ObjectKey, Tags>,
}

impl<'q> Selection<'q> {
    /// Of two candidates for one object, the later one counts.
    pub(super) fn new(query: &'q Query, candidates: &[Candidate], catalog: &TypeCatalog) -> Self {
        let parents = parent_positions(candidates, catalog);
        let mut tags = BTreeMap::new();
        for (candidate, parent) in candidates.iter().zip(&parents) {
            let mut all = candidate.tags.clone();
            for ancestor in std::iter::successors(*parent, |at| parents[*at]).take(MAX_ANCESTORS) {
                all.inherit(&candidates[ancestor].tags);
            }
            tags.insert(candidate.key.clone(), all);
        }
        Self { query, tags }
    }

    pub(super) fn has_row(&self, stack: &str, row: &Row) -> bool {
        let tags = row.current.as_ref().and_then(|object| self.tags.get(&key_of_object(object)));
        self.query.passes(&WithTags { record: &SearchableRow { stack, row }, tags })
    }

    pub(super) fn has_unmanaged(&self, doc: &UnmanagedDoc) -> bool {
        if doc.is_default && !self.query.mentions("default") {
            // A query also asks for a default object by its exact label, its id or a tag of its own.
            let is_named = ["label", "native_id", "tag"].iter().any(|field| self.query.only(field).is_some());
            return is_named && self.query.passes(doc);
        }
        self.query.passes(&WithTags { record: doc, tags: self.tags.get(&key_of_doc(doc)) })
    }
}

/// The position of each candidate's parent.
fn parent_positions(candidates: &[Candidate], catalog: &TypeCatalog) -> Vec<Option<usize>> {
    let mut groups: BTreeMap<(TargetName, TypeName), Vec<usize>> = BTreeMap::new();
    for (position, candidate) in candidates.iter().enumerate() {
        let (target, type_name, _) = candidate.key.clone();
        groups.entry((target, type_name)).or_default().push(position);
    }
    let mut parents = vec![None; candidates.len()];
    for ((target, type_name), parts) in &groups {
        let Some(Parent { type_name, list_parameters: link }) = parent_of(type_name, catalog) else {
            continue;
        };
        let mut by_link = BTreeMap::new();
        for &position in groups.get(&(target.clone(), type_name)).into_iter().flatten() {
            if let Some(values) = link_of_parent(&link, &candidates[position].properties) {
                by_link.insert(values, position);
            }
        }
        for &position in parts {
            let values = link_of_part(&link, &candidates[position].properties);
            parents[position] = values.and_then(|values| by_link.get(&values).copied());
        }
    }
    parents
}

/// The parent that a hint or the schema states, with the properties that link a part to it.
pub(super) fn parent_of(type_name: &TypeName, catalog: &TypeCatalog) -> Option<Parent> {
    if let Some(part) = catalog.hints().discovery().parts.get(type_name) {
        return Some(Parent { type_name: part.parent.clone(), list_parameters: part.link.clone() });
    }
    catalog.get(type_name)?.parent().filter(|parent| !parent.list_parameters.is_empty()).cloned()
}

fn key_of_object(object: &Object) -> ObjectKey {
    (object.target.name.clone(), object.type_name.clone(), object.native_id.clone())
}

fn key_of_doc(doc: &UnmanagedDoc) -> ObjectKey {
    (doc.target.clone(), doc.type_name.clone(), doc.native_id.clone())
}

/// A record with its inherited tags.
struct WithTags<'a> {
    record: &'a dyn Searchable,
    tags: Option<&'a Tags>,
}

impl Searchable for WithTags<'_> {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        match self.tags {
            Some(tags) if field == "tag" => tags.field_values(),
            _ => self.record.values(field),
        }
    }
}
