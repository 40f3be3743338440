//! Events, and the deliveries and firings that they cause.

use super::{
    firings, names,
    queue::{self, Kind},
    subscriber::{BODY, SUBSCRIBER},
};
use crate::credentials::policy_document;
use crate::definition::Env;
use crate::document::Document;
use crate::ids::new_id;
use crate::marks::{COPY_OF, copy_links};
use crate::pause;
use crate::view::iso;
use formwork_core_model::{InstanceKey, Json, ProjectId, Timestamp};
use formwork_iam::{Context, Layer, Policy, PolicyDocument, Srn, Subject, decide};
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, NewObject, StoredObject};
use serde_json::{Map, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The deepest `data`. With the records around it, it stays within what the store reads back.
const DEEPEST: usize = 112;

static HAS_QUEUED: AtomicBool = AtomicBool::new(false);

/// Whether this process has written a delivery. A command that serves itself then sends it before it exits.
pub fn has_queued_deliveries() -> bool {
    HAS_QUEUED.load(Ordering::Relaxed)
}

/// Something that happened in a project.
#[derive(Clone, Copy, Debug)]
pub struct Event<'a> {
    /// Where it happened.
    pub project: &'a ProjectId,
    /// Its name (`eval_run.completed`).
    pub name: &'a str,
    /// The type of the object that it is about.
    pub resource_type: &'a str,
    /// The id of that object.
    pub resource_id: &'a str,
    /// The payload's `data`. It is stored and sent as it is, so it must hold no secret.
    pub data: &'a Json,
}

/// Writes and queues a delivery for each webhook and a firing for each trigger that asks for an event. Call
/// it in the transaction of the cause. Returns how many there are.
pub fn emit(tx: &mut dyn DomainTx, env: Env<'_>, event: &Event<'_>) -> Result<usize, DomainError> {
    emit_lazily(tx, env, event, || Ok(event.data.clone()))
}

/// The same for an event whose `data` is computed only if something asks for it.
pub(crate) fn emit_lazily(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    event: &Event<'_>,
    data: impl FnOnce() -> Result<Json, DomainError>,
) -> Result<usize, DomainError> {
    emit_boxed(tx, env, event, Box::new(data))
}

/// The body of [`emit_lazily`]. It is not generic, so that it is compiled once and not for every caller.
fn emit_boxed(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    event: &Event<'_>,
    data: Box<dyn FnOnce() -> Result<Json, DomainError> + '_>,
) -> Result<usize, DomainError> {
    let all = |type_name: &str| ListQuery::of_type(type_name).in_project(event.project);
    // Listeners are found first, so that `data` is not computed for an event that has none.
    let mut webhooks = Vec::new();
    let mut triggers = Vec::new();
    for webhook in tx.list(&all("webhook"))?.items {
        if subscribes(tx, env.key, &webhook, event)? {
            webhooks.push(webhook.id);
        }
    }
    for trigger in tx.list(&all("trigger"))?.items {
        if firings::listens(env.key, &trigger, event.name)? {
            triggers.push(trigger);
        }
    }
    if webhooks.is_empty() && triggers.is_empty() {
        return Ok(0);
    }
    let now = tx.now()?;
    let data = data()?;
    let data = &if formwork_core_model::depth(&data) > DEEPEST { json!({ "truncated": true }) } else { data };
    let payload = payload(&Event { data, ..*event }, now);
    for webhook in &webhooks {
        enqueue(tx, delivery(event.project, webhook, &payload, now))?;
    }
    for trigger in &triggers {
        firings::fire(tx, env, trigger, &payload)?;
    }
    Ok(webhooks.len() + triggers.len())
}

/// Whether a webhook asks for an event, and its policy lets the event through.
fn subscribes(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    webhook: &StoredObject,
    event: &Event<'_>,
) -> Result<bool, DomainError> {
    // With the empty prefix any pattern counts, even `*`.
    let Some(listener) = listens(key, webhook, event.name, "")? else { return Ok(false) };
    let Some(id) = listener.policy_id else { return Ok(true) };
    Ok(is_allowed(&id, tx.get(&id)?.as_ref(), event))
}

/// A webhook that asks for an event, unless its policy filters that out.
pub(crate) struct Listener {
    pub(crate) policy_id: Option<String>,
}

/// Whether a webhook is active and asks for an event, with a pattern that begins with `start`.
pub(crate) fn listens(
    key: &InstanceKey,
    webhook: &StoredObject,
    name: &str,
    start: &str,
) -> Result<Option<Listener>, DomainError> {
    let document = Document::from_object(webhook)?;
    let opened = document.open(key, &webhook.id);
    let properties = opened.properties.expose();
    let is_asked_for = names::asks_for(properties, name, start);
    let is_active = pause::lets_through(&document.system, name) && properties["active"] != false;
    let policy_id = properties["policy_id"].as_str().map(str::to_owned);
    Ok((is_active && is_asked_for).then_some(Listener { policy_id }))
}

/// Whether a webhook's policy lets an event through. One that is gone or unreadable lets nothing through.
pub(crate) fn is_allowed(id: &str, policy: Option<&StoredObject>, event: &Event<'_>) -> bool {
    // An error would fail every write of the project that causes an event.
    let document = policy.map_or(Ok(None), policy_document).unwrap_or_else(|error| {
        tracing::warn!("{error}");
        None
    });
    let document = document.and_then(|document| PolicyDocument::parse(&document).ok()).map(Arc::new);
    // The event is judged as a request: its name is the action, and its object is the resource.
    let subject = Subject::new(Layer::Policies(vec![Policy { id: id.to_owned(), document }]));
    let srn = Srn::new(event.project, event.resource_type, event.resource_id);
    decide(&subject, event.name, &srn, &Context::new()).allowed
}

/// The body of an event's deliveries.
pub(crate) fn payload(event: &Event<'_>, now: Timestamp) -> Json {
    json!({
        "event": event.name,
        "project_id": event.project,
        "resource_type": event.resource_type,
        "resource_id": event.resource_id,
        "data": event.data,
        "timestamp": iso(now),
    })
}

/// Builds the record of a pending delivery of a payload to a webhook.
pub(crate) fn delivery(project: &ProjectId, webhook: &str, payload: &Json, now: Timestamp) -> NewObject {
    let mut system = Map::new();
    system.insert("status".to_owned(), json!("pending"));
    system.insert("attempts".to_owned(), json!(0));
    system.insert("next_attempt_at".to_owned(), json!(iso(now)));
    if payload["resource_type"] == "generation" {
        system.insert(COPY_OF.to_owned(), payload["resource_id"].clone());
    }
    let mut links = copy_links(&system);
    links.push(Link { field: "webhook_id".to_owned(), to: webhook.to_owned() });
    let properties = json!({ "webhook_id": webhook, "event_type": payload["event"], "payload": payload });
    NewObject {
        id: new_id("wh_deliv"),
        type_name: "webhook_delivery".to_owned(),
        project: Some(project.clone()),
        doc: Document { properties, sealed: Vec::new(), system }.to_json(),
        keys: Vec::new(),
        links,
    }
}

/// Stores a delivery and queues it.
fn enqueue(tx: &mut dyn DomainTx, delivery: NewObject) -> Result<StoredObject, DomainError> {
    let delivery = tx.insert(delivery)?;
    queue::push(tx, Kind::Delivery, &delivery.id)?;
    HAS_QUEUED.store(true, Ordering::Relaxed);
    Ok(delivery)
}

/// Writes and queues a new delivery with the body of an earlier one.
pub(crate) fn redeliver(tx: &mut dyn DomainTx, earlier: &StoredObject) -> Result<StoredObject, DomainError> {
    let properties = &earlier.doc["properties"];
    let (Some(project), Some(webhook)) = (&earlier.project, properties["webhook_id"].as_str()) else {
        return Err(DomainError::NotFound { id: earlier.id.clone() });
    };
    let mut again = delivery(project, webhook, &properties["payload"], tx.now()?);
    // A stack event keeps its real body and its intended reader in the system part.
    for name in [SUBSCRIBER, BODY] {
        if let Some(value) = earlier.doc["system"].get(name) {
            again.doc["system"][name] = value.clone();
        }
    }
    enqueue(tx, again)
}
