//! Emits the events for a created, changed or deleted object. Every write passes here, whether a route, a deploy, the
//! runtime or a cascade makes it.

use super::events::{Event, emit, emit_lazily};
use crate::definition::{Env, PlatformCatalog};
use crate::document::FILE_DOCUMENT;
use crate::marks::PURGED;
use crate::view;
use formwork_core_model::Json;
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
fn data(catalog: &PlatformCatalog, object: &StoredObject) -> Result<Json, DomainError> {
    let mut shown = view::shown(catalog, object)?;
    if let Some(members) = shown.as_object_mut() {
        members.shift_remove("tool_context");
        if object.type_name == "document" {
            members.shift_remove("content");
        }
    }
    Ok(shown)
}

/// Emits an event about an object. A global object has no project, and so no events.
fn announce(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    object: &StoredObject,
    name: &str,
    data: impl FnOnce() -> Result<Json, DomainError>,
) -> Result<(), DomainError> {
    let Some(project) = &object.project else { return Ok(()) };
    let resource_type = if object.type_name == "message" { MESSAGE } else { &object.type_name };
    let event = Event { project, name, resource_type, resource_id: &object.id, data: &Json::Null };
    emit_lazily(tx, env, &event, data).map(drop)
}

/// Emits the events of a new object.
pub(crate) fn created(tx: &mut dyn DomainTx, env: Env<'_>, object: &StoredObject) -> Result<(), DomainError> {
    if object.type_name == "message" {
        message_created(tx, env, object)?;
    } else if let Some(family) = family(object) {
        announce(tx, env, object, &format!("{family}.created"), || data(env.catalog, object))?;
    }
    Ok(())
}

/// Emits the events of a new message. It is not called for the copies that a fork makes.
pub(crate) fn message_created(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    message: &StoredObject,
) -> Result<(), DomainError> {
    let system = &message.doc["system"];
    announce(tx, env, message, "conversations.message.created", || {
        let mut data = data(env.catalog, message)?;
        data["conversationId"] = system["conversation_id"].clone();
        Ok(data)
    })?;
    // The other two events are only for a message that an agent generated.
    let (Some(id), Some(project)) = (system["generation_id"].as_str(), &message.project) else {
        return Ok(());
    };
    let trace = tx.get(id)?.map(|generation| generation.doc["properties"]["trace_id"].clone());
    announce(tx, env, message, "conversations.message.generated", || {
        let conversation = &system["conversation_id"];
        let agent = &system["agent_id"];
        Ok(json!({ "conversationId": conversation, "agentId": agent, "generationId": id, "traceId": trace }))
    })?;
    let Some(session) = message.doc["properties"]["session_id"].as_str() else { return Ok(()) };
    let data = &json!({ "sessionId": session, "generationId": id, "traceId": trace });
    let name = "sessions.generation.completed";
    emit(tx, env, &Event { project, name, resource_type: "session", resource_id: session, data }).map(drop)
}

/// Emits the events of a change.
pub(crate) fn changed(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    before: &StoredObject,
    after: &StoredObject,
) -> Result<(), DomainError> {
    let differs = |part: &str, name: &str| before.doc[part][name] != after.doc[part][name];
    match after.type_name.as_str() {
        "generation" if differs("properties", "status") => waits_for_client(tx, env, after)?,
        // An ingestion that ends has events of its own.
        "document"
            if before.doc["system"]["ingestion"]["status"] == "processing"
                && differs("system", "ingestion") =>
        {
            return Ok(());
        }
        "session" => {
            // A generation has started if none was running, or if another has replaced it.
            let is_next =
                before.doc["system"]["generating_at"].is_null() || differs("system", "generation_id");
            if is_next && !after.doc["system"]["generating_at"].is_null() {
                let data = || Ok(json!({ "sessionId": after.id }));
                announce(tx, env, after, "sessions.generation.started", data)?;
            }
            if differs("properties", "tags") {
                let tags = || Ok(json!({ "tags": data(env.catalog, after)?["tags"] }));
                announce(tx, env, after, "sessions.tags.updated", tags)?;
            }
        }
        _ => {}
    }
    // A purge has an event of its own. `updated` is emitted only if properties have changed.
    if matches!(&*after.type_name, "generation" | "trace") && before.doc["system"][PURGED].is_null() {
        if !after.doc["system"][PURGED].is_null() {
            announce(tx, env, after, &format!("{}s.content_purged", after.type_name), || {
                data(env.catalog, after)
            })?;
        }
    } else if let Some(family) = family(after)
        && before.doc["properties"] != after.doc["properties"]
    {
        announce(tx, env, after, &format!("{family}.updated"), || data(env.catalog, after))?;
    }
    Ok(())
}

/// Emits a session's event for a generation that has come to require an action of the client.
fn waits_for_client(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    generation: &StoredObject,
) -> Result<(), DomainError> {
    let properties = &generation.doc["properties"];
    let session = generation.doc["system"]["session_id"].as_str();
    if properties["status"] != "requires_action" {
        return Ok(());
    }
    let Some(session) = session.map(|id| tx.get(id)).transpose()?.flatten() else { return Ok(()) };
    announce(tx, env, &session, "sessions.generation.requires_action", || {
        Ok(
            json!({ "sessionId": session.id, "generationId": generation.id, "traceId": properties["trace_id"] }),
        )
    })
}

/// Emits the event of a deleted object.
pub(crate) fn deleted(tx: &mut dyn DomainTx, env: Env<'_>, object: &StoredObject) -> Result<(), DomainError> {
    match (object.type_name.as_str(), family(object)) {
        ("message", _) => announce(tx, env, object, "conversations.message.deleted", || {
            Ok(json!({ "id": object.id, "conversationId": object.doc["system"]["conversation_id"] }))
        }),
        (_, Some(family)) => {
            announce(tx, env, object, &format!("{family}.deleted"), || Ok(json!({ "id": object.id })))
        }
        _ => Ok(()),
    }
}
