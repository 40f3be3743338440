//! The stacks and formations that syncs and drift reports cover.

use crate::access::stacks::{PLAN, stack_request};
use crate::deploy::Effect;
use crate::forma::FormaStacks;
use crate::formation::{FORMATION, FormationRecord, live_link};
use crate::query::Query;
use crate::services::Services;
use crate::{ControlError, Principal, access};
use formwork_core_model::{ProjectId, StackId};
use formwork_forma_model::is_forma_stack;
use formwork_store_core::{ListQuery, Reader};
use std::sync::Arc;

/// The id and name of a stack or formation whose objects are to be read.
pub(crate) struct StackRef {
    pub(crate) id: StackId,
    pub(crate) name: String,
}

impl StackRef {
    /// The effect of reading its objects.
    pub(crate) fn effect(&self) -> Effect {
        if is_forma_stack(&self.id) {
            Effect::Stack(self.name.clone())
        } else {
            Effect::Formation(Some(self.id.clone()))
        }
    }
}

/// Lists the stacks of both front ends that syncs and drift reports cover.
pub(crate) struct WatchedStacks {
    stacks: Arc<FormaStacks>,
    reader: Arc<dyn Reader>,
}

impl WatchedStacks {
    pub(crate) fn new(services: &Services, stacks: &Arc<FormaStacks>) -> Self {
        Self { stacks: stacks.clone(), reader: services.reader.clone() }
    }

    /// The forma stacks and formations of a project that the principal may plan.
    pub(crate) async fn looked_at(
        &self,
        p: &Principal,
        project: &ProjectId,
        query: &Query,
    ) -> Result<Vec<StackRef>, ControlError> {
        let mut found = Vec::new();
        for stack in self.stacks.stack_records(project, query, "stack").await? {
            if access::may(p, &stack_request(PLAN, project, &stack.doc.label)) {
                found.push(StackRef { id: stack.id, name: stack.doc.label });
            }
        }
        let formations = ListQuery {
            type_name: FORMATION.to_owned(),
            projects: vec![project.clone()],
            linked: Some(live_link()),
            limit: usize::MAX,
            offset: 0,
        };
        for object in self.reader.objects(&formations).await?.items {
            let record = FormationRecord::from_object(object)?;
            let is_asked_for = query.allows("stack", &record.doc.name);
            if is_asked_for && access::may(p, &record.question("formations:PlanFormation")) {
                found.push(StackRef { id: record.id, name: record.doc.name });
            }
        }
        Ok(found)
    }
}
