//! Emits the events for a created, changed or deleted object. Every write passes here, whether a route, a deploy, the
//! runtime or a cascade makes it.

use super::events::{Event, emit, emit_lazily};
use crate::records::{self, PURGED};
use crate::types::{FILE_DOCUMENT, task};
use formwork_core_model::{ActorId, InstanceKey, Json};
use formwork_store_core::{DomainError, DomainTx, StoredObject};
use serde_json::json;

/// The types whose writes are events, with the start of the events' names.
const FAMILIES: [(&str, &str); 5] = [
    ("agent", "agents"),
    ("conversation", "conversations"),
    ("document", "documents"),
    ("file", "files"),
    ("session", "sessions"),
];
/// The `resource_type` of the events about a message.
pub const MESSAGE: &str = "conversation_message";

/// The start of the names of an object's events. A document's file has none: the document's events cover it.
fn family(object: &StoredObject) -> Option<&'static str> {
    let is_part = object.type_name == "file" && !object.doc["system"][FILE_DOCUMENT].is_null();
    FAMILIES.iter().find(|(name, _)| *name == object.type_name && !is_part).map(|(_, family)| *family)
}

/// An object as the routes show it, without a tool context, which may hold credentials, and without a document's text.
fn data(object: &StoredObject) -> Result<Json, DomainError> {
    let mut shown = records::shown(object)?;
    if let Some(members) = shown.as_object_mut() {
        members.shift_remove("tool_context");
        if object.type_name == "document" {
            members.shift_remove("content");
        }
    }
    Ok(shown)
}

fn announce(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: &StoredObject,
    name: &str,
    data: impl FnOnce() -> Result<Json, DomainError>,
) -> Result<(), DomainError> {
    let Some(project) = &object.project else { return Ok(()) };
    let resource_type = if object.type_name == "message" { MESSAGE } else { &object.type_name };
    let event = Event { project, name, resource_type, resource_id: &object.id, data: &Json::Null };
    emit_lazily(tx, key, &event, data).map(drop)
}

/// Returns the new object as it is afterwards.
pub(crate) fn created(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: StoredObject,
    actor: &ActorId,
) -> Result<StoredObject, DomainError> {
    if object.type_name == "task" {
        return task::place(tx, key, &object, None, &task::Mover::plain(None, actor, &object));
    }
    if object.type_name == "message" {
        message_created(tx, key, &object)?;
    } else if let Some(family) = family(&object) {
        announce(tx, key, &object, &format!("{family}.created"), || data(&object))?;
    }
    Ok(object)
}

/// A new message. The copies that a fork makes are not announced.
pub(crate) fn message_created(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    message: &StoredObject,
) -> Result<(), DomainError> {
    let system = &message.doc["system"];
    announce(tx, key, message, "conversations.message.created", || {
        let mut data = data(message)?;
        data["conversationId"] = system["conversation_id"].clone();
        Ok(data)
    })?;
    let (Some(id), Some(project)) = (system["generation_id"].as_str(), &message.project) else {
        return Ok(());
    };
    let trace = tx.get(id)?.map(|generation| generation.doc["properties"]["trace_id"].clone());
    announce(tx, key, message, "conversations.message.generated", || {
        let conversation = &system["conversation_id"];
        let agent = &system["agent_id"];
        Ok(json!({ "conversationId": conversation, "agentId": agent, "generationId": id, "traceId": trace }))
    })?;
    let Some(session) = message.doc["properties"]["session_id"].as_str() else { return Ok(()) };
    let data = &json!({ "sessionId": session, "generationId": id, "traceId": trace });
    let name = "sessions.generation.completed";
    emit(tx, key, &Event { project, name, resource_type: "session", resource_id: session, data }).map(drop)
}

pub(crate) fn changed(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    before: &StoredObject,
    after: &StoredObject,
) -> Result<(), DomainError> {
    let differs = |part: &str, name: &str| before.doc[part][name] != after.doc[part][name];
    match after.type_name.as_str() {
        "orchestration_run" if differs("system", "status") && task::has_ended(after) => {
            return task::wake_those_awaiting(tx, &after.id);
        }
        "generation" if differs("properties", "status") => waits_for_client(tx, key, after)?,
        // An ingestion that ends has events of its own.
        "document"
            if before.doc["system"]["ingestion"]["status"] == "processing"
                && differs("system", "ingestion") =>
        {
            return Ok(());
        }
        "session" => {
            let is_next =
                before.doc["system"]["generating_at"].is_null() || differs("system", "generation_id");
            if is_next && !after.doc["system"]["generating_at"].is_null() {
                let data = || Ok(json!({ "sessionId": after.id }));
                announce(tx, key, after, "sessions.generation.started", data)?;
            }
            if differs("properties", "tags") {
                let tags = || Ok(json!({ "tags": data(after)?["tags"] }));
                announce(tx, key, after, "sessions.tags.updated", tags)?;
            }
        }
        _ => {}
    }
    if matches!(&*after.type_name, "generation" | "trace") && before.doc["system"][PURGED].is_null() {
        if !after.doc["system"][PURGED].is_null() {
            announce(tx, key, after, &format!("{}s.content_purged", after.type_name), || data(after))?;
        }
    } else if let Some(family) = family(after)
        && before.doc["properties"] != after.doc["properties"]
    {
        announce(tx, key, after, &format!("{family}.updated"), || data(after))?;
    }
    Ok(())
}

fn waits_for_client(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    generation: &StoredObject,
) -> Result<(), DomainError> {
    let properties = &generation.doc["properties"];
    let session = generation.doc["system"]["session_id"].as_str();
    if properties["status"] != "requires_action" {
        return Ok(());
    }
    let Some(session) = session.map(|id| tx.get(id)).transpose()?.flatten() else { return Ok(()) };
    announce(tx, key, &session, "sessions.generation.requires_action", || {
        Ok(
            json!({ "sessionId": session.id, "generationId": generation.id, "traceId": properties["trace_id"] }),
        )
    })
}

pub(crate) fn deleted(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    object: &StoredObject,
) -> Result<(), DomainError> {
    match (object.type_name.as_str(), family(object)) {
        ("task", _) => task::abandon(tx, key, object),
        ("orchestration_run", _) => task::wake_those_awaiting(tx, &object.id),
        ("message", _) => announce(tx, key, object, "conversations.message.deleted", || {
            Ok(json!({ "id": object.id, "conversationId": object.doc["system"]["conversation_id"] }))
        }),
        (_, Some(family)) => {
            announce(tx, key, object, &format!("{family}.deleted"), || Ok(json!({ "id": object.id })))
        }
        _ => Ok(()),
    }
}
