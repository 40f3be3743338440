//! `rollback`: plans and applies a stack's return to an earlier state.

use super::work::{PlanWorkflow, StateEdit};
use crate::args::Rollback;
use crate::commands::command_status::{fetch, single_command};
use crate::commands::environment_stacks::selected_stacks;
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use formwork_api::{FormaCommand, FormaCommandKind};
use formwork_client::forma::request;
use formwork_client::project::Project;
use formwork_core_model::TARGET_STACK;
use std::sync::Arc;

pub(crate) async fn rollback(session: &Session, arguments: &Rollback) -> Result<Exit, CommandError> {
    let Rollback { approval, scope, .. } = arguments;
    let mut body = formwork_api::Rollback::default();
    // `--force` without labels allows overwriting the drift of every resource.
    let forces_all = arguments.force.as_ref().is_some_and(Vec::is_empty);
    body.stack = match &arguments.stack {
        Some(stack) => stack.clone(),
        None => stack_of(session, arguments).await?,
    };
    let keeps_by_default = context().project()?.is_some_and(Project::keeps_drift);
    body.keep_drift = arguments.keeps_drift().unwrap_or(keeps_by_default);
    body.to.clone_from(&arguments.to);
    body.force = forces_all;
    body.force_resources = arguments.force.clone().unwrap_or_default();
    body.project_id = scope.project_id.clone();
    body.exclude = arguments.exclude.clone();
    body.on_dependents = Some(arguments.on_dependents.into());
    let mut work = PlanWorkflow::for_state_edit("rollback", StateEdit::RollBack(body), approval, scope)?;
    work.options.decisions = &arguments.decisions;
    let request = FormaCommand { force: forces_all, ..request(FormaCommandKind::Apply, None) };
    Ok(work.run(session, request, Arc::default()).await?.changes_as_done())
}

/// The only stack of the operation to return to or, if that has several, the only one of them in the selected environment.
async fn stack_of(session: &Session, arguments: &Rollback) -> Result<String, CommandError> {
    let mut stacks = single_command(&fetch(session, &arguments.to).await?)?.stacks;
    stacks.retain(|stack| stack != TARGET_STACK);
    if stacks.len() > 1 {
        let selected = selected_stacks(session, arguments.scope.project_id.as_deref()).await;
        if stacks.iter().any(|stack| selected.contains(stack)) {
            stacks.retain(|stack| selected.contains(stack));
        }
    }
    match stacks.as_slice() {
        [stack] => Ok(stack.clone()),
        [] => Err(CommandError::Argument(
            "that operation has changed no stack; `formwork history` lists the others".to_owned(),
        )),
        _ => Err(CommandError::Argument(format!(
            "that operation has changed the stacks `{}`; choose one with `--stack NAME`",
            stacks.join("`, `")
        ))),
    }
}
