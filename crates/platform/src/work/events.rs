//! Events, and the deliveries that they cause.

use super::{
    is_paused,
    notifications::{BODY, SUBSCRIBER},
    queue::{self, Kind},
};
use crate::{credentials::policy_document, document::Document, ids::new_id, view::iso};
use formwork_iam::{Context, Layer, Policy, PolicyDocument, Srn, Subject, decide};
use formwork_model::{InstanceKey, Json, ProjectId, Timestamp};
use formwork_rules::Wildcards;
use formwork_store_core::{DomainError, DomainTx, Link, ListQuery, NewObject, StoredObject};
use serde_json::{Map, json};
use std::sync::Arc;

/// How many webhooks are read at a time.
const PAGE: usize = 200;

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
    /// What receivers are told. It is stored and sent as it is, so it must hold no secret.
    pub data: &'a Json,
}

/// Writes and queues a delivery for each webhook that subscribes to an event. Call it in the transaction of the cause.
/// Returns how many there are.
pub fn emit(tx: &mut dyn DomainTx, key: &InstanceKey, event: &Event<'_>) -> Result<usize, DomainError> {
    let mut written = 0;
    let mut query = ListQuery {
        type_name: "webhook".to_owned(),
        projects: vec![event.project.clone()],
        linked: None,
        limit: PAGE,
        offset: 0,
    };
    loop {
        let page = tx.list(&query)?;
        for webhook in &page.items {
            if subscribes(tx, key, webhook, event)? {
                let now = tx.now()?;
                enqueue(tx, delivery(event.project, &webhook.id, &payload(event, now), now))?;
                written += 1;
            }
        }
        query.offset += page.items.len();
        if page.items.is_empty() || query.offset >= page.total {
            return Ok(written);
        }
    }
}

fn subscribes(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    webhook: &StoredObject,
    event: &Event<'_>,
) -> Result<bool, DomainError> {
    let Some(listener) = listens(key, webhook, event.name, "")? else { return Ok(false) };
    let Some(id) = listener.policy_id else { return Ok(true) };
    Ok(is_allowed(&id, tx.get(&id)?.as_ref(), event))
}

/// A webhook that asks for an event, unless its policy filters that out.
pub(super) struct Listener {
    pub(super) policy_id: Option<String>,
}

/// Whether a webhook is active and asks for an event, with a pattern that begins with `start`.
pub(super) fn listens(
    key: &InstanceKey,
    webhook: &StoredObject,
    name: &str,
    start: &str,
) -> Result<Option<Listener>, DomainError> {
    let opened = Document::of(webhook)?.open(key, &webhook.id);
    let properties = opened.properties.expose();
    let mut patterns = properties["events"].as_array().into_iter().flatten().filter_map(Json::as_str);
    let is_asked_for = patterns.any(|it| it.starts_with(start) && matches(it, name));
    let is_active = !is_paused(webhook) && properties["active"] != false;
    let policy_id = properties["policy_id"].as_str().map(str::to_owned);
    Ok((is_active && is_asked_for).then_some(Listener { policy_id }))
}

/// Whether a webhook's policy lets an event through. One that is gone or unreadable lets nothing through.
pub(super) fn is_allowed(id: &str, policy: Option<&StoredObject>, event: &Event<'_>) -> bool {
    let document = policy.and_then(policy_document);
    let document = document.and_then(|document| PolicyDocument::parse(&document).ok()).map(Arc::new);
    let subject = Subject::new(Layer::Policies(vec![Policy { id: id.to_owned(), document }]));
    let srn = Srn::new(event.project, event.resource_type, event.resource_id);
    decide(&subject, event.name, &srn, &Context::new()).allowed
}

/// Whether a pattern (`*`, `prefix.*` or a name) covers an event's name.
fn matches(pattern: &str, name: &str) -> bool {
    Wildcards::TrailingStar.matches(pattern, name)
}

/// The body of an event's deliveries.
pub(super) fn payload(event: &Event<'_>, now: Timestamp) -> Json {
    json!({
        "event": event.name,
        "project_id": event.project,
        "resource_type": event.resource_type,
        "resource_id": event.resource_id,
        "data": event.data,
        "timestamp": iso(now),
    })
}

/// A new delivery.
pub(super) fn delivery(project: &ProjectId, webhook: &str, payload: &Json, now: Timestamp) -> NewObject {
    let mut system = Map::new();
    system.insert("status".to_owned(), json!("pending"));
    system.insert("attempts".to_owned(), json!(0));
    system.insert("next_attempt_at".to_owned(), json!(iso(now)));
    let properties = json!({ "webhook_id": webhook, "event_type": payload["event"], "payload": payload });
    NewObject {
        id: new_id("wh_deliv"),
        type_name: "webhook_delivery".to_owned(),
        project: Some(project.clone()),
        doc: Document { properties, sealed: Vec::new(), system }.to_json(),
        keys: Vec::new(),
        links: vec![Link { field: "webhook_id".to_owned(), to: webhook.to_owned() }],
    }
}

fn enqueue(tx: &mut dyn DomainTx, delivery: NewObject) -> Result<StoredObject, DomainError> {
    let delivery = tx.insert(delivery)?;
    queue::push(tx, Kind::Delivery, &delivery.id)?;
    Ok(delivery)
}

/// Writes and queues a new delivery with the body of an earlier one.
pub(crate) fn redeliver(tx: &mut dyn DomainTx, earlier: &StoredObject) -> Result<StoredObject, DomainError> {
    let properties = &earlier.doc["properties"];
    let (Some(project), Some(webhook)) = (&earlier.project, properties["webhook_id"].as_str()) else {
        return Err(DomainError::NotFound { id: earlier.id.clone() });
    };
    let mut again = delivery(project, webhook, &properties["payload"], tx.now()?);
    for name in [SUBSCRIBER, BODY] {
        if let Some(value) = earlier.doc["system"].get(name) {
            again.doc["system"][name] = value.clone();
        }
    }
    enqueue(tx, again)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_at_a_dot() {
        for (pattern, name, expected) in [
            ("*", "a.b", true),
            ("a.b", "a.b", true),
            ("a.*", "a.b.c", true),
            ("a.*", "ab.c", false),
            ("a.*", "a", false),
            ("a", "a.b", false),
        ] {
            assert_eq!(matches(pattern, name), expected, "{pattern} {name}");
        }
    }
}
