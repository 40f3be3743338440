//! Fails `drift`, `sync` and `destroy` in a state that has never seen their project, where they would succeed without doing
//! anything. The state is outside the checkout, so a CI job easily has an empty one.

use super::answer::given_query;
use super::applied_outputs;
use crate::context::context;
use crate::error::CommandError;
use crate::session::Session;
use formwork_api::view::decode;
use formwork_api::{CommandStatuses, HttpMethod};
use formwork_client::project::Project;
use formwork_client::project::id::Source;
use formwork_client::session::destination::Destination;
use formwork_client::session::stores;
use formwork_forma::Forma;
use std::collections::BTreeSet;

/// The labels that the stacks of a forma have or had.
pub(super) fn stacks_of(forma: &Forma) -> BTreeSet<&str> {
    let declared =
        forma.stacks.iter().flat_map(|stack| [Some(&*stack.label), stack.alias.as_deref()]).flatten();
    declared.chain(forma.resources.iter().map(|resource| &*resource.stack)).collect()
}

/// Checks that the state has or had a stack of the command's project. `labels` are those of its source, if it has one.
pub(super) async fn check(
    session: &Session,
    labels: &BTreeSet<&str>,
    tenant: Option<&str>,
) -> Result<(), CommandError> {
    let context = context();
    let id = context.project()?.map(Project::id);
    if labels.is_empty() && id.is_none() && Source::of_working_directory()?.file.is_none() {
        return Ok(());
    }
    for stack in applied_outputs::of_all(session, tenant).await {
        let is_own = stack.source_project.as_deref().map_or(labels.is_empty(), |owner| Some(owner) == id);
        if is_own || labels.contains(stack.stack.as_str()) {
            return Ok(());
        }
    }
    // Ask the history of all environments: first for the project, and then for each stack.
    let client = session.client().clone().with_environment(&[]);
    let whole = (id.is_some() || labels.is_empty()).then_some(None);
    for stack in whole.into_iter().chain(labels.iter().copied().map(Some)).collect::<Vec<_>>() {
        let query = given_query(&[
            ("max_results", Some("1")),
            ("project_id", tenant),
            ("source_project", id),
            ("stack", stack),
        ]);
        let found = client.request(HttpMethod::Get, "/commands/status", &query, None).await?;
        if !decode::<CommandStatuses>(&found.body.unwrap_or_default())?.commands.is_empty() {
            return Ok(());
        }
    }
    let state = match session.address() {
        Some(address) => format!("`{address}`"),
        None => stores::place(&Destination::from_context(&context)?.settings()?.database),
    };
    Err(CommandError::Unavailable(format!(
        "the state in {state} has never seen this project. Use the state that it was applied with, or apply it first"
    )))
}
