//! Lists of the resources, stacks, targets and policies of formae, filtered by a query.

use super::Inventory;
use formwork_access::authorise;
use formwork_access::stacks::{PLAN, stack_request};
use formwork_api::{FormaPolicy, FormaResource, FormaStack, FormaTarget};
use formwork_commands::records::reaped::reaped_targets;
use formwork_commands::records::selection::targets_of_others;
use formwork_commands::records::stacks::policies::{label_of, named_policies};
use formwork_commands::records::stacks::{StackRecord, counted_rows, visible_stacks};
use formwork_commands::records::unmanaged::{UnmanagedDoc, found_docs, found_id};
use formwork_core_model::target::TargetView;
use formwork_core_model::{Json, ProjectId, Row, Timestamp, target_stack};
use formwork_deploy::locate::scopes::{ScopeSource, Scopes};
use formwork_deploy::observe::drift::known_drift::KnownDrift;
use formwork_deploy::observe::drift::{ResourceDrift, synced_drift};
use formwork_deploy::observe::pasted::SecretSources;
use formwork_forma_model::PolicyView;
use formwork_forma_model::extract::UNMANAGED;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::{
    POLICIES, Query, RESOURCES, STACKS, Searchable, SearchableRow, TARGETS, truth,
};
use futures_util::future::BoxFuture;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The project and filter of an inventory list.
#[derive(Clone, Debug, Default)]
pub struct InventoryQuery {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// A query that selects the items. By default, all of them.
    pub query: Option<String>,
}

/// A resource, secrets masked.
#[derive(Clone, Debug)]
pub struct InventoryResource {
    /// Its identity and its properties, as last applied or discovered.
    pub resource: FormaResource,
    /// The drift that the last sync found. Only a caller who may plan the stack gets it.
    pub drift: Option<ResourceDrift>,
    /// The time of its last recorded read, for the same callers. For a deleted object, that is when a sync first missed it.
    pub read_at: Option<Timestamp>,
}

impl InventoryResource {
    fn managed(stack: &str, row: &Row) -> Self {
        let object = row.current.as_ref();
        let resource = FormaResource {
            id: row.id.to_string(),
            stack: stack.to_owned(),
            label: row.label.to_string(),
            type_name: row.type_name.to_string(),
            target: row.target().map_or_default(ToString::to_string),
            native_id: object.map(|object| object.native_id.to_string()),
            group: group_of(row),
            managed: true,
            properties: object.map(|object| object.sent.masked()).filter(|properties| !properties.is_null()),
        };
        Self { resource, drift: None, read_at: None }
    }

    /// An unmanaged resource, from its discovery record.
    fn found(project: &ProjectId, doc: UnmanagedDoc) -> Self {
        let resource = FormaResource {
            id: found_id(project, &doc.target, &doc.type_name, &doc.native_id),
            stack: UNMANAGED.to_owned(),
            label: doc.label,
            type_name: doc.type_name.to_string(),
            target: doc.target.to_string(),
            native_id: Some(doc.native_id.to_string()),
            group: None,
            managed: false,
            properties: Some(doc.properties.masked()).filter(|properties| !properties.is_null()),
        };
        Self { resource, drift: None, read_at: None }
    }
}

/// A target, as a query sees it.
struct SearchableTarget<'a>(&'a FormaTarget);

impl Searchable for SearchableTarget<'_> {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        match field {
            "label" => vec![Cow::from(&self.0.label)],
            "namespace" => vec![Cow::from(&self.0.namespace)],
            "health" => vec![Cow::from(&self.0.health)],
            "discoverable" => vec![truth(self.0.discoverable)],
            _ => Vec::new(),
        }
    }
}

/// A policy, as a query sees it.
struct SearchablePolicy<'a>(&'a FormaPolicy);

impl Searchable for SearchablePolicy<'_> {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        match field {
            "label" => self.0.label.iter().map(Cow::from).collect(),
            "type" => self.0.type_name.iter().map(Cow::from).collect(),
            "stack" => self.0.attached_stacks.iter().map(Cow::from).collect(),
            _ => Vec::new(),
        }
    }
}

impl Inventory {
    /// The stacks of a project that the principal may see, by label.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an invalid query.
    pub fn stacks<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a InventoryQuery,
    ) -> BoxFuture<'a, Result<Vec<FormaStack>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let query = Query::maybe(request.query.as_deref(), &STACKS)?;
            let reaped = reaped_targets(&self.services, &project).await?;
            let mut stacks = Vec::new();
            let mut records = visible_stacks(&self.services, principal, &project, &query, "label").await?;
            records.retain(|record| query.passes(record));
            let ids = records.iter().map(|record| record.id.clone()).collect();
            let counts =
                counted_rows(&self.services, &project, ids, |used| reaped.contains(&used.at.target)).await?;
            for record in records {
                let resources = if let Some(count) = counts.get(&record.id) {
                    *count
                } else {
                    let rows = self.services.reader.rows(&record.id).await?;
                    let count = rows.iter().filter(|row| row.is_live() && !reaped.hides(row)).count();
                    // Hide a stack whose only resources are on reaped targets.
                    if count == 0 && rows.iter().any(|row| reaped.hides(row)) {
                        continue;
                    }
                    count
                };
                stacks.push(FormaStack {
                    id: record.id.to_string(),
                    label: record.doc.label,
                    description: record.doc.description,
                    policies: record.doc.policies,
                    resources: resources as u64,
                    created_at: record.created_at.into(),
                });
            }
            Ok(stacks)
        })
    }

    /// The resources of a project's stacks that the principal may see, sorted by stack, label and type. Unmanaged
    /// resources follow if the principal may list all stacks. Resources on reaped targets are omitted.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an invalid query.
    pub fn resources<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a InventoryQuery,
    ) -> BoxFuture<'a, Result<Vec<InventoryResource>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let query = Query::maybe(request.query.as_deref(), &RESOURCES)?;
            let reaped = reaped_targets(&self.services, &project).await?;
            let mut resources = Vec::new();
            for record in visible_stacks(&self.services, principal, &project, &query, "stack").await? {
                let stack = &record.doc.label;
                let mut rows = self.services.reader.rows(&record.id).await?;
                rows.retain(|row| {
                    row.is_live() && !reaped.hides(row) && query.passes(&SearchableRow { stack, row })
                });
                rows.sort_by(|left, right| {
                    (&left.label, &left.type_name).cmp(&(&right.label, &right.type_name))
                });
                resources.extend(self.managed_resources(principal, &project, &record, &rows).await?);
            }
            if authorise::may(principal, &stack_request("stacks:ListStacks", &project, "*")) {
                let found = self.unmanaged(principal, &project, &query).await?;
                resources.extend(found.into_iter().map(|doc| InventoryResource::found(&project, doc)));
            }
            Ok(resources)
        })
    }

    /// Describes some rows of a stack. Live values need the permission to plan it, as in a drift report.
    async fn managed_resources(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: &StackRecord,
        rows: &[Row],
    ) -> Result<Vec<InventoryResource>, ControlError> {
        let label = &stack.doc.label;
        let mut resources: Vec<InventoryResource> =
            rows.iter().map(|row| InventoryResource::managed(label, row)).collect();
        if rows.is_empty() || !authorise::may(principal, &stack_request(PLAN, project, label)) {
            return Ok(resources);
        }
        let known = KnownDrift::load(&*self.services.reader, &stack.id).await?;
        for (resource, row) in resources.iter_mut().zip(rows) {
            let observed = row.current.as_ref().and_then(|object| object.observed.as_ref());
            resource.read_at = observed.map(|(_, at)| *at).max(known.gone_since(row));
            resource.drift = synced_drift(&self.services, row, &known);
        }
        let shown = resources.iter_mut().filter_map(|resource| resource.drift.as_mut()).collect();
        self.pipeline
            .observer
            .conceal_pasted(principal, project, &stack.id, shown, SecretSources::State)
            .await?;
        Ok(resources)
    }

    /// One of the [resources](Self::resources), by its id.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `RESOURCE_NOT_FOUND`, also for one that the principal may not see.
    pub fn resource<'a>(
        &'a self,
        principal: &'a Principal,
        project_id: Option<ProjectId>,
        id: &'a str,
    ) -> BoxFuture<'a, Result<InventoryResource, ControlError>> {
        Box::pin(async move {
            let all = self.resources(principal, &InventoryQuery { project_id, query: None }).await?;
            all.into_iter()
                .find(|listed| listed.resource.id == id)
                .ok_or_else(|| ControlError::not_found("Resource", id))
        })
    }

    /// The labels of the targets that the caller may not list, or that only other environments use.
    async fn unlisted_targets(
        &self,
        principal: &Principal,
        project: &ProjectId,
    ) -> Result<BTreeSet<String>, ControlError> {
        let mut unlisted = self.pipeline.authoriser.unlisted_targets(principal, project).await?;
        unlisted.extend(targets_of_others(&*self.services.reader, principal, project).await?);
        Ok(unlisted)
    }

    /// The discovered objects that match a query and are still unmanaged.
    pub(super) async fn unmanaged(
        &self,
        principal: &Principal,
        project: &ProjectId,
        query: &Query,
    ) -> Result<Vec<UnmanagedDoc>, ControlError> {
        let mut unmanaged = Vec::new();
        if !query.allows("managed", "false") || !query.allows("stack", UNMANAGED) {
            return Ok(unmanaged);
        }
        let mut scopes = Scopes::new(&self.pipeline.locator, ScopeSource::Records);
        let closed = self.unlisted_targets(principal, project).await?;
        for doc in found_docs(&self.services, project).await? {
            if !closed.contains(doc.target.as_str())
                && query.passes(&doc)
                && doc.is_unmanaged(project, &mut scopes).await?
            {
                unmanaged.push(doc);
            }
        }
        Ok(unmanaged)
    }

    /// The targets of a project, sorted by label. Requires permission to list stacks in general; the targets of stacks
    /// that are denied are left out.
    ///
    /// # Errors
    /// `FORBIDDEN`, `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an invalid query.
    pub fn targets<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a InventoryQuery,
    ) -> BoxFuture<'a, Result<Vec<FormaTarget>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let query = Query::maybe(request.query.as_deref(), &TARGETS)?;
            authorise::check_allowed(principal, &stack_request("stacks:ListStacks", &project, "*"))?;
            let closed = self.unlisted_targets(principal, &project).await?;
            let mut targets = Vec::new();
            for row in self.services.reader.rows(&target_stack(&project)).await? {
                let Some(object) = &row.current else { continue };
                if closed.contains(row.label.as_str()) {
                    continue;
                }
                let target = TargetView::new(&object.sent);
                let health = self.health.of_target(&row).await?;
                targets.push(FormaTarget {
                    label: row.label.to_string(),
                    namespace: target.namespace().unwrap_or_default().to_owned(),
                    config: target.config().unwrap_or_default().masked(),
                    discoverable: target.is_discoverable(),
                    reaping: target
                        .reaping()
                        .map(|reaping| reaping.masked())
                        .filter(|reaping| !reaping.is_null()),
                    health: health.state.name().to_owned(),
                    last_seen_at: health.last_seen_at.map(Into::into),
                    first_unreachable_at: health.unreachable_since.map(Into::into),
                });
            }
            targets.retain(|target| query.passes(&SearchableTarget(target)));
            targets.sort_by(|left, right| left.label.cmp(&right.label));
            Ok(targets)
        })
    }

    /// The policies of a project's stacks that the principal may see: first the shared ones, sorted by label, then
    /// the inline ones, sorted by stack.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an invalid query.
    pub fn policies<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a InventoryQuery,
    ) -> BoxFuture<'a, Result<Vec<FormaPolicy>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, request.project_id.as_ref())?;
            let query = Query::maybe(request.query.as_deref(), &POLICIES)?;
            // Do not filter the stacks: a policy selected by one stack is shown with all the stacks that use it.
            let stacks =
                visible_stacks(&self.services, principal, &project, &Query::default(), "stack").await?;
            // A policy that no visible stack uses is shown only to callers who list all stacks.
            let mut named = named_policies(&self.services, &project).await?;
            if principal.via.selection.is_some()
                || !authorise::may(principal, &stack_request("stacks:ListStacks", &project, "*"))
            {
                let has = |label: &str| {
                    stacks.iter().any(|stack| {
                        stack.doc.policies.iter().any(|policy| label_of(policy).as_deref() == Some(label))
                    })
                };
                named.retain(|label, _| has(label));
            }
            let mut policies = policies_of(&stacks, named);
            policies.retain(|policy| query.passes(&SearchablePolicy(policy)));
            Ok(policies)
        })
    }
}

/// The shared policies, used or not, followed by the stacks' inline policies.
fn policies_of(stacks: &[StackRecord], named: BTreeMap<String, Json>) -> Vec<FormaPolicy> {
    let policy = |(label, config): (String, Json)| {
        let type_name = PolicyView(&config).type_name().map(str::to_owned);
        let policy =
            FormaPolicy { label: Some(label.clone()), type_name, config, attached_stacks: Vec::new() };
        (label, policy)
    };
    let mut shared: BTreeMap<String, FormaPolicy> = named.into_iter().map(policy).collect();
    let mut own = Vec::new();
    for stack in stacks {
        let label = &stack.doc.label;
        for policy in &stack.doc.policies {
            if let Some(name) = label_of(policy)
                && policy["$ref"].is_string()
            {
                let known = shared.entry(name.clone()).or_insert_with(|| FormaPolicy {
                    label: Some(name),
                    type_name: None,
                    config: Json::Null,
                    attached_stacks: Vec::new(),
                });
                known.attached_stacks.push(label.clone());
            } else {
                own.push(FormaPolicy {
                    label: label_of(policy),
                    type_name: PolicyView(policy).type_name().map(str::to_owned),
                    config: policy.clone(),
                    attached_stacks: vec![label.clone()],
                });
            }
        }
    }
    shared.into_values().chain(own).collect()
}

fn group_of(row: &Row) -> Option<String> {
    formwork_forma_model::Annotations::of_row(row).group.as_deref().map(str::to_owned)
}
