//! Views of a project for the console. They come from the store alone: no provider is called.

mod graph;
mod resources;
mod stacks;

pub use graph::{GraphQuery, StateGraph, StateNode};
pub use resources::ResourceFilter;
pub use stacks::{StackFilter, StackStatus};

use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{FORMATION_SRN_TYPE, LIST, PLAN, stack_request};
use formwork_commands::operations::Operations;
use formwork_commands::records::formations::live_names;
use formwork_commands::records::stacks::visible_stacks;
use formwork_core_model::{ProjectId, Row, StackId, TypeName};
use formwork_deploy::observe::drift::known_drift::KnownDrift;
use formwork_deploy::pipeline::Pipeline;
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_services::services::Services;
use formwork_store_core::{KeyRange, STACK_LABEL_KEY, STACK_TYPE, UseFilter};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A stack or a formation whose state the caller may read.
#[derive(Clone, Debug)]
pub struct VisibleStack {
    /// Its id.
    pub id: StackId,
    /// Its name.
    pub name: String,
    /// Whether it is a formation.
    pub is_formation: bool,
    /// Whether the caller may plan it, and so see its drift.
    pub may_plan: bool,
}

impl VisibleStack {
    /// Whether this is its name or, for a formation, its id.
    fn is_called(&self, name: &str) -> bool {
        self.name == name || self.is_formation && self.id.as_str() == name
    }
}

/// The values that a caller can filter lists by.
#[derive(Clone, Debug)]
pub struct StackNames {
    /// The stacks and formations, by name.
    pub stacks: Vec<VisibleStack>,
    /// The types of their resources.
    pub types: BTreeSet<TypeName>,
}

/// Summarises the stacks, the resources and the references of a project.
pub struct Overview {
    services: Arc<Services>,
    operations: Arc<Operations>,
    pipeline: Arc<Pipeline>,
}

impl Overview {
    pub(crate) fn new(
        services: &Arc<Services>,
        operations: &Arc<Operations>,
        pipeline: &Arc<Pipeline>,
    ) -> Self {
        Self { services: services.clone(), operations: operations.clone(), pipeline: pipeline.clone() }
    }

    /// The stacks and formations that the principal may see, by name, and the types of their resources. No row is read.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`.
    pub fn names<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<StackNames, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let stacks = self.visible(principal, &project, None).await?;
            let filter = UseFilter::Stacks(stacks.iter().map(|stack| stack.id.clone()).collect());
            let mut uses = self.services.reader.target_uses(&project, filter).await?;
            uses.retain(|used| !used.is_unknown());
            Ok(StackNames { stacks, types: uses.into_iter().map(|used| used.at.type_name).collect() })
        })
    }

    /// The stacks and formations that the caller may read, or only those that are `called` so, by name. A stack comes before a
    /// formation of the same name.
    async fn visible(
        &self,
        principal: &Principal,
        project: &ProjectId,
        called: Option<&str>,
    ) -> Result<Vec<VisibleStack>, ControlError> {
        let mut labels = KeyRange::all(project, STACK_TYPE, STACK_LABEL_KEY);
        if let Some(name) = called {
            labels = KeyRange { from: name.to_owned(), limit: 1, ..labels };
        }
        let mut all = Vec::new();
        for (name, id) in self.services.reader.key_range(labels).await? {
            let may = |action| authorise::may(principal, &stack_request(action, project, &name));
            if may(LIST) {
                all.push(VisibleStack { id: id.into(), is_formation: false, may_plan: may(PLAN), name });
            }
        }
        // Only the records show the environment that a command line has selected.
        if principal.via.selection.is_some() {
            let selected =
                visible_stacks(&self.services, principal, project, &Query::default(), "stack").await?;
            let selected: BTreeSet<StackId> = selected.into_iter().map(|record| record.id).collect();
            all.retain(|stack| selected.contains(&stack.id));
        }
        for (name, id) in self.services.reader.key_range(live_names(project)).await? {
            let srn = Srn::new(project, FORMATION_SRN_TYPE, &id);
            let may = |action| authorise::may(principal, &AccessRequest::new(action, project, srn.clone()));
            if may("formations:GetFormation") {
                let may_plan = may("formations:PlanFormation");
                all.push(VisibleStack { id: id.into(), name, is_formation: true, may_plan });
            }
        }
        all.retain(|stack| called.is_none_or(|name| stack.is_called(name)));
        all.sort_by(|left, right| left.name.cmp(&right.name));
        Ok(all)
    }

    /// The live rows of a stack, sorted by label and type.
    async fn live_rows(&self, stack: &VisibleStack) -> Result<Vec<Row>, ControlError> {
        let mut rows = self.services.reader.rows(&stack.id).await?;
        rows.retain(Row::is_live);
        rows.sort_unstable_by(|a, b| (&a.label, &a.type_name, &a.id).cmp(&(&b.label, &b.type_name, &b.id)));
        Ok(rows)
    }

    /// The findings of a stack's syncs; `None` unless the caller may plan it.
    async fn known_drift(&self, stack: &VisibleStack) -> Result<Option<KnownDrift>, ControlError> {
        if !stack.may_plan {
            return Ok(None);
        }
        Ok(Some(KnownDrift::load(&*self.services.reader, &stack.id).await?))
    }
}
