//! Forking a session: creates a session with the same agent and the history up to a given message. Documents are
//! shared; messages are copied under new ids.

use super::CONVERSATION_ID;
use crate::definition::Act;
use crate::document::Document;
use crate::draft::{self, WriteInput};
use crate::findings::Refusal;
use crate::node::Node;
use crate::properties::Completeness;
use crate::rewrite::rewrite;
use crate::route::{ActionField, RelatedList};
use crate::types::message;
use crate::view::representation;
use formwork_core_model::{Json, Kind, Path};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, ListQuery, StoredObject};
use serde_json::{Map, json};

pub(super) const FORK: &str = "ForkSession";
pub(super) const FORKS: &str = "ListSessionForks";
/// Where the system part names the session it was forked from, and after which message.
pub(super) const FROM: &str = "forked_from_session_id";
pub(super) const POSITION: &str = "forked_from_position";
/// The sessions that were forked from one.
pub(super) const FORKED: RelatedList = RelatedList { type_name: "session", field: FROM, as_tree: false };
/// How many messages a fork may take along.
const MOST: usize = 500;

pub(super) static FIELDS: [ActionField; 6] = [
    ActionField::optional("position", Kind::Integer, "The last message to copy; all of them by default."),
    ActionField::optional("name", Kind::String, "The name of the new one."),
    ActionField::optional(
        "fork_at_position",
        Kind::Integer,
        "The last message to copy, counted from 0; excludes `position`.",
    ),
    ActionField::optional("agent_id", Kind::String, "Another agent for the new one."),
    ActionField::optional("tags", Kind::Object, "Other tags for the new one."),
    ActionField::optional("tool_context", Kind::Object, "Another tool context for the new one."),
];

/// `POST …/fork`: creates the new session, copies the messages into it, and returns it.
pub(super) fn fork(tx: &mut dyn DomainTx, act: &Act<'_>) -> Result<Json, DomainError> {
    let session = Document::from_object(&act.object)?.open_whole(act.env.key, &act.object.id)?;
    let (said, total) = messages(tx, &act.object)?;
    let position = copied(act.body, total)?;
    if position > said.len() {
        let message = format!("A fork takes {MOST} messages along at most");
        return Err(Refusal::invalid(message).into());
    }
    let mut properties = session.properties.expose().as_object().cloned().unwrap_or_default();
    properties.insert("status".to_owned(), json!("open"));
    if let Some(name) = act.body.get("name") {
        properties.insert("name".to_owned(), name.clone());
    }
    // Inherited secrets stay secret, except in the properties that the request replaces.
    let mut secrets: Vec<_> = session.secrets.into_iter().collect();
    for name in ["agent_id", "tags", "tool_context"] {
        if let Some(value) = act.body.get(name).filter(|value| !value.is_null()) {
            properties.insert(name.to_owned(), value.clone());
            secrets.retain(|path| !Path::of([name]).contains(path));
        }
    }
    let made = create_session(tx, act, properties, secrets)?;
    let conversation = made.doc["system"][CONVERSATION_ID].as_str().unwrap_or_default();
    for original in &said[..position] {
        let mut stored = Document::from_object(original)?;
        // A copy of a copy keeps the id of the first original.
        stored.system.entry(message::COPIED_FROM).or_insert_with(|| json!(original.id));
        let mut content = stored.open_whole(act.env.key, &original.id)?;
        let mut properties = content.properties.expose().as_object().cloned().unwrap_or_default();
        properties.insert("session_id".to_owned(), json!(made.id));
        // An idempotency key belongs to the session in which it was sent.
        properties.shift_remove("idempotency_key");
        content.properties = Secret::new(Json::Object(properties));
        message::insert(tx, act.env, conversation, &content, stored.system)?;
    }
    let forked = rewrite(tx, act.env, &made, |document| {
        document.system.insert(FROM.to_owned(), json!(act.object.id));
        document.system.insert(POSITION.to_owned(), json!(position));
    })?;
    representation(act.entry, &forked)
}

/// How many of the session's messages the request asks for.
fn copied(body: &Map<String, Json>, total: usize) -> Result<usize, Refusal> {
    let given = |name: &str| body.get(name).filter(|value| !value.is_null());

    match (given("position"), given("fork_at_position")) {
        (None, None) => Ok(total),
        (Some(value), None) => whole(value).filter(|at| *at <= total).ok_or_else(|| {
            Refusal::invalid(format!("`position` must be from 0 to {total}, the number of messages"))
        }),
        (None, Some(value)) => whole(value).filter(|at| *at < total).map(|at| at + 1).ok_or_else(|| {
            Refusal::invalid(format!(
                "`fork_at_position` must name one of the {total} messages, counted from 0"
            ))
        }),
        (Some(_), Some(_)) => {
            Err(Refusal::invalid("Give `position` or `fork_at_position`, not both".to_owned()))
        }
    }
}

/// A whole number, however it is written.
fn whole(value: &Json) -> Option<usize> {
    Node::Plain(value).integer().and_then(|number| usize::try_from(number).ok())
}

/// Creates the session of a fork, without its messages.
fn create_session(
    tx: &mut dyn DomainTx,
    act: &Act<'_>,
    properties: Map<String, Json>,
    secret_paths: Vec<Path>,
) -> Result<StoredObject, DomainError> {
    let Some(entry) = act.env.catalog.entry("session") else {
        return Err(DomainError::NotFound { id: act.object.id.clone() });
    };
    let given =
        WriteInput { secret_paths, ..WriteInput::plain(properties.into(), Completeness::Whole, act.actor) };
    Ok(draft::create(tx, act.env, entry, None, act.object.project.as_ref(), &given)?.object)
}

/// The session's messages, in order, as far as a fork may copy them; and their number.
fn messages(
    tx: &mut dyn DomainTx,
    session: &StoredObject,
) -> Result<(Vec<StoredObject>, usize), DomainError> {
    let conversation =
        Document::from_object(session)?.system.get(CONVERSATION_ID).cloned().unwrap_or_default();
    let of_conversation =
        ListQuery::of_type("message").linked_to(CONVERSATION_ID, conversation.as_str().unwrap_or_default());
    let projects = session.project.iter().cloned().collect();
    let page = tx.list(&ListQuery { projects, ..of_conversation.page(MOST, 0) })?;
    Ok((page.items, page.total))
}
