//! Searches the resources of stacks and formations.

use super::{Overview, VisibleStack};
use formwork_access::authorise;
use formwork_api::StateEntry;
use formwork_commands::records::stacks::counted_rows;
use formwork_commands::state::entry;
use formwork_commands::state::objects::{entry_in, objects_of};
use formwork_core_model::{ProjectId, StackId};
use formwork_deploy::observe::drift::{ResourceDrift, stored_drift};
use formwork_deploy::observe::pasted::SecretSources;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::{Page, TargetUse};
use futures_util::future::BoxFuture;
use std::cell::LazyCell;
use std::collections::BTreeMap;

/// A resource, with its drift if the caller may plan its stack.
type ResourceWithDrift = (StateEntry, Option<ResourceDrift>);

/// Narrows a list of resources.
#[derive(Clone, Debug, Default)]
pub struct ResourceFilter {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// Only those whose label, type or id contains this text, in any case.
    pub search: Option<String>,
    /// Only those of the stack or formation with this name, or of the formation with this id.
    pub stack: Option<String>,
    /// Only those of this type.
    pub type_name: Option<String>,
    /// Only those that had drifted at their last sync, in the stacks that the caller may plan.
    pub drifted: bool,
    /// Whether the objects of a group follow it, in the stacks that the caller may plan.
    pub objects: bool,
}

/// Whether a resource's label, type or native id contains a text, ignoring case.
fn contains(entry: &StateEntry, lowercase: &str) -> bool {
    let id = entry.id.as_deref().unwrap_or_default();
    [entry.label.as_str(), entry.type_name.as_str(), id]
        .iter()
        .any(|text| text.to_lowercase().contains(lowercase))
}

impl Overview {
    /// A page of the resources that the principal may see, by stack, label and type.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`.
    pub fn resources<'a>(
        &'a self,
        principal: &'a Principal,
        filter: &'a ResourceFilter,
        limit: usize,
        offset: usize,
    ) -> BoxFuture<'a, Result<Page<ResourceWithDrift>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, filter.project_id.as_ref())?;
            let search = filter.search.as_deref().map(str::to_lowercase);
            let mut stacks = self.visible(principal, &project, filter.stack.as_deref()).await?;
            stacks.retain(|stack| stack.may_plan || !filter.drifted);
            let mut page: Page<ResourceWithDrift> = Page { items: Vec::new(), total: 0 };
            let counts = self.counted(&project, filter, &stacks).await?;
            for stack in stacks {
                let is_full = page.items.len() >= limit;
                if let Some(count) = counts.get(&stack.id)
                    && (is_full || page.total + count <= offset)
                {
                    page.total += count;
                    continue;
                }
                let known = if is_full && !filter.drifted { None } else { self.known_drift(&stack).await? };
                let first = page.items.len();
                for row in self.live_rows(&stack).await? {
                    let listed = (stack.name.clone(), row);
                    let whole_drift = LazyCell::new(|| {
                        known.as_ref().and_then(|known| stored_drift(&self.services, &listed.1, known))
                    });
                    let mut entries = vec![(entry(&listed), None)];
                    if filter.objects && stack.may_plan {
                        for object in objects_of(&listed.1, &self.services.catalog) {
                            entries.push((entry_in(&object, entry(&listed)), Some(object.address)));
                        }
                    }
                    for (found, inner_address) in entries {
                        if search.as_deref().is_some_and(|text| !contains(&found, text)) {
                            continue;
                        }
                        if filter.type_name.as_deref().is_some_and(|name| found.type_name != name) {
                            continue;
                        }
                        let is_on_page = page.total >= offset && page.items.len() < limit;
                        // Outside the page, drift is computed only if it decides whether the resource counts.
                        if !is_on_page && !filter.drifted {
                            page.total += 1;
                            continue;
                        }
                        let drift = match (&*whole_drift, inner_address) {
                            (Some(whole), Some(address)) => whole.of_object(&address),
                            (whole, _) => whole.clone(),
                        };
                        if filter.drifted && drift.is_none() {
                            continue;
                        }
                        if is_on_page {
                            page.items.push((found, drift));
                        }
                        page.total += 1;
                    }
                }
                let shown = page.items[first..].iter_mut().filter_map(|(_, drift)| drift.as_mut()).collect();
                self.pipeline
                    .observer
                    .conceal_pasted(principal, &project, &stack.id, shown, SecretSources::State)
                    .await?;
            }
            Ok(page)
        })
    }

    /// The number of resources that pass a filter, for the stacks whose rows need not be read for that.
    async fn counted(
        &self,
        project: &ProjectId,
        filter: &ResourceFilter,
        stacks: &[VisibleStack],
    ) -> Result<BTreeMap<StackId, usize>, ControlError> {
        if filter.search.is_some() || filter.type_name.is_some() || filter.drifted {
            return Ok(BTreeMap::new());
        }
        // A formation's row has two entries in the index while its type changes.
        let ids = stacks.iter().filter(|stack| !stack.is_formation).map(|stack| stack.id.clone()).collect();
        let has_objects =
            |used: &TargetUse| filter.objects && self.services.catalog.is_group(&used.at.type_name);
        counted_rows(&self.services, project, ids, has_objects).await
    }
}
