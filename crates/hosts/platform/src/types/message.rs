//! Messages of sessions and conversations. Routes and agents create these records; templates cannot declare them.

use super::queued;
use super::session::{self, CONVERSATION_ID, LAST_ACTIVITY};
use crate::definition::{Definition, Env, Extra, PlatformType, WriteContext};
use crate::document::{Document, OpenedDocument};
use crate::findings::{Findings, Refusal};
use crate::ids::new_id;
use crate::node::Node;
use crate::rewrite::rewrite;
use crate::route::{RestParent, RestRoute};
use crate::types::{object, text};
use crate::view::iso;
use formwork_core_model::{ErrorCode, Json, Path, ProjectId, Timestamp};
use formwork_secret::Secret;
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, NewObject, StoredObject, UniqueKey};
use serde_json::{Map, json};
use std::collections::BTreeSet;

pub(crate) struct Message;

const ACTOR_ID: &str = "actor_id";
/// In a fork: the message that was first written with this text.
pub(super) const COPIED_FROM: &str = "copied_from";
const POSITION: &str = "position";

static ROUTE: RestRoute = RestRoute {
    type_name: "message",
    path: "/sessions/{session_id}/messages",
    id_param: "message_id",
    parent: Some(RestParent { type_name: "session", property: "session_id" }),
    module: "agents",
    create: Some("SendSessionMessage"),
    list: "ListSessionMessages",
    get: "GetSessionMessage",
    // Messages are a part of their session.
    gated_as: &[("ListSessionMessages", "agents:GetSession"), ("GetSessionMessage", "agents:GetSession")],
    list_filters: &["session_id"],
    answers_existing: true,
    ..RestRoute::USUAL
};

static EXTRAS: [Extra; 9] = [
    Extra::new("role", "string")
        .never_null()
        .computed(|system| system.get("role").cloned().unwrap_or_else(|| json!("user"))),
    // SOAT's name of `message`.
    Extra::new("content", "string").computed(|_| Json::Null),
    Extra::new("agent_id", "string"),
    Extra::new("generation_id", "string"),
    Extra::new("metadata", "object"),
    Extra::new(CONVERSATION_ID, "string").never_null(),
    Extra::new(ACTOR_ID, "string"),
    Extra::new(COPIED_FROM, "string"),
    Extra::new(POSITION, "integer").never_null(),
];

impl PlatformType for Message {
    /// Describes the type: its names, properties, routes, and the objects that depend on it.
    fn define(&self) -> Definition {
        Definition {
            title: "message",
            noun: "Message",
            id_prefix: "msg",
            doc: "A message in a session or conversation.",
            properties: vec![
                (
                    "session_id",
                    text("The session that it belongs to.").required().nullable().refers_to("session"),
                ),
                ("message", text("The message; excludes `document_id`.").nullable()),
                (
                    "document_id",
                    text("The document that is shown; excludes `message`.").nullable().refers_to("document"),
                ),
                (
                    "idempotency_key",
                    text("A message that is sent again with the same key is not added twice.").nullable(),
                ),
                ("tool_context", object("Strings that are sent to tools, by header name.").nullable()),
            ],
            srn_type: "session",
            extra_fields: &EXTRAS,
            // Access policies address a message by the resource name (SRN) of its session.
            srn_parent: Some("session_id"),
            ..Definition::usual(&ROUTE)
        }
    }

    /// Requires exactly one of `message` and `document_id`, and checks the tool context.
    fn check(&self, properties: Node<'_>, findings: &mut Findings) {
        if properties.member("message").is_some() == properties.member("document_id").is_some() {
            let message = "exactly one of message or document_id is required";
            findings.error(ErrorCode::ConflictingProperties, Path::root(), message);
        }
        session::check_tool_context(properties, findings);
    }

    /// The credentials in the tool context.
    fn find_credentials(&self, properties: Node<'_>) -> Vec<Path> {
        session::context_credentials(properties)
    }

    /// Makes the idempotency key, if there is one, unique in the session.
    fn build_unique_keys(&self, properties: &Json) -> Vec<UniqueKey> {
        idempotency(properties).into_iter().collect()
    }

    /// Indexes the message under its conversation and its actor.
    fn system_links(&self, system: &Map<String, Json>) -> Vec<Link> {
        queued::links(system, &[CONVERSATION_ID, ACTOR_ID])
    }

    /// Places a new message at the end of its session's conversation, and updates the session's last activity. The
    /// session must be open.
    fn prepare_write(
        &self,
        tx: &mut dyn DomainTx,
        context: &mut WriteContext<'_>,
    ) -> Result<(), DomainError> {
        let id = context.after.get("session_id").and_then(Json::as_str).unwrap_or_default();
        let Some(stored) = tx.get(id)? else { return Err(DomainError::NotFound { id: id.to_owned() }) };
        let session = Document::from_object(&stored)?;
        let now = tx.now()?;
        ensure_session_open(&stored, now)?;
        let conversation = queued::system_member(&session.system, CONVERSATION_ID);
        let conversation_id = conversation.as_str().unwrap_or_default();
        // A conversation can be deleted under its session; what is said then would be lost.
        if tx.get(conversation_id)?.is_none() {
            return Err(Refusal::new(
                ErrorCode::ResourceNotFound,
                format!("Conversation not found: {conversation_id}"),
            )
            .into());
        }
        let position = count_messages(tx, context.project, conversation_id)?;
        context.system.insert(POSITION.to_owned(), json!(position + 1));
        context.system.insert(CONVERSATION_ID.to_owned(), conversation);
        if let Some(actor) = session.properties.get("actor_id") {
            context.system.insert(ACTOR_ID.to_owned(), actor.clone());
        }
        rewrite(tx, context.env, &stored, |session| {
            session.system.insert(LAST_ACTIVITY.to_owned(), json!(iso(now)));
        })
        .map(drop)
    }

    /// Adds `content` to a response, as an alias of `message`.
    fn add_derived_fields(&self, properties: &Json, members: &mut Map<String, Json>) {
        members.insert("content".to_owned(), json!(properties["message"].as_str()));
    }
}

/// Checks that a session accepts messages.
///
/// # Errors
/// `SESSION_CLOSED`, `SESSION_EXPIRED`.
pub fn ensure_session_open(stored: &StoredObject, now: Timestamp) -> Result<(), DomainError> {
    let session = Document::from_object(stored)?;
    let id = &stored.id;
    if session.properties.get("status").and_then(Json::as_str) == Some("closed") {
        return Err(Refusal::new(ErrorCode::SessionClosed, format!("Session '{id}' is closed.")).into());
    }
    if session::expires(&session).is_some_and(|end| end < now) {
        return Err(Refusal::new(ErrorCode::SessionExpired, format!("Session '{id}' has expired.")).into());
    }
    Ok(())
}

/// Adds a message to the end of a conversation. `about` holds its `role` and, where they apply, `actor_id`,
/// `agent_id`, `generation_id` and `metadata`.
///
/// # Errors
/// The conversation does not exist, or a fault of the store.
pub(crate) fn append_message(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    conversation_id: &str,
    text: &str,
    mut about: Map<String, Json>,
) -> Result<StoredObject, DomainError> {
    let mut properties = json!({ "message": text });
    // If the conversation belongs to a session, so does the message.
    let sessions =
        tx.list(&ListQuery::of_type("session").linked_to(CONVERSATION_ID, conversation_id).page(1, 0))?;
    if let Some(session) = sessions.items.first() {
        properties["session_id"] = json!(session.id);
    }
    about.retain(|_, value| !value.is_null());
    let content = OpenedDocument {
        properties: Secret::new(properties),
        secrets: BTreeSet::new(),
        shut: BTreeSet::new(),
    };
    let message = insert(tx, env, conversation_id, &content, about)?;
    crate::automation::lifecycle::message_created(tx, env, &message)?;
    Ok(message)
}

/// Writes a message as the last of its conversation.
pub(super) fn insert(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    conversation_id: &str,
    content: &OpenedDocument,
    mut system: Map<String, Json>,
) -> Result<StoredObject, DomainError> {
    let project = tx.get(conversation_id)?.and_then(|conversation| conversation.project);
    let project = project.ok_or_else(|| DomainError::NotFound { id: conversation_id.to_owned() })?;
    system.insert(POSITION.to_owned(), json!(count_messages(tx, &project, conversation_id)? + 1));
    system.insert(CONVERSATION_ID.to_owned(), json!(conversation_id));
    let entry = env.catalog.entry("message");
    let links = entry.map_or_default(|entry| entry.links(content.properties.expose(), &system));
    let id = new_id("msg");
    tx.insert(NewObject {
        doc: Document::seal(env.key, &id, &content.properties, &content.secrets, system).to_json(),
        id,
        type_name: "message".to_owned(),
        project: Some(project),
        keys: Vec::new(),
        links,
    })
}

/// How many messages a conversation has already.
pub(super) fn count_messages(
    tx: &mut dyn DomainTx,
    project: &ProjectId,
    conversation: &str,
) -> Result<usize, DomainError> {
    let query =
        ListQuery::of_type("message").in_project(project).linked_to(CONVERSATION_ID, conversation).page(1, 0);
    Ok(tx.list(&query)?.total)
}

/// A message's idempotency key, which is unique within its session.
fn idempotency(properties: &Json) -> Option<UniqueKey> {
    let session = properties.get("session_id")?.as_str()?;
    let key = properties.get("idempotency_key")?.as_str()?;
    Some(UniqueKey { key: "idempotency_key".to_owned(), value: format!("{session}/{key}") })
}
