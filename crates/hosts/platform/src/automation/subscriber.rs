//! A webhook's subscriber: whoever last chose its URL, its events or its policy. Their permissions decide
//! what it is told.

use crate::definition::WriteContext;
use formwork_core_model::Json;

/// The subscriber, in the system part of a webhook and of a delivery.
pub(crate) const SUBSCRIBER: &str = "subscriber";
/// The real body, in the system part of a delivery.
pub(crate) const BODY: &str = "body";

/// Makes the writer of a webhook its subscriber, if the write decides what is sent or where.
pub(crate) fn note_subscriber(context: &mut WriteContext<'_>) {
    // An absent property and a null one are the same.
    let differs =
        |before: &Json| ["url", "events", "policy_id"].iter().any(|name| before[name] != context.after[name]);
    if context.before.is_none_or(differs) {
        context.system.insert(SUBSCRIBER.to_owned(), context.actor.as_str().into());
    }
}
