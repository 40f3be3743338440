//! Events, and the deliveries that they cause.

use super::{
    is_paused,
    queue::{self, Kind},
};
use crate::{credentials::policy_document, document::Document, ids::new_id, view::iso};
use formwork_iam::{Context, Layer, Policy, PolicyDocument, Srn, Subject, decide};
use formwork_model::{InstanceKey, Json, ProjectId};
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
                let payload = json!({
                    "event": event.name,
                    "project_id": event.project,
                    "resource_type": event.resource_type,
                    "resource_id": event.resource_id,
                    "data": event.data,
                    "timestamp": iso(tx.now()?),
                });
                new_delivery(tx, event.project, &webhook.id, &payload)?;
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
    let opened = Document::of(webhook)?.open(key, &webhook.id);
    let properties = opened.properties.expose();
    let mut patterns = properties["events"].as_array().into_iter().flatten().filter_map(Json::as_str);
    if is_paused(webhook) || properties["active"] == false || !patterns.any(|it| matches(it, event.name)) {
        return Ok(false);
    }
    let Some(id) = properties["policy_id"].as_str() else { return Ok(true) };
    // A policy that is gone or unreadable lets nothing through.
    let document = tx.get(id)?.as_ref().and_then(policy_document);
    let document = document.and_then(|document| PolicyDocument::parse(&document).ok()).map(Arc::new);
    let subject = Subject::new(Layer::Policies(vec![Policy { id: id.to_owned(), document }]));
    let srn = Srn::new(event.project, event.resource_type, event.resource_id);
    Ok(decide(&subject, event.name, &srn, &Context::new()).allowed)
}

/// Whether a pattern (`*`, `prefix.*` or a name) covers an event's name.
fn matches(pattern: &str, name: &str) -> bool {
    Wildcards::TrailingStar.matches(pattern, name)
}

/// Writes and queues one delivery.
pub(crate) fn new_delivery(
    tx: &mut dyn DomainTx,
    project: &ProjectId,
    webhook: &str,
    payload: &Json,
) -> Result<StoredObject, DomainError> {
    let now = tx.now()?;
    let mut system = Map::new();
    system.insert("status".to_owned(), json!("pending"));
    system.insert("attempts".to_owned(), json!(0));
    system.insert("next_attempt_at".to_owned(), json!(iso(now)));
    let properties = json!({ "webhook_id": webhook, "event_type": payload["event"], "payload": payload });
    let delivery = tx.insert(NewObject {
        id: new_id("wh_deliv"),
        type_name: "webhook_delivery".to_owned(),
        project: Some(project.clone()),
        doc: Document { properties, sealed: Vec::new(), system }.to_json(),
        keys: Vec::new(),
        links: vec![Link { field: "webhook_id".to_owned(), to: webhook.to_owned() }],
    })?;
    queue::put(tx, Kind::Delivery, &delivery.id, now)?;
    Ok(delivery)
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
