//! Chooses the stack and the label (name) under which each existing resource is declared in generated Pkl.

use super::names::numbered;
use super::resources::omission_report;
use super::{FoundResource, Loss, Report, UNMANAGED};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

/// A resource with its stack and label in the forma.
pub(super) struct Resource<'a> {
    pub(super) found: &'a FoundResource,
    pub(super) stack: Arc<str>,
    pub(super) label: String,
    pub(super) alias: Option<String>,
}

impl Resource<'_> {
    /// The stack, type and label that it is declared with.
    pub(super) fn key(&self) -> super::declare::Key {
        [self.stack.to_string(), self.found.type_name.to_string(), self.label.clone()]
    }

    /// The stack that it is in before the extract is applied, which references to it name.
    pub(super) fn observed_stack(&self) -> Arc<str> {
        self.found.stack.clone().unwrap_or_else(|| UNMANAGED.into())
    }
}

/// Sorts the resources, and gives each a label that is unique within its type and stack.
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
    // Managed resources sort first, so that they keep their labels.
    resources.sort_by_cached_key(|Resource { found, stack, .. }| {
        let found = *found;
        let is_unmanaged = found.managed_stack().is_none();
        (Arc::clone(stack), &found.type_name, &found.label, is_unmanaged, &found.native_id, &found.target)
    });
    for alike in resources.chunk_by_mut(|a, b| a.stack == b.stack && a.found.type_name == b.found.type_name) {
        deduplicate_labels(alike, reports);
    }
    resources
}

/// Renames the resources whose label is empty or repeats the previous one. `alike` is sorted, and of one type
/// and stack.
fn deduplicate_labels(alike: &mut [Resource<'_>], reports: &mut Vec<Report>) {
    let mut taken: BTreeSet<String> = alike.iter().map(|resource| resource.label.clone()).collect();
    let mut numbers: HashMap<&str, u64> = HashMap::new();
    // Starting from the empty string makes an empty label count as a repetition.
    let mut before = "";
    for resource in alike {
        let found = resource.found;
        if std::mem::replace(&mut before, found.label.as_str()) != found.label.as_str() {
            continue;
        }
        let base = if before.is_empty() { "unnamed" } else { before };
        resource.label = numbered(base, numbers.entry(base).or_insert(1), |label| !taken.contains(label));
        taken.insert(resource.label.clone());
        let message =
            format!("it is labelled `{}`, since labels must be unique and not empty", resource.label);
        // Discovery does not know it by its new label. The alias finds it if its class has no room for `importId`.
        if let Some(id) = &found.native_id
            && found.managed_stack().is_none()
            && taken.insert(id.to_string())
        {
            resource.alias = Some(id.to_string());
        }
        reports.push(Report { loss: Loss::Renamed, ..omission_report(found, message) });
    }
}
