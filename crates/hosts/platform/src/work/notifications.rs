//! The events about stacks. Unlike the others, each is written for one reader: the webhook's subscriber, who last chose
//! its URL, its events or its policy.
//!
//! Others may read a webhook's deliveries, or take the webhook over. So a delivery keeps its body where no route shows it,
//! and is sent only while its subscriber is the webhook's.

use crate::automation::{
    events::{Event, delivery, is_allowed, listens, payload},
    queue::{self, Entry, Kind},
    subscriber::{BODY, SUBSCRIBER},
};
use formwork_core_model::{ActorId, InstanceKey, Json, ProjectId, Timestamp};
use formwork_store_core::{ListQuery, ObjectWrite, Reader, StoreError, StoredObject};
use serde_json::json;

/// The start of the name of each such event. A pattern must spell it out.
const FAMILY: &str = "stacks.";

/// A webhook that asks for an event.
#[derive(Clone, Debug)]
pub struct Subscription {
    pub(super) webhook: String,
    /// Whose permissions decide what it is told.
    pub subscriber: ActorId,
}

/// The webhooks that ask for an event. Its `data` is not read.
pub async fn subscriptions(
    reader: &dyn Reader,
    key: &InstanceKey,
    event: &Event<'_>,
) -> Result<Vec<Subscription>, StoreError> {
    let query = ListQuery::of_type("webhook").in_project(event.project);
    let mut found = Vec::new();
    for webhook in reader.objects(&query).await?.items {
        let Some(subscriber) = webhook.doc["system"][SUBSCRIBER].as_str().map(ActorId::from) else {
            continue;
        };
        let listener = match listens(key, &webhook, event.name, FAMILY) {
            Ok(Some(listener)) => listener,
            Ok(None) => continue,
            // A damaged webhook must not keep an operation from ending.
            Err(error) => {
                tracing::warn!("{error}");
                continue;
            }
        };
        if let Some(id) = &listener.policy_id
            && !is_allowed(id, reader.object(id).await?.as_ref(), event)
        {
            continue;
        }
        found.push(Subscription { webhook: webhook.id, subscriber });
    }
    Ok(found)
}

impl Subscription {
    /// The writes that store and queue a delivery. Add them to the transaction of the cause.
    pub fn writes(&self, event: &Event<'_>, now: Timestamp) -> [ObjectWrite; 2] {
        let body = payload(event, now);
        let project: &ProjectId = event.project;
        // The visible payload has no data. The real body goes into the system part, which no route shows.
        let shown = json!({ "event": event.name, "project_id": project, "timestamp": body["timestamp"] });
        let mut object = delivery(project, &self.webhook, &shown, now);
        object.doc["system"][SUBSCRIBER] = self.subscriber.as_str().into();
        object.doc["system"][BODY] = body;
        let record = object.id.clone();
        let entry =
            Entry { kind: Kind::Delivery, record, due: now, claim: None, counts_in: None, paused: false };
        [object, queue::object_of(&entry)].map(ObjectWrite::Insert)
    }
}

/// The body of a delivery, as far as it concerns a subscriber.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum PrivateBody<'a> {
    /// It is another kind of event, whose payload is its body.
    None,
    /// This is sent in place of the payload.
    Is(&'a Json),
    /// It was written for an earlier subscriber, and must not be sent.
    Withheld,
}

/// The body that a delivery has for its webhook.
pub fn private_body<'a>(webhook: &StoredObject, delivery: &'a StoredObject) -> PrivateBody<'a> {
    let system = &delivery.doc["system"];
    match system.get(BODY) {
        None => PrivateBody::None,
        Some(body) if system[SUBSCRIBER] == webhook.doc["system"][SUBSCRIBER] => PrivateBody::Is(body),
        Some(_) => PrivateBody::Withheld,
    }
}
