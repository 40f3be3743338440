//! In which stack each resource is declared, and under which label.

use super::names::numbered;
use super::resources::about;
use super::{FoundResource, Loss, Report, UNMANAGED};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// A resource with where and what it is called in the forma.
pub(super) struct Resource<'a> {
    pub(super) found: &'a FoundResource,
    pub(super) stack: Arc<str>,
    pub(super) label: String,
    pub(super) alias: Option<String>,
}

impl Resource<'_> {
    pub(super) fn key(&self) -> super::declare::Key {
        [self.stack.to_string(), self.found.type_name.to_string(), self.label.clone()]
    }

    pub(super) fn observed_stack(&self) -> Arc<str> {
        self.found.stack.clone().unwrap_or_else(|| UNMANAGED.into())
    }
}

/// The resources in order, each with a label that no other of its type and stack has.
pub(super) fn labelled<'a>(
    resources: impl Iterator<Item = &'a FoundResource>,
    new_stack: &str,
    reports: &mut Vec<Report>,
) -> Vec<Resource<'a>> {
    let placed = |found: &'a FoundResource| Resource {
        found,
        stack: found.managed_stack().unwrap_or(new_stack).into(),
        label: found.label.as_str().to_owned(),
        alias: found.alias.as_ref().map(|alias| alias.as_str().to_owned()),
    };
    let mut resources: Vec<Resource<'a>> = resources.map(placed).collect();
    // What is managed comes first, and so keeps its label.
    resources.sort_by_cached_key(|Resource { found: it, stack, .. }| {
        (Arc::clone(stack), &it.type_name, &it.label, it.managed_stack().is_none(), &it.native_id, &it.target)
    });
    for alike in resources.chunk_by_mut(|a, b| a.stack == b.stack && a.found.type_name == b.found.type_name) {
        tell_apart(alike, reports);
    }
    resources
}

/// Renames those of one type and stack whose label is empty or the one before has too.
fn tell_apart(alike: &mut [Resource<'_>], reports: &mut Vec<Report>) {
    let mut taken: BTreeSet<String> = alike.iter().map(|it| it.label.clone()).collect();
    let mut numbers: HashMap<&str, u64> = HashMap::new();
    let mut before = "";
    for resource in alike {
        let found = resource.found;
        if std::mem::replace(&mut before, found.label.as_str()) != found.label.as_str() {
            continue;
        }
        let base = if before.is_empty() { "unnamed" } else { before };
        resource.label = numbered(base, numbers.entry(base).or_insert(1), |it| !taken.contains(it));
        taken.insert(resource.label.clone());
        let mut message =
            format!("it is labelled `{}`, since labels must be unique and not empty", resource.label);
        // Discovery does not know it by its new label: without its id as the alias it would be created again.
        if let Some(id) = found.native_id.as_ref().filter(|_| found.managed_stack().is_none()) {
            if taken.insert(id.to_string()) {
                resource.alias = Some(id.to_string());
            } else {
                message += "; it is not adopted under that label: extract its target into a stack of its own";
            }
        }
        reports.push(Report { loss: Loss::Renamed, ..about(found, message) });
    }
}
