//! Fetches and decodes the status of a command.

use super::answer::get;
use crate::error::CommandError;
use crate::session::Session;
use formwork_api::view::decode;
use formwork_api::{Client, CommandStatus, CommandStatuses, TransportError};
use serde_json::Value;

/// Fetches and decodes the outcomes of a command.
pub(super) async fn fetch_outcomes(session: &Session, id: &str) -> Result<CommandStatus, CommandError> {
    single_command(&fetch(session, id).await?)
}

/// Fetches a command with the state of each resource. The response is a one-element list.
pub(super) async fn fetch(session: &Session, id: &str) -> Result<Value, CommandError> {
    let path = format!("/commands/{}/status", Client::segment(id));
    get(session, &path, &[]).await
}

/// Decodes commands for human output. Each is shown under its own name, such as `rollback`, and an emergency is marked.
pub(super) fn decode_for_display(found: &Value) -> Result<CommandStatuses, CommandError> {
    let mut list: CommandStatuses = decode(found)?;
    for command in &mut list.commands {
        if let Some(name) = &command.name {
            command.command.clone_from(name);
        }
        if command.provenance.as_ref().is_some_and(|about| about.emergency.is_some()) {
            command.command.push_str(" (emergency)");
        }
    }
    Ok(list)
}

/// Decodes the command in a one-element list.
pub(super) fn single_command(found: &Value) -> Result<CommandStatus, CommandError> {
    let command = decode_for_display(found)?.commands.pop();
    Ok(command.ok_or(TransportError::Unexpected { status: 200, source: None })?)
}
