//! The debug log of steps and waits. Plugin calls are logged in `monitor`.
//!
//! **Architecture invariant:** a line has names and codes, and never a value, an object's id or a provider's message.

use formwork_core_model::{ErrorCode, Event, EventAction, Label, Plan, StackId, StepId, Timestamp};
use formwork_engine_core::{Timer, TimerKey};
use formwork_plugin::CallContext;
use std::time::Duration;
use tokio::time::Instant;
use tracing::{Level, Span};

/// The shortest wait that is logged. A busy processor causes shorter ones.
const SHORTEST_WAIT: Duration = Duration::from_millis(10);

/// Whether the debug log is on.
pub(crate) fn is_on() -> bool {
    tracing::enabled!(Level::DEBUG)
}

/// The span that adds a step's stack and resource to the lines within it.
pub(crate) fn step_span(plan: &Plan, step: StepId) -> Span {
    let Some(step) = plan.step(step) else { return Span::none() };
    tracing::debug_span!(
        "step",
        step = step.id.0,
        stack = stack_name(plan, &step.stack),
        resource = step.label.as_str()
    )
}

/// The span that adds the stack and resource of a call to the lines within it, unless the span of its step has them.
pub(crate) fn call_span(context: &CallContext) -> Span {
    let (None, Some(label)) = (context.step, &context.label) else { return Span::none() };
    resource_span(context.stack.as_ref(), label)
}

/// The span that adds a resource to the lines within it. Outside an operation, only the id of its stack is known.
pub(crate) fn resource_span(stack: Option<&StackId>, label: &Label) -> Span {
    tracing::debug_span!("about", stack_id = stack.map(StackId::as_str), resource = label.as_str())
}

/// Logs a pause that begins now. `until` names the event that ends it.
pub(crate) fn pause(until: &'static str, length: Duration) {
    if !length.is_zero() {
        tracing::debug!(target: "formwork::wait", until, wait_ms = length.as_millis(), "pausing");
    }
}

/// Logs the pause of a call that its plugin's rate limit allows at `due`.
pub(crate) fn rate_pause(due: Instant) {
    pause("the plugin's rate limit allows a call", due.saturating_duration_since(Instant::now()));
}

/// Logs a wait that has ended, unless it was short. `limit` is the number of calls that may run at once.
pub(crate) fn waited(reason: &'static str, limit: Option<u32>, length: Duration) {
    if length >= SHORTEST_WAIT {
        tracing::debug!(target: "formwork::wait", reason, limit, wait_ms = length.as_millis(), "waited");
    }
}

/// Logs the pause of a step that has set a timer.
pub(crate) fn timer(plan: &Plan, timer: &Timer, now: Timestamp) {
    let (step, until) = match timer.key {
        TimerKey::Retry(step, _) => (step, "the retry"),
        TimerKey::Poll(step, _) => (step, "the next poll"),
        TimerKey::Resolve(step, _) => (step, "an unknown outcome can be resolved"),
    };
    step_span(plan, step).in_scope(|| pause(until, Duration::from_millis(timer.at.since(now))));
}

/// Logs the progress of steps, and of the operation itself.
pub(crate) fn events(plan: &Plan, events: &[Event]) {
    for event in events.iter().filter(|event| event.action != EventAction::NoOp) {
        let subject = event.subject.as_ref();
        // A provider's own code is arbitrary text.
        let code = event.failure.as_ref().and_then(|failure| ErrorCode::parse_error(&failure.code));
        tracing::debug!(
            target: "formwork::step",
            step = subject.map(|subject| subject.step.0),
            stack = stack_name(plan, &event.stack),
            resource = subject.map(|subject| subject.label.as_str()),
            action = ?event.action,
            status = ?event.status,
            attempt = event.attempt,
            error = code.map(ErrorCode::as_str)
        );
    }
}

fn stack_name<'a>(plan: &'a Plan, id: &'a StackId) -> &'a str {
    plan.stack(id).map_or(id.as_str(), |stack| &*stack.key.name)
}
