//! The index of the records of stacks. `formwork-commands` defines the rest of such a record.
//!
//! The store derives these links from the document at each write, because a saved plan brings
//! its own writes along. The migration to format 11 derives them for the records that exist.

use crate::{Link, ListQuery, Reader, StoreError, StoredObject};
use formwork_core_model::{Json, ProjectId, StackId, sha256_hex};
use std::collections::BTreeSet;

/// The object type of the records of stacks.
pub const STACK_TYPE: &str = "forma_stack";

/// The unique key that holds the label of a stack.
pub const STACK_LABEL_KEY: &str = "label";

/// A property by which stacks are found without reading the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StackFacet<'a> {
    /// It was applied with a lookup of the stack, formation or data source of this name.
    LooksUp(&'a str),
    /// It comes after the stack with this label.
    After(&'a str),
    /// It was last applied from this file.
    File(&'a str),
    /// It belongs to this environment.
    Environment(&'a str),
    /// It has a policy, of its own or a named one.
    HasPolicies,
}

impl StackFacet<'_> {
    /// The query for the stacks of a project that have this facet.
    pub fn query(self, project: &ProjectId) -> ListQuery {
        ListQuery::of_type(STACK_TYPE).in_project(project).linked(self.link(project))
    }

    /// The ids of those stacks. No record is read.
    ///
    /// # Errors
    /// The store fails.
    pub async fn ids(
        self,
        reader: &dyn Reader,
        project: &ProjectId,
    ) -> Result<BTreeSet<StackId>, StoreError> {
        let linked = reader.links_to(&self.link(project).to, usize::MAX).await?;
        Ok(linked.into_iter().map(|(id, ..)| id.into()).collect())
    }

    fn link(self, project: &ProjectId) -> Link {
        let (field, value) = match self {
            Self::LooksUp(name) => ("looks_up", name),
            Self::After(label) => ("after", label),
            Self::File(file) => ("file", file),
            Self::Environment(name) => ("environment", name),
            Self::HasPolicies => ("has_policies", ""),
        };
        // A value may be too long for an index.
        let digest = sha256_hex(format!("{project}\n{field}\n{value}").as_bytes());
        Link { field: field.to_owned(), to: format!("stacks:{}", &digest[..24]) }
    }
}

/// The links that index an object, sorted. Only the record of a stack has any.
pub fn index_links(object: &StoredObject) -> Vec<Link> {
    let Some(project) = object.project.as_ref().filter(|_| object.type_name == STACK_TYPE) else {
        return Vec::new();
    };
    let doc = &object.doc;
    let items = |member: &str| doc[member].as_array().into_iter().flatten();
    let lookups = items("lookups").chain(items("unconfirmed_lookups"));
    let mut facets = Vec::new();
    facets.extend(lookups.filter_map(|lookup| lookup["Name"].as_str()).map(StackFacet::LooksUp));
    facets.extend(items("after").filter_map(Json::as_str).map(StackFacet::After));
    facets.extend(doc["source_file"].as_str().map(StackFacet::File));
    facets.extend(doc["source_environment"].as_str().map(StackFacet::Environment));
    if items("policies").next().is_some() {
        facets.push(StackFacet::HasPolicies);
    }
    let mut links: Vec<Link> = facets.into_iter().map(|facet| facet.link(project)).collect();
    links.sort_unstable();
    links.dedup();
    links
}
