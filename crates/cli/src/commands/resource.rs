//! The generated commands that create, list, get, update and delete objects of the built-in platform types.

use super::answer::read_json;
use super::basics::show;
use crate::args::{ResourceAction, ResourceCall, asks_for_whole_history, called_as_soat};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::json;
use formwork_api::{Client, HttpMethod};
use formwork_platform::ActionMethod;
use serde_json::Value;

/// Sends the request for one action on a platform object, such as an AI agent, and prints the response.
pub(crate) async fn run(session: &Session, mut call: ResourceCall) -> Result<Exit, CommandError> {
    super::names::resolve_in(session, &mut call).await?;
    let path = &call.collection();
    let item = |id: &str| format!("{path}/{}", Client::segment(id));
    let suffix = call.route.update_suffix;
    let update = if call.update_method() == "PATCH" { HttpMethod::Patch } else { HttpMethod::Put };
    match call.action {
        ResourceAction::Create { body } => {
            let body = Value::Object(body.map_err(CommandError::Argument)?);
            show(session, HttpMethod::Post, path, &[], Some(&body)).await
        }
        ResourceAction::List { query } if query.is_empty() && asks_for_whole_history() => {
            let whole = format!("{}/transitions", path.trim_end_matches("/history"));
            show(session, HttpMethod::Get, &whole, &[], None).await
        }
        ResourceAction::List { query } => {
            let query: Vec<_> = query.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
            show(session, HttpMethod::Get, path, &query, None).await
        }
        ResourceAction::Related { id, path, query } => {
            let query: Vec<_> = query.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
            let path = format!("{}/{path}", item(&id));
            // Under the compatible program name `soat`, scripts expect each message to have a `document_id`.
            if called_as_soat() && call.route.type_name == "conversation" {
                return messages_as_documents(session, &path, &query).await;
            }
            show(session, HttpMethod::Get, &path, &query, None).await
        }
        ResourceAction::Get { id } => show(session, HttpMethod::Get, &item(&id), &[], None).await,
        ResourceAction::Update { id, body } => {
            let body = Value::Object(body.map_err(CommandError::Argument)?);
            show(session, update, &format!("{}{suffix}", item(&id)), &[], Some(&body)).await
        }
        ResourceAction::Act { id, action, body } => {
            let method = match action.method {
                ActionMethod::Get | ActionMethod::Reveal => HttpMethod::Get,
                ActionMethod::Post => HttpMethod::Post,
                ActionMethod::Put => HttpMethod::Put,
                ActionMethod::Patch => HttpMethod::Patch,
                ActionMethod::Delete => HttpMethod::Delete,
            };
            let body = body.map_err(CommandError::Argument)?.map(Value::Object);
            show(session, method, &format!("{}/{}", item(&id), action.path), &[], body.as_ref()).await
        }
        ResourceAction::Delete { id, force } => {
            let query: &[_] = if force { &[("force", "true")] } else { &[] };
            show(session, HttpMethod::Delete, &item(&id), query, None).await
        }
    }
}

/// Prints a page of messages, each with the `document_id` under which `get-document` shows its text. A message that was
/// copied into a forked conversation has the id of its original.
async fn messages_as_documents(
    session: &Session,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Exit, CommandError> {
    let mut page = read_json(session.client(), path, query).await?;
    for message in page.get_mut("data").and_then(Value::as_array_mut).into_iter().flatten() {
        let id = ["document_id", "copied_from", "id"]
            .iter()
            .find_map(|name| message[name].as_str())
            .map(str::to_owned);
        if let Some(id) = id {
            message["document_id"] = id.into();
        }
    }
    json::print(&page)?;
    Ok(Exit::Done)
}
