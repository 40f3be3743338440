//! Writes a plan in the format of `terraform show -json`, from the reports of the bridge and of the modules' plugin.
//!
//! **Architecture invariant:** the values of objects and outputs arrive with their secrets masked. Any other value, such as
//! a constant or a variable, is written only if those show it too.

mod configuration;
mod constants;
mod document;
mod objects;
#[cfg(test)]
mod tests;
mod values;

use super::Installations;
use super::installed::Catalog;
use super::syntax::{Names, is_identifier};
use crate::module::providers::HOSTS;
use crate::naming::TypeKind;
use crate::schema::Block;
use formwork_forma_model::export::{SnapshotObject, SnapshotResource, StackSnapshot};
use formwork_forma_model::plan_export::{PlanSnapshot, PlannedResource};
use formwork_model::{Json, MODULE_TYPE, Secret};
use std::collections::{BTreeMap, BTreeSet};

/// Writes a plan. The error is a message for the user.
pub fn export_plan(plan: &PlanSnapshot, installations: &Installations) -> Result<Json, String> {
    let outline = |resource: &PlannedResource| SnapshotResource {
        current: Some(SnapshotObject { type_name: resource.type_name.clone(), ..SnapshotObject::default() }),
        ..SnapshotResource::default()
    };
    let types = StackSnapshot {
        resources: plan.resources.iter().map(outline).collect(),
        provider_versions: plan.provider_versions.clone(),
        ..StackSnapshot::default()
    };
    Ok(document::write(&Layout::new(plan, &Catalog::load(&types, installations)?)))
}

/// A plan with the places that its resources have in one Terraform configuration.
struct Layout<'a> {
    plan: &'a PlanSnapshot,
    catalog: &'a Catalog,
    /// By position. The resources of other plugins have none.
    places: BTreeMap<usize, Place<'a>>,
}

/// The place of one resource.
struct Place<'a> {
    resource: &'a PlannedResource,
    /// Its type; `None` for a call or a root.
    kind: Option<ProviderType<'a>>,
    name: String,
    /// Its address, and the one that it had. They are empty for a root that is the whole plan.
    address: String,
    former_address: Option<String>,
}

#[derive(Clone, Copy)]
struct ProviderType<'a> {
    /// The provider's short address: `hashicorp/aws`.
    source: &'a str,
    name: &'a str,
    is_data: bool,
    block: &'a Block,
}

impl ProviderType<'_> {
    fn mode(self) -> &'static str {
        if self.is_data { "data" } else { "managed" }
    }
}

impl Place<'_> {
    /// The report about its new state; null if it has none.
    fn report(&self) -> &Json {
        self.resource.reports.last().map_or(&Json::Null, Secret::expose)
    }
}

impl<'a> Layout<'a> {
    /// Names the resources as an export does. With several stacks, each name begins with that of its stack.
    fn new(plan: &'a PlanSnapshot, catalog: &'a Catalog) -> Self {
        let mut wanted = Vec::new();
        for (position, resource) in plan.resources.iter().enumerate() {
            let kind = catalog.providers.iter().find_map(|provider| {
                let (names, block) = provider.types.get(&resource.type_name)?;
                let is_data = names.kind == TypeKind::DataSource;
                Some(ProviderType { source: &provider.source, name: &names.provider_type, is_data, block })
            });
            if kind.is_some() || resource.type_name == MODULE_TYPE {
                wanted.push((position, resource, kind));
            }
        }
        let stacks: BTreeSet<&String> = wanted.iter().map(|(_, resource, _)| &resource.stack).collect();
        let has_several_stacks = stacks.len() > 1;
        // A label that is an identifier keeps it.
        wanted.sort_by_key(|&(_, resource, _)| {
            (!is_identifier(&resource.label), &resource.stack, &resource.label)
        });
        let mut names = Names::default();
        let mut places = BTreeMap::new();
        for (position, resource, kind) in wanted {
            let scope = match kind {
                Some(kind) if kind.is_data => format!("data.{}", kind.name),
                Some(kind) => kind.name.to_owned(),
                None => "module".to_owned(),
            };
            // An imported resource has its address as its label.
            let name_for = |label: &str| {
                let name = label.replacen(&format!("{scope}."), "", 1);
                if has_several_stacks { format!("{}_{name}", resource.stack) } else { name }
            };
            let name = names.claim(&scope, &name_for(&resource.label));
            let former =
                resource.former_label.as_ref().map(|label| Names::default().claim("", &name_for(label)));
            let former_address =
                former.filter(|former| *former != name).map(|former| format!("{scope}.{former}"));
            places.insert(
                position,
                Place { resource, kind, address: format!("{scope}.{name}"), name, former_address },
            );
        }
        let is_alone = places.len() == 1;
        for place in places.values_mut().filter(|place| is_alone && place.resource.is_root) {
            place.address.clear();
            place.former_address = None;
        }
        Self { plan, catalog, places }
    }

    /// The root that is the whole plan, if there is one.
    fn sole_root(&self) -> Option<&Place<'a>> {
        self.places.values().find(|place| place.address.is_empty())
    }
}

/// A provider's address with its host, which is Terraform's for a public one.
fn full_name(source: &str) -> String {
    if source.split('/').count() == 3 { source.to_owned() } else { format!("{}/{source}", HOSTS[1]) }
}
