//! Gives the platform's objects of earlier releases their present shapes, when a store is migrated.

use crate::automation::names::{AUDIT, AUDIT_ENTRY, asks_for};
use crate::definition::TypeEntry;
use crate::document::{Document, VERSION, effective};
use crate::marks::PAUSED;
use crate::node::Node;
use crate::pause::{ACTS_FROM, PAUSED_EVENTS, RESTORED};
use crate::registry;
use crate::types::queued::is_unfinished_run;
use crate::versions::PROPERTIES;
use crate::view::iso;
use formwork_core_model::{InstanceKey, Json, Path, Timestamp};
use formwork_secret::Secret;
use formwork_store_core::{ObjectChange, StoredObject, encode_over};
use serde_json::{Map, json};

/// The types whose objects may need it.
pub const TYPES: [&str; 12] = [
    "agent",
    "agent_version",
    "ai_provider",
    "tool",
    "webhook",
    "trigger",
    "workflow",
    "approval",
    "generation",
    "orchestration_run",
    "session",
    "message",
];

/// The events that release 0.1.0 accepted in a webhook and did not send.
const ONCE_UNSENT: &str = "agents.created agents.updated agents.deleted audit.entry_created \
    conversations.created conversations.updated conversations.deleted conversations.message.created \
    conversations.message.generated conversations.message.deleted documents.created documents.updated \
    documents.deleted documents.ingested documents.ingest_failed exceptions.created files.created files.updated \
    files.deleted generations.content_purged guardrail.tripwire sessions.created sessions.updated sessions.deleted \
    sessions.tags.updated sessions.generation.started sessions.generation.requires_action \
    sessions.generation.completed tasks.created tasks.transitioned tasks.closed tasks.stalled \
    tasks.approval_failed tasks.automation_retrying tasks.automation_rejected tasks.automation_unrouted \
    traces.content_purged usage.threshold_crossed";

/// The change that an object of an earlier release needs, if any. A damaged object is left as it is.
pub fn convert(object: &StoredObject, key: &InstanceKey, now: Timestamp) -> Option<ObjectChange> {
    let entry = registry::catalog().entry(&object.type_name)?;
    let mut document = Document::from_object(object).ok()?;
    let original = document.clone();
    match object.type_name.as_str() {
        "approval" => expire_without_destination(&mut document, now),
        kind @ ("webhook" | "trigger" | "workflow") => pause_what_never_ran(kind, &mut document),
        _ => {}
    }
    seal_credentials(entry, &mut document, key, &object.id);
    // Unfinished work is found by a link, which is derived below.
    let needs_link = match object.type_name.as_str() {
        "generation" => document.system.contains_key(PAUSED),
        "orchestration_run" => is_unfinished_run(object),
        _ => false,
    };
    if document == original && !needs_link {
        return None;
    }
    let opened = document.open(key, &object.id);
    let properties = opened.properties.expose();

    Some(ObjectChange {
        id: object.id.clone(),
        expected_version: Some(object.version),
        doc: encode_over(&document, &object.doc),
        keys: entry.kind().build_unique_keys(properties),
        links: entry.links(properties, &document.system),
    })
}

/// Ends the time of a guardrail's pending approval that does not say where its call goes. It then expires as any other
/// does, so that its agent or run learns of that.
fn expire_without_destination(approval: &mut Document, now: Timestamp) {
    let Document { properties, system, .. } = approval;
    let call = &properties["proposed_action"];
    let goes_nowhere = call.is_null() || call["tool_id"].is_null() && call["tool_name"] == "write_memory";
    let is_held_call = properties["guardrail_id"].is_string() && system.contains_key(PAUSED);
    if goes_nowhere || !is_held_call || system.contains_key("destination") {
        return;
    }
    properties["expires_at"] = json!(iso(now));
    system.insert("expires_ms".to_owned(), json!(now.0));
}

/// Pauses the automation that release 0.1.0 stored and did not run, unless an operator has resumed it since.
///
/// Later releases marked what may act: `live` for a webhook or a schedule, and `acts_from` for the other settings.
fn pause_what_never_ran(kind: &str, document: &mut Document) {
    let Document { properties, system, .. } = document;
    let is_live = system.shift_remove("live").is_some();
    let acts = system.contains_key(ACTS_FROM);
    let is_paused = match kind {
        "webhook" => !is_live,
        "workflow" => !acts && has_automation(properties),
        _ if properties["type"] == "schedule" => !is_live,
        _ => !acts && properties["type"] == "event",
    };
    if is_paused {
        system.insert(RESTORED.to_owned(), json!(true));
    }
    if acts {
        return;
    }
    if kind == "workflow" {
        // Its tasks may follow an earlier version, which has actions.
        let version = system.get(VERSION).cloned().unwrap_or_default();
        system.insert(ACTS_FROM.to_owned(), version);
    } else if kind == "webhook" && !once_unsent(properties).is_empty() {
        system.insert(PAUSED_EVENTS.to_owned(), json!(once_unsent(properties)));
    }
}

/// The events that a webhook asks for and release 0.1.0 did not send. An encrypted pattern may mean any.
fn once_unsent(webhook: &Json) -> Vec<&'static str> {
    let is_readable = webhook["events"].as_array().is_some_and(|all| all.iter().all(Json::is_string));
    let start = |name: &str| if name == AUDIT_ENTRY { AUDIT } else { "" };
    ONCE_UNSENT.split(' ').filter(|name| !is_readable || asks_for(webhook, name, start(name))).collect()
}

/// Whether a workflow has actions, stalls or approvals. An encrypted list or entry may have any.
fn has_automation(properties: &Json) -> bool {
    let any = |list: &str, members: &[&str]| {
        let is_set = |entry: &Json, name: &str| !matches!(entry[name], Json::Null | Json::Bool(false));
        let acts = |entry: &Json| entry["name"].is_null() || members.iter().any(|name| is_set(entry, name));
        properties[list].as_array().is_none_or(|entries| entries.iter().any(acts))
    };
    any("states", &["on_enter", "stalled_after"]) || any("transitions", &["requires_approval"])
}

/// The paths of the credentials in an object. The version of an agent has the agent's, one level deeper.
fn find_credentials(entry: &TypeEntry, properties: &Json) -> Vec<Path> {
    let agent = registry::catalog().entry("agent").filter(|_| entry.name() == "agent_version");
    let Some(agent) = agent else { return entry.kind().find_credentials(Node::Plain(properties)) };
    let places = agent.kind().find_credentials(Node::Plain(&properties[PROPERTIES]));
    places.iter().map(|place| Path::of([PROPERTIES]).join(place)).collect()
}

/// Encrypts the credentials that are in the clear.
fn seal_credentials(entry: &TypeEntry, document: &mut Document, key: &InstanceKey, id: &str) {
    let mut places = find_credentials(entry, &document.properties);
    places.retain(|place| !document.sealed.iter().any(|sealed| sealed.contains(place)));
    let places = effective(&document.properties, places.into_iter().collect());
    let plain = Secret::new(std::mem::take(&mut document.properties));
    let Document { properties, sealed, .. } = Document::seal(key, id, &plain, &places, Map::new());
    document.properties = properties;
    document.sealed.extend(sealed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_events_that_were_not_sent_count_as_new() {
        let of = |events: Json| once_unsent(&json!({ "events": events }));
        assert_eq!(of(json!(["agents.*"])), ["agents.created", "agents.updated", "agents.deleted"]);
        assert_eq!(of(json!(["agents.generation.*", "shop.sold"])), [""; 0]);
        assert!(!of(json!(["*"])).contains(&AUDIT_ENTRY));
    }

    #[test]
    fn the_version_of_an_agent_loses_the_credential_of_an_inline_tool() {
        let execute = json!({ "url": "https://x.test", "headers": { "X-Key": "canary-4711" } });
        let agent = json!({ "tool_bindings": [{ "tool": { "name": "t", "execute": execute } }] });
        let properties = json!({ "agent_id": "agent_1", "version": 1, "properties": agent });
        let mut document = Document { properties: properties.clone(), ..Document::default() };
        let entry = registry::catalog().entry("agent_version").expect("a type");
        let key = InstanceKey::from_bytes([1; 32]);
        seal_credentials(entry, &mut document, &key, "agver_1");
        assert!(!document.to_json().to_string().contains("canary"));
        assert_eq!(document.open(&key, "agver_1").properties.expose(), &properties);
    }
}
