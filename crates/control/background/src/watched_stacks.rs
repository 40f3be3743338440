//! The stacks and formations that syncs and drift reports cover.

use formwork_access::authorise;
use formwork_access::stacks::{PLAN, stack_request};
use formwork_commands::records::formations::{FormationRecord, live_formations, live_in};
use formwork_commands::records::selection::{covers_formation, covers_stack};
use formwork_commands::records::stacks::{StackRecord, readable_stacks, stack_records};
use formwork_core_model::{ProjectId, StackId};
use formwork_deploy::authorise::Effect;
use formwork_forma_model::is_forma_stack;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use formwork_services::records::damaged::reported;
use formwork_services::services::Services;

/// The id and name of a stack or formation whose objects are to be read.
pub struct StackRef {
    pub id: StackId,
    pub name: String,
}

impl StackRef {
    /// The action that must be authorised before the stack's objects are read.
    pub fn effect(&self) -> Effect {
        if is_forma_stack(&self.id) {
            Effect::Stack(self.name.clone())
        } else {
            Effect::Formation(Some(self.id.clone()))
        }
    }
}

/// The forma stacks and formations of a project that the principal may plan.
pub async fn watched_stacks(
    services: &Services,
    principal: &Principal,
    project: &ProjectId,
    query: &Query,
) -> Result<Vec<StackRef>, ControlError> {
    let stacks = stack_records(services, project, query, "stack").await?;
    let mut formations = live_formations(&*services.reader, project).await?;
    formations.retain(|formation| query.allows("stack", &formation.doc.name));
    plannable(principal, project, stacks, formations, &query.only("stack").unwrap_or_default())
}

/// The same for background work, which logs a damaged record and goes on with the others.
pub async fn readable_watched_stacks(
    services: &Services,
    principal: &Principal,
    project: &ProjectId,
) -> Result<Vec<StackRef>, ControlError> {
    let stacks = readable_stacks(services, project).await?;
    let objects = services.reader.objects(&live_in(project)).await?.items;
    let formations = objects.into_iter().map(FormationRecord::decode).filter_map(reported).collect();
    plannable(principal, project, stacks, formations, &[])
}

/// Keeps the stacks and formations that the principal may plan and that the request's selection covers.
fn plannable(
    principal: &Principal,
    project: &ProjectId,
    stacks: Vec<StackRecord>,
    formations: Vec<FormationRecord>,
    in_query: &[&str],
) -> Result<Vec<StackRef>, ControlError> {
    let mut found = Vec::new();
    for stack in stacks {
        if authorise::may(principal, &stack_request(PLAN, project, &stack.doc.label))
            && covers_stack(principal, &stack.doc, in_query)?
        {
            found.push(StackRef { id: stack.id, name: stack.doc.label });
        }
    }
    for formation in formations {
        if authorise::may(principal, &formation.access_request("formations:PlanFormation"))
            && covers_formation(principal, &formation, in_query)?
        {
            found.push(StackRef { id: formation.id, name: formation.doc.name });
        }
    }
    Ok(found)
}
