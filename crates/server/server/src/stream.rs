//! An operation's events as server-sent events.
//!
//! The stream is pulled: it reads the next events only once the connection took the last ones, so
//! a slow client costs no memory.

use crate::app::App;
use crate::failure::ApiFailure;
use crate::views;
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use formwork_api::OperationEnd;
use formwork_control::{ControlError, Principal};
use formwork_core_model::OperationId;
use serde::Serialize;
use std::collections::VecDeque;
use std::convert::Infallible;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::time::Instant;

/// How many events are read at once. The store packs those of unchanged resources in runs of about 512, and unpacks
/// a run again for each read that begins within it.
const BATCH: usize = 2048;

/// Answers with the events after a cursor, and then with those to come, until the operation is
/// over.
pub(crate) async fn follow(
    app: App,
    principal: Principal,
    operation: OperationId,
    after: u64,
) -> Result<Response, ApiFailure> {
    let permit = app.streams.clone().try_acquire_owned().map_err(|_| ApiFailure::busy())?;
    let now = Instant::now();
    let mut stream = EventStream {
        signal: app.control.operations.event_signal(),
        heartbeat_at: now + app.options.heartbeat,
        ends_at: now + app.options.stream_lifetime,
        principal,
        operation,
        after,
        queue: VecDeque::new(),
        has_more: true,
        ended: false,
        app,
        _permit: permit,
    };
    // This read fails with an HTTP error, before the stream begins, if the operation is missing or not visible.
    stream.read().await?;
    let events = futures_util::stream::unfold(stream, |mut stream| async move {
        let event = stream.next().await?;
        Some((Ok::<_, Infallible>(event), stream))
    });
    Ok(Sse::new(events).into_response())
}

struct EventStream {
    app: App,
    principal: Principal,
    operation: OperationId,
    after: u64,
    queue: VecDeque<Event>,
    signal: watch::Receiver<u64>,
    heartbeat_at: Instant,
    ends_at: Instant,
    /// Whether to read again without waiting.
    has_more: bool,
    ended: bool,
    _permit: OwnedSemaphorePermit,
}

impl EventStream {
    /// The next event to send; `None` once the operation is over, the lifetime is up, the server stops or a read fails.
    async fn next(&mut self) -> Option<Event> {
        loop {
            if let Some(event) = self.queue.pop_front() {
                return Some(event);
            }
            if self.ended || self.app.options.shutdown.is_triggered() || Instant::now() >= self.ends_at {
                return None;
            }
            if !self.has_more {
                self.wait_for_events().await;
                self.has_more = true;
            } else if let Err(error) = self.read().await {
                tracing::warn!(error = &error as &dyn std::error::Error, "an event stream broke off");
                return None;
            }
        }
    }

    /// Queues the next events, and the end if they are the last.
    async fn read(&mut self) -> Result<(), ControlError> {
        // The signal is marked as seen before the read, so that an event stored meanwhile ends the wait.
        self.signal.borrow_and_update();
        let operations = &self.app.control.operations;
        let (record, events) =
            operations.progress(&self.principal, &self.operation, self.after, BATCH).await?;
        self.has_more = events.len() == BATCH;
        for event in events {
            self.after = event.sequence;
            let id = event.sequence.to_string();
            self.queue.extend(encoded(Event::default().id(id), &views::operation_event(event)));
        }
        self.ended = record.status.is_final() && !self.has_more;
        if self.ended {
            let end = OperationEnd {
                operation_id: record.id.to_string(),
                status: record.status,
                error: record.failure.map(Into::into),
            };
            self.queue.extend(encoded(Event::default().event("end"), &end));
        }
        Ok(())
    }

    /// Waits for a new event or the next poll. When a heartbeat is due, queues it with the list of waiting steps.
    async fn wait_for_events(&mut self) {
        let poll_at = Instant::now() + self.app.options.poll;
        let wake_at = poll_at.min(self.heartbeat_at).min(self.ends_at);
        tokio::select! {
            _ = self.signal.changed() => {}
            () = tokio::time::sleep_until(wake_at) => {}
            () = self.app.options.shutdown.triggered() => {}
        }
        if Instant::now() >= self.heartbeat_at {
            self.heartbeat_at = Instant::now() + self.app.options.heartbeat;
            let waiting = self.app.control.operations.waiting(&self.operation);
            let waiting: Vec<_> = waiting.iter().map(views::waiting).collect();
            self.queue.push_back(Event::default().comment("heartbeat"));
            self.queue.extend(encoded(Event::default().event("waiting"), &waiting));
        }
    }
}

/// An event with its data as JSON. Data that cannot be serialised is logged, and gives `None`.
fn encoded(event: Event, data: &impl Serialize) -> Option<Event> {
    let encoded = event.json_data(data);
    if encoded.is_err() {
        tracing::error!("an event cannot be written");
    }
    encoded.ok()
}
