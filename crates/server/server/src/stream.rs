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
use formwork_core_model::{EventAction, EventStatus, OperationId};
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
    // This read fails with an HTTP error, before the stream begins, if the operation is missing or not visible.
    app.control.operations.events(&principal, &operation, after, 1).await?;
    let now = Instant::now();
    let stream = EventStream {
        signal: app.control.operations.event_signal(),
        heartbeat_at: now + app.options.heartbeat,
        ends_at: now + app.options.stream_lifetime,
        principal,
        operation,
        after,
        queue: VecDeque::new(),
        may_be_over: true,
        ended: false,
        app,
        _permit: permit,
    };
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
    /// Whether to look at the operation itself once there are no more events.
    may_be_over: bool,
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
            // The signal is marked as seen before the read, so that an event stored meanwhile ends the wait.
            self.signal.borrow_and_update();
            if let Err(error) = self.read().await {
                tracing::warn!(error = &error as &dyn std::error::Error, "an event stream broke off");
                return None;
            }
            if self.queue.is_empty() && !self.ended {
                self.wait_for_events().await;
            }
        }
    }

    /// Queues the next events, or the end.
    async fn read(&mut self) -> Result<(), ControlError> {
        let control = &self.app.control;
        let principal = &self.principal;
        let events = control.operations.events(principal, &self.operation, self.after, BATCH).await?;
        if events.is_empty() && self.may_be_over {
            let record = control.operations.record(principal, &self.operation).await?;
            if record.status.is_final() {
                return self.end(record).await;
            }
        }
        for event in events {
            self.after = event.sequence;
            self.may_be_over |= is_end(event.action, event.status);
            let id = event.sequence.to_string();
            self.queue.extend(encoded(Event::default().id(id), &views::operation_event(event)));
        }
        Ok(())
    }

    /// Queues the `end` event of a finished operation, unless more events were written just before it ended.
    async fn end(&mut self, record: formwork_core_model::OperationRecord) -> Result<(), ControlError> {
        let control = &self.app.control;
        let principal = &self.principal;
        let late = control.operations.events(principal, &self.operation, self.after, BATCH).await?;
        if !late.is_empty() {
            // They are read by the next round; the operation is over in any case.
            return Ok(());
        }
        let end = OperationEnd {
            operation_id: record.id.to_string(),
            status: record.status,
            error: record.failure.map(Into::into),
        };
        self.queue.extend(encoded(Event::default().event("end"), &end));
        self.ended = true;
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
            self.may_be_over = true;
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

/// Whether an event says that its operation is over.
fn is_end(action: EventAction, status: EventStatus) -> bool {
    action == EventAction::Operation && matches!(status, EventStatus::Succeeded | EventStatus::Failed)
}
