//! Views of a project for the console. They come from the store alone: no provider is called.

mod graph;
mod resources;

pub use graph::{GraphQuery, StateGraph, StateNode};
pub use resources::ResourceFilter;

use formwork_access::authorise;
use formwork_access::operations::follows;
use formwork_access::stacks::{PLAN, stack_request};
use formwork_commands::forma::FormaStacks;
use formwork_commands::forma::stacks::{StackRecord, expiry};
use formwork_commands::formation::live_formations;
use formwork_commands::operations::{CommandView, Operations};
use formwork_core_model::{ProjectId, Row, StackId, Timestamp, TypeName};
use formwork_deploy::approval::Requirements;
use formwork_deploy::observe::drift::known_drift::KnownDrift;
use formwork_deploy::pipeline::Pipeline;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_services::services::Services;
use formwork_services::types::catalog::TypeCatalog;
use formwork_store_core::{HistoryKey, Reader};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many of a stack's operations are searched for one that the caller may follow.
const MAX_SEARCHED: usize = 100;

/// A stack or a formation, as one caller sees it.
#[derive(Clone, Debug)]
pub struct StackSummary {
    /// Its name.
    pub name: String,
    /// Its id, if it is a formation.
    pub formation: Option<StackId>,
    /// Its description.
    pub description: Option<String>,
    /// How many resources it has.
    pub resources: usize,
    /// The types of its resources.
    pub types: BTreeSet<TypeName>,
    /// How many of its resources had drifted at their last sync; `None` unless the caller may plan it.
    pub drifted: Option<usize>,
    /// When a TTL policy destroys it.
    pub expires_at: Option<Timestamp>,
    /// Whether its changes need an approved review.
    pub requires_approval: bool,
    /// Its latest operation that the caller may follow.
    pub last_operation: Option<CommandView>,
}

/// A stack or a formation whose state the caller may read.
struct VisibleStack {
    id: StackId,
    name: String,
    /// `None` for a formation.
    record: Option<StackRecord>,
    may_plan: bool,
}

impl VisibleStack {
    /// Whether this is its name or, for a formation, its id.
    fn is_called(&self, name: &str) -> bool {
        self.name == name || self.record.is_none() && self.id.as_str() == name
    }
}

/// Summarises the stacks, the resources and the references of a project.
pub struct Overview {
    reader: Arc<dyn Reader>,
    stacks: Arc<FormaStacks>,
    operations: Arc<Operations>,
    pipeline: Arc<Pipeline>,
    catalog: Arc<TypeCatalog>,
}

impl Overview {
    pub(crate) fn new(
        services: &Services,
        stacks: &Arc<FormaStacks>,
        operations: &Arc<Operations>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self {
            reader: services.reader.clone(),
            stacks: stacks.clone(),
            operations: operations.clone(),
            pipeline: pipeline.clone(),
            catalog: services.catalog.clone(),
        }
    }

    /// The stacks and formations that the principal may see, by name.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`.
    pub fn stacks<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<Vec<StackSummary>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let required = Requirements::load(&*self.reader, &project).await?;
            let named = self.stacks.policies_in(&project).await?;
            let mut summaries = Vec::new();
            for stack in self.visible(principal, &project).await? {
                let rows = self.live_rows(&stack).await?;
                let known = KnownDrift::load(&*self.reader, &stack.id).await?;
                let drifted =
                    || rows.iter().filter_map(|row| self.pipeline.drift.stored_drift(row, &known)).count();
                let expiry = stack
                    .record
                    .as_ref()
                    .filter(|record| !record.doc.policies_paused)
                    .and_then(|record| expiry::end(&named.acting_on(&record.doc), record.created_at));
                summaries.push(StackSummary {
                    last_operation: self.last_operation(principal, &project, &stack).await?,
                    resources: rows.len(),
                    types: rows.iter().map(|row| row.type_name.clone()).collect(),
                    drifted: stack.may_plan.then(drifted),
                    expires_at: expiry.map(|expiry| expiry.at),
                    requires_approval: required.stacks.contains_key(&stack.name),
                    formation: stack.record.is_none().then_some(stack.id),
                    description: stack.record.and_then(|record| record.doc.description),
                    name: stack.name,
                });
            }
            Ok(summaries)
        })
    }

    /// The stacks and formations that the caller may read, by name. A stack comes before a formation of the same name.
    async fn visible(
        &self,
        principal: &Principal,
        project: &ProjectId,
    ) -> Result<Vec<VisibleStack>, ControlError> {
        let mut all = Vec::new();
        for record in self.stacks.visible_stacks(principal, project, &Query::default(), "stack").await? {
            let id = record.id.clone();
            let name = record.doc.label.clone();
            let may_plan = authorise::may(principal, &stack_request(PLAN, project, &name));
            all.push(VisibleStack { id, name, record: Some(record), may_plan });
        }
        for record in live_formations(&*self.reader, project).await? {
            if authorise::may(principal, &record.access_request("formations:GetFormation")) {
                let may_plan = authorise::may(principal, &record.access_request("formations:PlanFormation"));
                all.push(VisibleStack { id: record.id, name: record.doc.name, record: None, may_plan });
            }
        }
        all.sort_by(|left, right| left.name.cmp(&right.name));
        Ok(all)
    }

    /// The live rows of a stack, sorted by label and type.
    async fn live_rows(&self, stack: &VisibleStack) -> Result<Vec<Row>, ControlError> {
        let mut rows = self.reader.rows(&stack.id).await?;
        rows.retain(Row::is_live);
        rows.sort_unstable_by(|a, b| (&a.label, &a.type_name, &a.id).cmp(&(&b.label, &b.type_name, &b.id)));
        Ok(rows)
    }

    /// The findings of a stack's syncs; `None` unless the caller may plan it.
    async fn known_drift(&self, stack: &VisibleStack) -> Result<Option<KnownDrift>, ControlError> {
        if !stack.may_plan {
            return Ok(None);
        }
        Ok(Some(KnownDrift::load(&*self.reader, &stack.id).await?))
    }

    /// The latest operation on a stack that the caller may follow.
    async fn last_operation(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: &VisibleStack,
    ) -> Result<Option<CommandView>, ControlError> {
        let key = HistoryKey::of_stack(project, &stack.name);
        // The latest one is nearly always the answer.
        for limit in [1, MAX_SEARCHED] {
            let entries = self.reader.history(&key, None, limit).await?;
            let mut records = entries.into_iter().filter_map(|entry| entry.operation.ok());
            if let Some(record) =
                records.find(|record| record.stacks.contains(&stack.id) && follows(principal, record))
            {
                return Ok(self.operations.listed(vec![record], 1).await?.commands.pop());
            }
        }
        Ok(None)
    }
}
