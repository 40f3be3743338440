//! `output`: prints the outputs of a stack or a formation, which are the named values that it publishes.

use crate::args::ShowOutput;
use crate::commands::answer::{
    get, get_as, is_forbidden, print_output, project_query, read_all, request_error,
};
use crate::commands::environment_stacks;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{json, notice, outputs, say, text};
use formwork_api::StackOutputs;
use formwork_api::view::{FormationOutputs, decode};
use formwork_client::project::id::Source;
use formwork_diagnostics::clean;
use serde_json::Value;
use std::io::IsTerminal as _;
use std::sync::Arc;

const PERMISSION: &str = "reading a stack's outputs needs the permission `stacks:ListStacks`";

pub(crate) async fn output(session: &Session, arguments: &ShowOutput) -> Result<Exit, CommandError> {
    let project = project_query(arguments.scope.project_id.as_deref());
    let mut stacks: Vec<StackOutputs> = get_as(session, "/outputs", &project).await?;
    let current_project =
        if arguments.stack.is_none() { Source::of_working_directory()?.project } else { None };
    // Inside a project, other projects' stacks are considered only with `--stack`.
    stacks.retain(|stack| {
        current_project.is_none() || stack.source_project.is_none() || stack.source_project == current_project
    });
    if arguments.stack.is_none()
        && let Some(own) = crate::context::context().environment()
    {
        stacks.retain(|stack| stack.source_environment.as_deref().is_none_or(|name| name == own));
    }
    // Formations are searched only if no forma's stack matches.
    let chosen = match choose(stacks, arguments)? {
        Some(chosen) => Some(chosen),
        None => choose(formations(session, arguments.scope.project_id.as_deref()).await?, arguments)?,
    };
    let mut chosen = match (chosen, &arguments.stack) {
        (None, Some(stack)) => {
            crate::commands::stacks::note_unknown(session, stack, arguments.scope.project_id.as_deref())
                .await;
            return Err(CommandError::Unavailable(format!(
                "there is no stack or formation `{}`",
                clean(stack)
            )));
        }
        (chosen, _) => chosen.unwrap_or_default(),
    };
    if let Some(other) = environment_stacks::other_environment(&chosen) {
        notice::warn(&format!("the stack `{}` belongs to the environment `{other}`", chosen.stack));
    }
    if arguments.reveal {
        reveal(session, &project, &mut chosen, arguments.name.as_ref()).await?;
    }
    // A server leaves out the stacks that the caller may not list.
    let may_be_hidden = chosen.stack.is_empty() && !session.is_embedded();
    let Some(name) = &arguments.name else { return print_all(&chosen, arguments, may_be_hidden) };
    if may_be_hidden {
        return Err(CommandError::Unavailable(format!(
            "{} that you may see; {PERMISSION}",
            unknown(name, &chosen)
        )));
    }
    if chosen.secret.contains(name) {
        return Err(CommandError::Unavailable(format!(
            "the output `{}` is secret: pass `--reveal` to print it",
            clean(name)
        )));
    }
    let Some(value) = chosen.outputs.get(name) else {
        let why = if chosen.unavailable.contains(name) { unavailable(name) } else { unknown(name, &chosen) };
        return Err(CommandError::Unavailable(why));
    };
    print_output(&arguments.scope.output, value, || match value {
        // Scripts get the exact value. A terminal gets it without control sequences.
        Value::String(value) if std::io::stdout().is_terminal() => {
            json::print_text(&(text::lines(value) + "\n"))
        }
        Value::String(value) => json::print_text(&format!("{value}\n")),
        other => json::print(other),
    })?;
    Ok(Exit::Done)
}

/// Fetches the value of one secret output, or of all.
async fn reveal(
    session: &Session,
    project: &[(&str, &str)],
    stack: &mut StackOutputs,
    only: Option<&String>,
) -> Result<(), CommandError> {
    for name in std::mem::take(&mut stack.secret).iter().filter(|name| only.is_none_or(|only| only == *name))
    {
        let query = [project, &[("stack", stack.stack.as_str()), ("name", name)]].concat();
        let answer = get(session, "/outputs/secret", &query).await?;
        stack.outputs.extend(decode::<StackOutputs>(&answer)?.outputs);
    }
    Ok(())
}

/// Prints all outputs of a stack. `may_be_hidden` says that the server may have withheld stacks from the caller.
fn print_all(
    stack: &StackOutputs,
    arguments: &ShowOutput,
    may_be_hidden: bool,
) -> Result<Exit, CommandError> {
    for name in &stack.unavailable {
        say(format_args!("warning: {}", unavailable(name)));
    }
    print_output(&arguments.scope.output, &Value::Object(stack.outputs.clone()), || {
        if names(stack).next().is_none() {
            say(format_args!("{}", no_outputs(may_be_hidden)));
        }
        json::print_text(&outputs::render(stack))
    })?;
    Ok(Exit::Done)
}

fn no_outputs(may_be_hidden: bool) -> String {
    let advice = "declare them in `outputs { }` and apply";
    if may_be_hidden {
        format!("no outputs that you may see; {PERMISSION}. If there are none yet, {advice}")
    } else {
        format!("no outputs; {advice}")
    }
}

/// The names of all outputs, with a value or without.
fn names(stack: &StackOutputs) -> impl Iterator<Item = &String> {
    stack.outputs.keys().chain(&stack.secret).chain(&stack.unavailable)
}

/// The message for an output that is declared but has no value.
pub(super) fn unavailable(name: &str) -> String {
    format!(
        "the output `{}` has no value: it refers to something that does not exist, or an operation in it fails. If an \
         apply has failed, a new output or its resource may be missing until you apply again. If it refers to a secret, add `.opaque` to the reference",
        clean(name)
    )
}

/// The message for an output that does not exist, with the names of those that do.
fn unknown(name: &str, stack: &StackOutputs) -> String {
    let known: Vec<&str> = stack.outputs.keys().chain(&stack.secret).map(String::as_str).collect();
    let known =
        if known.is_empty() { String::new() } else { format!("; the outputs are `{}`", known.join("`, `")) };
    clean(&format!("there is no output `{name}`{known}"))
}

/// Chooses the named stack, or else the only one with the requested output, or else the only one with any outputs.
fn choose(
    mut stacks: Vec<StackOutputs>,
    arguments: &ShowOutput,
) -> Result<Option<StackOutputs>, CommandError> {
    if let Some(name) = &arguments.stack {
        return Ok(stacks.into_iter().find(|stack| stack.stack == *name));
    }
    stacks.retain(|stack| names(stack).next().is_some());
    if let Some(name) = &arguments.name {
        let has_output = |stack: &StackOutputs| names(stack).any(|known| known == name);
        if stacks.iter().any(has_output) {
            stacks.retain(has_output);
        }
    }
    if stacks.len() > 1 {
        let names: Vec<&str> = stacks.iter().map(|stack| stack.stack.as_str()).collect();
        let message =
            format!("several stacks have outputs: `{}`. Choose one with `--stack`", names.join("`, `"));
        return Err(CommandError::Argument(clean(&message)));
    }
    Ok(stacks.pop())
}

/// The outputs of a formation, in the form of a stack's.
pub(super) fn of_formation(formation: FormationOutputs) -> StackOutputs {
    StackOutputs {
        stack: formation.name,
        outputs: formation.outputs.unwrap_or_default(),
        ..Default::default()
    }
}

/// The outputs of the project's formations.
async fn formations(session: &Session, project: Option<&str>) -> Result<Vec<StackOutputs>, CommandError> {
    let project = crate::commands::stacks::named_tenant(session, project).await?;
    let client = session.client().clone().with_timeout(None);
    match read_all(&client, "/formations", &project_query(project.as_deref())).await {
        Ok(all) => Ok(all.into_iter().map(of_formation).collect()),
        // The caller may have permission to list stacks but not formations.
        Err(error) if is_forbidden(&error) => Ok(Vec::new()),
        Err(error) => Err(request_error(error, &Arc::default())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_outputs_are_explained_by_each_possible_cause() {
        assert!(no_outputs(true).contains("`stacks:ListStacks`"));
        assert_eq!(no_outputs(false), "no outputs; declare them in `outputs { }` and apply");
        assert!(unavailable("path").contains("If an apply has failed"));
    }
}
