//! The lookups that a stack keeps from the forma that it was applied from.

use super::stacks::stacks_with;
use formwork_access::authorise;
use formwork_access::stacks::{DESTROY, PLAN, stack_request};
use formwork_core_model::{Json, ProjectId};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_forma_model::{Forma, Lookup};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::StackFacet;

/// The most bytes of lookups that the record of a stack keeps. Every list of stacks reads them.
const MAX_KEPT_BYTES: usize = 256 << 10;

/// The lookups of a stack's file as its record keeps them. Values that do not fit are left out.
pub(crate) fn kept(forma: &Forma, stack: &str) -> Vec<Lookup> {
    let mut room = MAX_KEPT_BYTES;
    let mut kept = Vec::new();
    for lookup in forma.lookups_of(stack) {
        let whole = Lookup { references: Vec::new(), ..lookup.clone() };
        let question = Lookup { values: Json::Null, ..whole.clone() };
        if let Some(fitting) = [whole, question].into_iter().find(|candidate| candidate.size() <= room) {
            room -= fitting.size();
            kept.push(fitting);
        }
    }
    kept
}

/// The records of a lookup in the stacks on which the caller has an action.
async fn records_of(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    asked: &Lookup,
    action: &str,
) -> Result<Vec<(String, Lookup)>, ControlError> {
    let mut found = Vec::new();
    for stack in stacks_with(&*services.reader, project, StackFacet::LooksUp(&asked.name)).await? {
        let label = stack.doc.label;
        if authorise::may(caller, &stack_request(action, project, &label)) {
            let same = stack.doc.lookups.into_iter().filter(|lookup| lookup.asks_as(asked));
            found.extend(same.map(|lookup| (label.clone(), lookup)));
        }
    }
    Ok(found)
}

/// Whether a stack that the caller may plan was applied with this lookup.
pub(crate) async fn was_applied(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    asked: &Lookup,
) -> Result<bool, ControlError> {
    Ok(!records_of(services, caller, project, asked, PLAN).await?.is_empty())
}

/// The answers to a lookup that the stacks which the caller may destroy were last applied with.
pub async fn recorded_answers(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    asked: &Lookup,
) -> Result<Vec<(String, Lookup)>, ControlError> {
    let mut found = records_of(services, caller, project, asked, DESTROY).await?;
    found.retain(|(_, lookup)| lookup.values.is_object());
    Ok(found)
}

/// Replaces the capabilities among the lookups that a stack keeps with those of a patch, which expands whole sources too.
pub(crate) fn keep_capabilities(forma: &Forma, stack: &str, recorded: &mut Vec<Lookup>) {
    for lookup in kept(forma, stack).into_iter().filter(Lookup::is_of_capabilities) {
        recorded.retain(|earlier| !earlier.asks_as(&lookup));
        recorded.push(lookup);
    }
}
