//! `command status`, `command list`, `status command` and `cancel`.

use super::answer::{exit_code, get, print_output, query_source, send_request};
use super::command_status::{decode_for_display, fetch, single_command};
use super::deploy::follow;
use crate::args::{Cancel, CommandList, CommandStatus, Commands, Consumer, Layout, RecentCommands};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::hint;
use crate::ui::prompt::is_attended;
use crate::ui::{command as shown, say};
use formwork_api::view::decode;
use formwork_api::{CancelCommands, CanceledCommands, CommandStatuses, HttpMethod};
use serde_json::Value;
use std::io::Write as _;

pub(crate) async fn run(session: &Session, command: &Commands) -> Result<Exit, CommandError> {
    match command {
        Commands::Status(arguments) => status(session, arguments).await,
        Commands::List(arguments) => list(session, &arguments.list).await,
    }
}

/// `command status`: prints one command, by default the caller's latest. With `--watch`, follows it to its end first,
/// and the exit code reflects its result.
async fn status(session: &Session, arguments: &CommandStatus) -> Result<Exit, CommandError> {
    let id = match &arguments.id {
        Some(id) => id.clone(),
        None => last_command_id(session, arguments.project_id.as_deref()).await?,
    };
    if arguments.watch
        && let Some(exit) = follow(session, &id, None).await?
    {
        return Ok(exit);
    }
    let found = fetch(session, &id).await?;
    let command = single_command(&found)?;
    print_output(&arguments.output, &found, || shown::print_one(&command, arguments.output_layout))?;
    if !arguments.watch {
        return Ok(Exit::Done);
    }
    Ok(exit_code(session, &command))
}

/// Prints a command with the state of each resource.
pub(super) async fn print_detailed(session: &Session, id: &str) -> Result<(), CommandError> {
    Ok(shown::print_one(&single_command(&fetch(session, id).await?)?, Layout::Detailed)?)
}

/// The id of the caller's most recent command.
async fn last_command_id(session: &Session, project: Option<&str>) -> Result<String, CommandError> {
    let mut parameters = vec![("query", "client:me"), ("max_results", "1")];
    parameters.extend(project.map(|project| ("project_id", project)));
    let found = get(session, "/commands/status", &parameters).await?;
    let id = decode::<CommandStatuses>(&found)?.commands.into_iter().next().map(|command| command.command_id);
    id.ok_or_else(|| CommandError::Unavailable("you have not run any command yet".to_owned()))
}

/// `command list`: prints the commands that match the query.
async fn list(session: &Session, arguments: &CommandList) -> Result<Exit, CommandError> {
    let mut found = search(session, arguments, &[]).await?;
    if arguments.output_layout == Layout::Detailed {
        fetch_details(session, &mut found, None).await?;
    }
    let commands = decode_for_display(&found)?;
    // An empty list may be due to a mistyped stack in the query.
    if commands.commands.is_empty()
        && let Some(query) = &arguments.query
    {
        super::stacks::note_unknown_in(session, query, arguments.project_id.as_deref()).await;
    }
    print_output(&arguments.output, &found, || shown::print_all(&commands, arguments.output_layout))?;
    Ok(Exit::Done)
}

/// `status command`: prints the matching commands. It always fetches their details, because scripts read
/// `ResourceUpdates` from the machine output, whatever the layout.
pub(crate) async fn recent(session: &Session, arguments: &RecentCommands) -> Result<Exit, CommandError> {
    let RecentCommands { list, watch } = arguments;
    let mut found = search(session, list, &[]).await?;
    if *watch {
        let commands = decode::<CommandStatuses>(&found)?.commands;
        for running in commands.iter().filter(|command| command.end_ts.is_none()) {
            if let Some(exit) = follow(session, &running.command_id, None).await? {
                return Ok(exit);
            }
        }
    }
    fetch_details(session, &mut found, None).await?;
    let commands = decode_for_display(&found)?;
    print_output(&list.output, &found, || shown::print_all(&commands, list.output_layout))?;
    Ok(Exit::Done)
}

/// Replaces each command of a list with its current, detailed state, or with that of its part in `stack`. It edits the JSON itself, so that
/// machine output keeps the members that this version does not know.
pub(super) async fn fetch_details(
    session: &Session,
    found: &mut Value,
    stack: Option<&str>,
) -> Result<(), CommandError> {
    for (at, command) in decode::<CommandStatuses>(found)?.commands.iter().enumerate() {
        let mut query = vec![("id", command.command_id.as_str())];
        query.extend(stack.map(|stack| ("stack", stack)));
        let mut one = get(session, "/commands/status", &query).await?;
        found["Commands"][at] = one["Commands"][0].take();
    }
    Ok(())
}

/// Requests the commands that match the arguments. `filters` are further query parameters.
pub(super) async fn search(
    session: &Session,
    arguments: &CommandList,
    filters: &[(&str, &str)],
) -> Result<Value, CommandError> {
    let most = arguments.max_results.to_string();
    let mut parameters = vec![("max_results", most.as_str())];
    parameters.extend_from_slice(filters);
    parameters.extend(arguments.project_id.iter().map(|project| ("project_id", project.as_str())));
    parameters.extend(arguments.query.iter().map(|query| ("query", query.as_str())));
    let source = query_source(arguments.query.as_deref().unwrap_or_default());
    send_request(session, HttpMethod::Get, "/commands/status", &parameters, None, &source).await
}

/// `cancel`: asks the selected commands to stop. With `--watch`, follows each until it has stopped.
pub(crate) async fn cancel(session: &Session, arguments: &Cancel) -> Result<Exit, CommandError> {
    if arguments.force && !arguments.yes && !confirm_force()? {
        say(format_args!("cancel: nothing was done"));
        return Ok(Exit::Failed);
    }
    let source = query_source(arguments.query.as_deref().unwrap_or_default());
    let body = CancelCommands {
        project_id: arguments.project_id.clone(),
        command_id: arguments.id.clone(),
        query: arguments.query.clone(),
        force: arguments.force,
    };
    let body = serde_json::to_value(body).unwrap_or_default();
    let canceled =
        send_request(session, HttpMethod::Post, "/commands/cancel", &[], Some(&body), &source).await;
    if canceled.is_err()
        && let Some(query) = &arguments.query
    {
        super::stacks::note_unknown_in(session, query, arguments.project_id.as_deref()).await;
    }
    let canceled = canceled?;
    let CanceledCommands { command_ids, .. } = decode(&canceled)?;
    // If an operation's process has died, this one must end the operation.
    let settled = session.settle(&command_ids).await?;
    if arguments.watch {
        for id in &command_ids {
            if let Some(exit) = follow(session, id, None).await? {
                return Ok(exit);
            }
            if arguments.output.output_consumer == Consumer::Human {
                shown::print_one(
                    &single_command(&fetch(session, id).await?)?,
                    arguments.status_output_layout,
                )?;
            }
        }
    }
    print_output(&arguments.output, &canceled, || {
        if arguments.watch {
            return Ok(());
        }
        for id in &command_ids {
            let program = hint::program();
            if settled.iter().any(|stopped| stopped.as_str() == id) {
                say(format_args!("{id} has stopped; to see its steps, run `{program} history {id}`"));
            } else {
                say(format_args!(
                    "{id} was asked to stop; to follow it, run `{program} history {id} --watch`"
                ));
            }
        }
        Ok(())
    })?;
    Ok(Exit::Done)
}

/// Asks the user to confirm a forced cancel, which skips the rollback.
fn confirm_force() -> Result<bool, CommandError> {
    if !is_attended() {
        return Err(CommandError::Argument(
            "cannot ask for confirmation: not a terminal. Pass `--yes` to run `cancel --force`".to_owned(),
        ));
    }
    let mut stderr = std::io::stderr();
    write!(
        stderr,
        "Nothing will be rolled back, and calls in progress may still take effect. Stop now? [y/N] "
    )?;
    stderr.flush()?;
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
