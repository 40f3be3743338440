//! Reads and prints the stacks' outputs at the end of an apply.
//!
//! They are read as `output` reads them, so the caller sees only those that it may, and no secret. The apply has
//! succeeded, so nothing is said about outputs that cannot be read.

use super::output::unavailable;
use crate::commands::answer::{get_as, project_query};
use crate::session::Session;
use crate::ui::{self, say};
use formwork_api::view::{FormaResult, FormationOutputs};
use formwork_api::{Client, FormaCommand, StackOutputs};
use formwork_diagnostics::clean;
use serde_json::Value;
use std::collections::BTreeSet;

/// The stacks whose outputs follow the apply of a request: those that its forma names, or else those of its plan.
pub(super) fn stacks_of(request: &FormaCommand, planned: &FormaResult) -> BTreeSet<String> {
    let Some(forma) = &request.forma else {
        let changes = planned.plan.changes.iter().filter_map(|change| change.stack.clone());
        return changes
            .chain(planned.plan.settings.iter().filter_map(|setting| setting.stack.clone()))
            .collect();
    };
    // A forma without any outputs needs no request for them.
    let has_outputs = |owner: &Value| owner["Outputs"].as_object().is_some_and(|outputs| !outputs.is_empty());
    let declared = || forma["Stacks"].as_array().into_iter().flatten();
    let parts = forma["Parts"].as_array().into_iter().flatten();
    if !declared().chain(parts).chain([forma]).any(has_outputs) {
        return BTreeSet::new();
    }
    let known = forma["KnownStacks"].as_array().into_iter().flatten();
    declared()
        .map(|stack| &stack["Label"])
        .chain(known)
        .filter_map(Value::as_str)
        .map(str::to_owned)
        .collect()
}

/// Reads the outputs of the named stacks.
pub(super) async fn of_stacks(
    session: &Session,
    project: Option<&str>,
    names: &BTreeSet<String>,
) -> Vec<StackOutputs> {
    if names.is_empty() {
        return Vec::new();
    }
    let mut stacks = of_all(session, project).await;
    stacks.retain(|stack| names.contains(&stack.stack));
    stacks
}

/// Reads the outputs of all stacks that the caller may list.
pub(super) async fn of_all(session: &Session, project: Option<&str>) -> Vec<StackOutputs> {
    let query = project_query(project);
    get_as(session, "/outputs", &query).await.unwrap_or_default()
}

/// Reads the outputs of the formation with this id.
pub(super) async fn of_formation(session: &Session, id: &str) -> Vec<StackOutputs> {
    let formation: Option<FormationOutputs> =
        get_as(session, &format!("/formations/{}", Client::segment(id)), &[]).await.ok();
    formation.into_iter().map(super::output::of_formation).collect()
}

/// Prints the outputs on stderr, unless the output is for a machine, and warns of each that has no value.
pub(super) fn print(stacks: &[StackOutputs], is_machine: bool) {
    for stack in stacks {
        if !is_machine {
            ui::write(format_args!("{}", ui::outputs::render_applied(stack)));
        }
        for name in &stack.unavailable {
            say(format_args!("warning: {} (stack `{}`)", unavailable(name), clean(&stack.stack)));
        }
    }
}
