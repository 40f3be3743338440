//! Tells webhooks about operations, drift and reviews. Each is told only what its subscriber may see at that moment.

use formwork_core_model::wording::name_few;
use formwork_core_model::{InstanceKey, Json, Timestamp};
use formwork_identity::{Authenticator, IdentityError, Principal};
use formwork_platform::work::Event;
use formwork_platform::work::notifications::{Subscription, subscriptions};
use formwork_store_core::{ObjectWrite, Reader, StoreError};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The most names in a summary.
const MAX_NAMES: usize = 5;

/// Prepares the webhook deliveries of the events about stacks.
pub struct Notifier {
    reader: Arc<dyn Reader>,
    key: InstanceKey,
    authenticator: Arc<Authenticator>,
    has_queued: AtomicBool,
}

impl Notifier {
    pub fn new(reader: Arc<dyn Reader>, key: InstanceKey, authenticator: Arc<Authenticator>) -> Self {
        Self { reader, key, authenticator, has_queued: AtomicBool::new(false) }
    }

    /// Whether this process has prepared a delivery. A command that runs without a server then sends it before exiting.
    pub fn has_queued(&self) -> bool {
        self.has_queued.load(Ordering::Relaxed)
    }

    /// Finds the webhooks that subscribe to an event, with their subscribers' current permissions. The event's `data`
    /// is not read.
    pub fn audience<'a>(
        &'a self,
        event: Event<'a>,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<Audience<'a>, StoreError>> {
        Box::pin(async move {
            let mut members = Vec::new();
            for subscription in subscriptions(&*self.reader, &self.key, &event).await? {
                let subscriber = &subscription.subscriber;
                match self.authenticator.resume(subscriber, now).await {
                    Ok(principal) => members.push((subscription, principal)),
                    Err(IdentityError::Store(error)) => return Err(error),
                    Err(_) => {
                        tracing::warn!(%subscriber, "a webhook gets no events about stacks: its subscriber is gone");
                    }
                }
            }
            Ok(Audience { notifier: self, event, now, members })
        })
    }
}

/// The webhooks that ask for one event.
pub struct Audience<'a> {
    notifier: &'a Notifier,
    event: Event<'a>,
    now: Timestamp,
    members: Vec<(Subscription, Principal)>,
}

impl Audience<'_> {
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// The store writes that queue the deliveries. `data` returns the payload for a subscriber, or `None` to skip that
    /// subscriber. A payload must not contain a property's value.
    pub fn writes(self, data: impl Fn(&Principal) -> Option<Json>) -> Vec<ObjectWrite> {
        let mut writes = Vec::new();
        for (subscription, principal) in &self.members {
            let Some(data) = data(principal) else { continue };
            writes.extend(subscription.writes(&Event { data: &data, ..self.event }, self.now));
            self.notifier.has_queued.store(true, Ordering::Relaxed);
        }
        writes
    }
}

/// Names for a summary: `a, b and 3 more`.
pub fn some_names(names: &[impl AsRef<str>]) -> String {
    name_few(names.iter().map(AsRef::<str>::as_ref), MAX_NAMES)
}

/// A command and its plan for a summary: `apply of web (1 create, 2 delete)`.
pub fn described(command: &str, stacks: &[impl AsRef<str>], changes: &BTreeMap<String, usize>) -> String {
    let stacks = if stacks.is_empty() { String::new() } else { format!(" of {}", some_names(stacks)) };
    let counts: Vec<_> = changes.iter().map(|(action, count)| format!("{count} {action}")).collect();
    let counts = if counts.is_empty() { String::new() } else { format!(" ({})", counts.join(", ")) };
    format!("{command}{stacks}{counts}")
}
